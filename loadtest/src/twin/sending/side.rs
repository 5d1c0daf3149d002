//! One system with its mocks and its receiver, from the start to the comparison.
use std::{fs, path::Path, sync::Arc, time::Duration};

use anyhow::{Context as _, ensure};
use harness::Wait;
use serde_json::Value;
use tokio::time::{Instant, sleep, sleep_until};

use super::{
    difference::{Difference, Flaw},
    mocks::Mocks,
    outside::{Job, Outside},
    receiver::Receiver,
    report::Report,
    samples::{self, Comparison, QUERY, Terms},
    script::{LENGTH, Operation, Script},
    settings::rules,
};
use crate::twin::{
    system::{Kind, System},
    trial::Binaries,
};

/// The time from the last event to the cut-off, and from there to the scrapes that show that a receiver has caught up.
const MARGIN: Duration = Duration::from_secs(3);
/// How long a receiver may take to get new samples, and then to get all old ones.
const PATIENCE: Duration = Duration::from_secs(40);
/// How long the old samples of Prometheus are awaited. Some never come.
const PROMETHEUS_PATIENCE: Duration = Duration::from_secs(2);
const POLL: Duration = Duration::from_secs(1);
/// The Unix time up to which both jobs with several pods have been scraped.
const PROGRESS: &str = r#"min(max by (job) (timestamp(up{job=~"Fast|Slow"})))"#;

/// The beginning of a script.
#[derive(Clone, Copy)]
pub(super) struct Origin {
    pub(super) instant: Instant,
    /// The Unix time in milliseconds.
    pub(super) millis: i64,
}

pub(super) struct Side {
    kind: Kind,
    system: System,
    mocks: Mocks,
    receiver: Arc<Receiver>,
}

impl Side {
    /// Starts everything in the new directory `dir`, and returns when the system has scraped.
    pub(super) async fn start(
        kind: Kind,
        binaries: &Binaries,
        dir: &Path,
        script: &Script,
        outside: &Outside,
    ) -> anyhow::Result<Self> {
        fs::create_dir(dir)?;
        let receiver =
            Arc::new(Receiver::start(&binaries.prometheus, &dir.join("receiver")).await?);
        let mocks = Mocks::start(
            outside.clone(),
            script.settings.clone(),
            Arc::clone(&receiver),
        )
        .await?;
        let binary = if kind == Kind::Prometheus {
            &binaries.prometheus
        } else {
            &binaries.pleiades
        };
        let configuration = script.settings.configuration(mocks.address);
        let system =
            System::start(kind, binary, dir.join("sender"), &configuration, &rules()).await?;
        let has_scraped = |answer: &Value| answer["result"][0].is_object();
        system
            .wait_for("/api/v1/query?query=up", has_scraped)
            .await?;
        Ok(Self {
            kind,
            system,
            mocks,
            receiver,
        })
    }

    /// Plays the operations of `script`, compares the system with its receiver, and stops both.
    pub(super) async fn play(mut self, script: &Script, origin: Origin) -> anyhow::Result<Report> {
        let (mut settings, mut history) = (script.settings.clone(), Vec::new());
        for operation in &script.operations {
            sleep_until(origin.instant + operation.at).await;
            let (began, event) = (origin.instant.elapsed(), &operation.event);
            let context = || format!("{event} in {:?}", self.kind);
            match event {
                Operation::Edit(edit) => {
                    settings.apply(*edit);
                    let configuration = settings.configuration(self.mocks.address);
                    self.system
                        .reload(&configuration, &rules())
                        .await
                        .with_context(context)?;
                }
                Operation::Restart { member, how } => {
                    self.system = self
                        .system
                        .restart(member.as_deref(), *how)
                        .await
                        .with_context(context)?;
                }
            }
            history.push(format!(
                "{began:.1?} to {:.1?}: {event}",
                origin.instant.elapsed()
            ));
        }
        sleep_until(origin.instant + LENGTH).await;
        sleep(MARGIN).await;
        let Comparison {
            n_samples,
            n_shifted,
            n_repeated,
            n_uncompared,
            mut differences,
        } = self.compare_when_caught_up(origin, script).await?;
        let traffic = self.receiver.traffic().await;
        self.system.stop().await?;
        if !script.has_kill {
            let refusals = traffic.refusals.iter();
            differences
                .extend(refusals.map(|refusal| Difference::of_refusal(refusal, origin.millis)));
        }
        differences.sort_by_key(|difference| (difference.is_in_shared_series(), difference.at));
        Ok(Report {
            n_samples,
            n_shifted,
            n_repeated,
            n_uncompared,
            traffic,
            differences,
            history,
        })
    }

    /// Compares the samples up to now, as soon as the receiver has them all or has had enough time.
    async fn compare_when_caught_up(
        &self,
        origin: Origin,
        script: &Script,
    ) -> anyhow::Result<Comparison> {
        let cutoff = crate::now();
        // A scrape starts within nine tenths of its interval.
        let max_shift = |job| {
            (
                format!("{job:?}"),
                i64::from(script.settings.interval(job)) * 900,
            )
        };
        let jobs = Job::ALL
            .into_iter()
            .filter(|_| self.kind == Kind::SmallCluster);
        let terms = &Terms {
            origin: origin.millis,
            cutoff: cutoff.as_millis(),
            max_shifts: jobs.map(max_shift).collect(),
            has_kill: script.has_kill,
        };
        let has_later_samples = async || {
            let progress = self.receiver.api.value(PROGRESS).await?;
            ensure!(
                progress > cutoff.as_seconds() + MARGIN.as_secs_f64(),
                "it is at {progress}"
            );
            Ok(())
        };
        // After a timeout, the comparison names what is missing.
        let wait = Wait::at_most(PATIENCE).every(POLL);
        let _ = wait.until("later samples arrive", has_later_samples).await;
        let has_same_samples = async || {
            let comparison = self.compare(terms).await?;
            let is_final = |difference: &Difference| difference.flaw == Flaw::Twice;
            ensure!(comparison.differences.iter().all(is_final), "they differ");
            Ok(comparison)
        };
        let patience = if self.kind == Kind::Prometheus {
            PROMETHEUS_PATIENCE
        } else {
            PATIENCE
        };
        let wait = Wait::at_most(patience).every(POLL);
        match wait.until("both have the same", has_same_samples).await {
            Ok(comparison) => Ok(comparison),
            Err(_) => self.compare(terms).await,
        }
    }

    async fn compare(&self, terms: &Terms) -> anyhow::Result<Comparison> {
        let end = (terms.cutoff + terms.max_shifts.values().max().unwrap_or(&0)) as f64 / 1000.0;
        let received = self.receiver.api.query(QUERY, Some(end)).await?;
        let stored = self.system.query(QUERY, end).await?;
        Ok(samples::compare(&stored, &received, terms))
    }
}
