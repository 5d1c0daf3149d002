//! Loads the configuration files and commits them to the Raft group when they change.
//!
//! Every discoverer watches its own copy of the files, and only the leader commits. A follower remembers that its files
//! changed and commits them if it becomes the leader before the group has them. No change is lost when leadership
//! changes, and a new leader does not fall back to an old copy on its disk.
mod public_error;
mod settling;
mod teams;

use std::{path::PathBuf, sync::Arc, time::Duration};

use config::{Config, LoadError, Loader, NotSupported};
use futures::future::OptionFuture;
use parking_lot::Mutex;
use runtime::{Chain, Offload};
use tokio::{sync::watch, time::Instant};
use tracing::{error, info, warn};

use crate::{
    TeamsFlag,
    bundle::{parse, parser_input, warn_without_effect},
    metrics::Metrics,
    raft::{Group, Leadership, WriteError},
    state::{Command, ConfigBundle, Outcome},
};

/// How soon files are read again that were never valid, or committed again after a failure.
const RETRY: Duration = Duration::from_secs(5);

/// Why configuration files cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum ConfigurationError {
    /// The files are invalid. The message is that of Prometheus, without the values that may be secrets.
    #[error(transparent)]
    Load(#[from] LoadError),
    /// The files use discovery mechanisms of Prometheus that are not supported.
    #[error("{path}: {sections}")]
    Unsupported {
        /// The path of `prometheus.yml`.
        path: String,
        /// The sections with these mechanisms.
        sections: NotSupported,
    },
    /// The teams file is invalid, or cannot be applied.
    #[error("--teams.file {path}: {cause}")]
    Teams {
        /// The path of the file.
        path: String,
        /// What is wrong.
        cause: String,
    },
}

/// Why a reload failed.
#[derive(Debug, thiserror::Error)]
pub(crate) enum ReloadError {
    /// The files cannot be used.
    #[error(transparent)]
    Invalid(#[from] ConfigurationError),
    /// The Raft group did not commit the configuration.
    #[error("commit the configuration")]
    Write(#[from] WriteError),
}

/// Where the configuration files are, and what they may contain.
#[derive(Clone)]
pub(crate) struct ConfigSource {
    /// The path of `prometheus.yml`.
    pub(crate) path: PathBuf,
    pub(crate) teams_flag: Option<TeamsFlag>,
    /// The experimental parts of PromQL that rules may use.
    pub(crate) language: promql::Options,
    /// Whether unsupported discovery mechanisms are skipped instead of rejected.
    pub(crate) skip_unsupported_sd: bool,
    pub(crate) offload: Offload,
    pub(crate) loader: Arc<Mutex<Loader>>,
}

/// Reloads the configuration files of this discoverer into the Raft group.
#[derive(Clone)]
pub(crate) struct Reloader {
    pub(crate) source: ConfigSource,
    pub(crate) group: Group,
    pub(crate) metrics: Arc<Metrics>,
    pub(crate) clock: Arc<dyn runtime::Clock>,
    /// Why the files were rejected when they were last read, without secrets.
    pub(crate) last_error: Arc<Mutex<Option<String>>>,
    /// The teams file with which this process has started, until the group has decided about it.
    pub(crate) teams_of_start: watch::Sender<Option<proto::v1::TeamsFile>>,
}

impl ConfigSource {
    /// Reads the files. They are validated unless their text equals that of `previous`.
    pub(crate) async fn load(
        &self,
        previous: Option<ConfigBundle>,
    ) -> Result<ConfigBundle, ConfigurationError> {
        let source = self.clone();
        let load = move || {
            let bundle = source.loader.lock().load(&source.path)?;
            let loaded = ConfigBundle {
                path: bundle.path.display().to_string(),
                main: bundle.main,
                files: bundle.files,
                teams: source.teams_path().map(teams::read).transpose()?,
                ..ConfigBundle::default()
            };
            if !previous.is_some_and(|previous| previous.same_text(&loaded)) {
                source.check(&loaded)?;
            }
            Ok(loaded)
        };
        self.offload.run(load).await.map_err(public_error::redacted)
    }

    /// Returns an error if `loaded` must not be committed.
    fn check(&self, loaded: &ConfigBundle) -> Result<(), ConfigurationError> {
        loaded.teams.as_ref().map(teams::check).transpose()?;
        let config = Config::from_bundle(
            &parser_input(loaded),
            &cluster::reload_context(self.language),
        )?;
        match config.require_supported() {
            Err(sections) if !self.skip_unsupported_sd => Err(ConfigurationError::Unsupported {
                path: loaded.path.clone(),
                sections,
            }),
            _ => Ok(()),
        }
    }
}

impl Reloader {
    /// Reads and commits the files. Returns the version of the configuration in use.
    pub(crate) async fn reload(&self) -> Result<u64, ReloadError> {
        let loaded = self.source.load(None).await;
        self.record(loaded.as_ref().err());
        if loaded.is_err()
            && let Some(bundle) = self.with_teams(self.source.valid_teams().await.as_ref())
        {
            self.commit(bundle).await?;
        }
        self.commit(loaded?).await
    }

    /// Records the outcome of a reload.
    fn record(&self, error: Option<&ConfigurationError>) {
        *self.last_error.lock() = error.map(public_error::text);
        self.metrics.reloaded(error.is_none(), self.clock.now());
    }

    async fn commit(&self, bundle: ConfigBundle) -> Result<u64, ReloadError> {
        if let Some(file) = &bundle.teams {
            teams::warn_of_doubts(file);
        } else if self.source.teams_flag.is_some() && self.group.current().has_teams() {
            warn!("teams end by --teams.file=none, so every caller reads all series");
        }
        let command = match self.source.teams_flag {
            Some(_) => Command::SetConfig(bundle),
            None => Command::SetConfigKeepingTeams(bundle),
        };
        let outcome = self.group.write(&command).await?;
        let state = self.group.current();
        let version = state.config_version();
        if outcome == Outcome::Changed {
            info!(target: "discoverer::configuration::commit", version, "configuration committed");
        } else if let Some(unchanged) = state.config.clone()
            && let Ok(config) = self.source.offload.run(move || parse(&unchanged)).await
        {
            // A new version is reported by every discoverer that applies it.
            warn_without_effect(&config);
        }
        Ok(version)
    }

    /// Reads the files, and again at each `interval`. Commits changes that have settled while this discoverer leads.
    pub(crate) async fn watch(
        &self,
        interval: Option<Duration>,
        leadership: watch::Receiver<Leadership>,
    ) {
        tokio::join!(biased; self.end_start(), self.warn_of_missing_flag(), self.watch_files(interval, leadership));
    }

    async fn watch_files(
        &self,
        interval: Option<Duration>,
        mut leadership: watch::Receiver<Leadership>,
    ) {
        let mut previous: Option<ConfigBundle> = None;
        // The first read counts as a change, since the files may have changed while no discoverer ran.
        let mut pending = true;
        let mut teams = teams::Watched::default();
        let (mut reported_error, mut settled_at) = (String::new(), Instant::now());
        loop {
            let read_at = Instant::now();
            let is_due = interval.is_some() || previous.is_none();
            let load = is_due.then(|| self.source.load(previous.clone()));
            match OptionFuture::from(load).await {
                None => {}
                Some(Ok(loaded)) => {
                    self.follow_teams(&mut teams, loaded.teams.clone()).await;
                    if previous.is_none() || !reported_error.is_empty() {
                        // Set even if there is nothing to commit, since the files are valid.
                        self.record(None);
                    }
                    let was_invalid = !std::mem::take(&mut reported_error).is_empty();
                    if pending && was_invalid
                        || previous.as_ref().is_none_or(|old| !old.same_text(&loaded))
                    {
                        // A start applies the files at once, as an explicit reload does.
                        if previous.is_some() {
                            settled_at = Instant::now() + self.time_to_settle(&loaded).await;
                        }
                        (previous, pending) = (Some(loaded), true);
                    }
                }
                Some(Err(error)) => {
                    let text = Chain(&error).to_string();
                    if text != reported_error {
                        error!(error = %text, "configuration rejected");
                        self.record(Some(&error));
                        reported_error = text;
                    }
                    let alone = self
                        .follow_teams(&mut teams, self.source.valid_teams().await)
                        .await;
                    let leads = matches!(*leadership.borrow(), Leadership::Own(_));
                    if let Some(bundle) = alone.filter(|_| leads)
                        && let Err(failed) = self.commit(bundle).await
                    {
                        error!(error = %Chain(&failed), "teams file not committed");
                    }
                }
            }
            if let Some(previous) = &previous {
                // A restore of the state may have brought the teams back.
                pending |= self.source.teams_flag == Some(TeamsFlag::End)
                    && self.group.current().has_teams();
                pending &= !self.is_committed(previous);
                let leads = matches!(*leadership.borrow_and_update(), Leadership::Own(_));
                if pending && leads && read_at >= settled_at && reported_error.is_empty() {
                    match self.commit(previous.clone()).await {
                        Ok(_) => {
                            self.record(None);
                            pending = false;
                        }
                        Err(ReloadError::Invalid(error)) => {
                            error!(error = %Chain(&error), "configuration rejected")
                        }
                        Err(failed) => {
                            info!(error = %Chain(&failed), "configuration not committed yet")
                        }
                    }
                }
            }
            let pause = interval.unwrap_or(RETRY);
            let unsettled = Some(settled_at - read_at).filter(|left| !left.is_zero());
            let pause = if pending {
                pause.min(unsettled.unwrap_or(RETRY))
            } else {
                pause
            };
            tokio::select! {
                () = tokio::time::sleep(pause) => {}
                changed = leadership.changed() => if changed.is_err() {
                    return;
                },
            }
        }
    }

    async fn time_to_settle(&self, loaded: &ConfigBundle) -> Duration {
        let (committed, loaded) = (self.group.current().config.clone(), loaded.clone());
        let loss = move || settling::loss(committed.as_ref()?, &loaded);
        let Some(lacking) = self.source.offload.run(loss).await else {
            return settling::SHORT;
        };
        info!(
            lacking,
            seconds = settling::LONG.as_secs(),
            "configuration may be incomplete, it is applied if it stays the same or on a reload"
        );
        settling::LONG
    }

    fn is_committed(&self, bundle: &ConfigBundle) -> bool {
        let state = self.group.current();
        state
            .config
            .as_ref()
            .is_some_and(|committed| match self.source.teams_flag {
                Some(_) => committed.same_text(bundle),
                None => committed.same_text_apart_from_teams(bundle),
            })
    }
}
