//! Decides what the caller of a route may do.
//!
//! ```text
//! request -> login: password, certificate, oidc or kubernetes -> grants: the teams for this class of route -> Access
//! ```
//!
//! `docs/guides/teams.md` has what users can rely on.
mod grants;
mod kubernetes;
mod login;
mod oidc;
mod signatures;

use std::{sync::Arc, time::Duration};

use axum::http::HeaderMap;
use cluster::{Cluster, CommittedTeams, TeamsCache};
use config::{TeamLabels, TeamLimits, Teams};
use model::{Millis, Timestamp};
use parking_lot::Mutex;
use runtime::Components;
use tokio::{sync::watch, time::timeout};
use tracing::warn;
use web::Caller;

pub(crate) use self::grants::Choices;
use self::{
    grants::Grants,
    login::{Login, Verifiers},
};
use crate::metrics::{AccessMetrics, ByReason};

/// The header that chooses among the teams of a caller.
const TEAM_HEADER: &str = "x-scope-orgid";
/// How long a request waits for the first configuration, which follows a start at once.
const STARTUP: Duration = Duration::from_secs(2);
/// The same complaint is logged once in this time.
const LOG_PAUSE: Millis = Millis::from_seconds(60);
/// The most complaints that are logged in that time.
const MAX_LOGGED: usize = 100;
/// For this long after a request, its ignored header is reported.
const NOTICE_LIFETIME: Millis = Millis::from_seconds(3600);

/// Who may call a route, if there are teams.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Class {
    /// Readers of a team. They get only what belongs to it.
    Read,
    /// Writers of a team. They may write only its series.
    Write,
    /// Every login, since the answer is the same for all.
    Login,
    /// Admins. The route is about the installation, and works without a configuration.
    Status,
    /// Admins. The route acts on the series of all teams.
    Admin,
    /// Admins and `metrics_readers`.
    Metrics,
}

/// What a request may do. The default is everything.
#[derive(Clone, Debug, Default)]
pub(crate) struct Access {
    /// The name of the caller, as the teams file would have it.
    pub(crate) login: Option<String>,
    /// Whether the file names the caller as an admin.
    pub(crate) is_admin: bool,
    /// The file, if it is enforced.
    pub(crate) file: Option<Arc<Teams>>,
    /// `None` if the request is for all series.
    pub(crate) teams: Option<ChosenTeams>,
}

/// The teams for which a request is made.
#[derive(Clone, Debug)]
pub(crate) struct ChosenTeams {
    /// One at least. The first one pays for queries.
    pub(crate) names: Vec<String>,
    pub(crate) labels: TeamLabels,
    /// Those of the first team.
    pub(crate) limits: TeamLimits,
}

/// Why a request is not answered.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum Refusal {
    /// There are no teams, and the web configuration demands a password.
    #[error("Unauthorized")]
    NoPassword,
    #[error("{0}")]
    Unauthenticated(String),
    #[error("{0}")]
    Forbidden(String),
    /// The teams of the request cannot be used as they are.
    #[error("{0}")]
    Choice(String),
    /// Nobody can tell now. Senders keep their samples after that, unlike after the others.
    #[error("{0}")]
    Unavailable(String),
}

/// Checks all requests of a querier.
pub(crate) struct Guard {
    components: Components,
    cluster: watch::Receiver<Arc<Cluster>>,
    is_dry_run: bool,
    teams: TeamsCache,
    verifiers: Mutex<Verifiers>,
    /// The complaints that were logged lately.
    logged: Mutex<Vec<(Timestamp, String)>>,
    /// When a request has last named a team without effect.
    header_ignored_at: Mutex<Option<Timestamp>>,
    metrics: AccessMetrics,
}

impl Guard {
    pub(crate) fn new(
        components: Components,
        cluster: watch::Receiver<Arc<Cluster>>,
        is_dry_run: bool,
        metrics: AccessMetrics,
    ) -> Self {
        Self {
            components,
            cluster,
            is_dry_run,
            teams: TeamsCache::default(),
            verifiers: Mutex::default(),
            logged: Mutex::default(),
            header_ignored_at: Mutex::default(),
            metrics,
        }
    }

    /// Returns what a request for a route of `class` may do.
    pub(crate) async fn admit(
        &self,
        class: Class,
        caller: &Caller,
        headers: &HeaderMap,
    ) -> Result<Access, Refusal> {
        let is_about_series = matches!(class, Class::Read | Class::Write | Class::Admin);
        let file = self
            .file(is_about_series || caller.lacks_password())
            .await?;
        let is_enforced = file.is_some() && !self.is_dry_run;
        if caller.lacks_password() && !is_enforced {
            return Err(Refusal::NoPassword);
        }
        let open = || Access {
            login: caller.user.as_ref().map(|user| format!("user:{user}")),
            ..Access::default()
        };
        let Some(file) = file else {
            if is_about_series && headers.contains_key(TEAM_HEADER) {
                self.report_ignored_header();
            }
            return Ok(open());
        };
        let access = async {
            let grants = self.grants(file, caller, headers).await?;
            grants.access(class, headers).await
        };
        let access = access
            .await
            .inspect_err(|refusal| self.report(class, refusal));
        if is_enforced { access } else { Ok(open()) }
    }

    /// Fails if a request for something that is no route, such as a page, lacks a password. With teams, these are open, so that a page can ask for a token.
    pub(crate) async fn admit_to_page(&self, caller: &Caller) -> Result<(), Refusal> {
        if caller.lacks_password() && (self.is_dry_run || self.file(true).await?.is_none()) {
            return Err(Refusal::NoPassword);
        }
        Ok(())
    }

    /// Returns the teams among which the caller may choose, under the enforced `file`.
    pub(crate) async fn choices(
        &self,
        file: Arc<Teams>,
        caller: &Caller,
        headers: &HeaderMap,
    ) -> Result<Choices, Refusal> {
        self.grants(file, caller, headers).await?.choices().await
    }

    /// Returns when a request has last named a team without effect, if that was lately.
    pub(crate) fn header_ignored_at(&self) -> Option<Timestamp> {
        let now = self.components.clock.now();
        let at = *self.header_ignored_at.lock();
        at.filter(|at| now - *at < NOTICE_LIFETIME && !at.is_ahead_of(now))
            .filter(|_| matches!(self.committed(), CommittedTeams::None))
    }

    /// Returns the teams file, if it is known and enforced.
    pub(crate) fn enforced(&self) -> Option<Arc<Teams>> {
        match self.committed() {
            CommittedTeams::Some(file) if !self.is_dry_run => Some(file),
            _ => None,
        }
    }

    fn committed(&self) -> CommittedTeams {
        self.teams.of(&self.cluster.borrow())
    }

    /// Returns the teams file. If it `is_needed`, fails while nobody can tell whether there is one.
    async fn file(&self, is_needed: bool) -> Result<Option<Arc<Teams>>, Refusal> {
        let is_configured = |cluster: &Arc<Cluster>| cluster.config.is_some();
        if is_needed && !is_configured(&self.cluster.borrow()) {
            let mut cluster = self.cluster.clone();
            let _ = timeout(STARTUP, cluster.wait_for(is_configured)).await;
        }
        let cluster = Arc::clone(&self.cluster.borrow());
        let why = match self.teams.of(&cluster) {
            CommittedTeams::Some(file) => return Ok(Some(file)),
            _ if cluster.awaits_teams && !self.is_dry_run => {
                "--teams.file is not in force yet; if this lasts, check that all discoverers have the flag, and read the log of their leader"
            }
            CommittedTeams::None => return Ok(None),
            _ if is_configured(&cluster) => "this querier cannot read the teams file; upgrade it",
            _ if !is_needed => return Ok(None),
            _ if cluster.version == 0 => {
                "no discoverer has reported the members of the cluster yet"
            }
            _ => "the configuration is not known yet",
        };
        Err(Refusal::Unavailable(why.to_owned()))
    }

    async fn grants(
        &self,
        file: Arc<Teams>,
        caller: &Caller,
        headers: &HeaderMap,
    ) -> Result<Grants, Refusal> {
        let verifiers = self.verifiers.lock().follow(&file, &self.components);
        let login = Login::of(caller, headers, &verifiers).await?;
        Ok(Grants { file, login })
    }

    fn report(&self, class: Class, refusal: &Refusal) {
        let reason = match refusal {
            Refusal::NoPassword | Refusal::Unauthenticated(_) => "unauthenticated",
            Refusal::Forbidden(_) => "forbidden",
            Refusal::Choice(_) => "choice",
            Refusal::Unavailable(_) => "unavailable",
        };
        (self.metrics.refusals.get_or_create(&ByReason { reason })).inc();
        if !self.is_news(format!("{class:?} {refusal}")) {
            return;
        }
        if self.is_dry_run {
            warn!(?class, error = %refusal, "request would be refused without --teams.dry-run");
        } else {
            warn!(?class, error = %refusal, "request refused");
        }
    }

    fn report_ignored_header(&self) {
        self.metrics.ignored_headers.inc();
        *self.header_ignored_at.lock() = Some(self.components.clock.now());
        if self.is_news(TEAM_HEADER.to_owned()) {
            warn!(
                "X-Scope-OrgID is ignored without --teams.file, so all tenants share their series"
            );
        }
    }

    /// Returns true if `complaint` should be logged now.
    fn is_news(&self, complaint: String) -> bool {
        let (mut logged, now) = (self.logged.lock(), self.components.clock.now());
        logged.retain(|(at, _)| now - *at < LOG_PAUSE && !at.is_ahead_of(now));
        let is_news = logged.len() < MAX_LOGGED && logged.iter().all(|(_, old)| *old != complaint);
        logged.extend(is_news.then_some((now, complaint)));
        is_news
    }
}
