//! For whom an engine answers.
use std::{net::IpAddr, sync::Arc};

use config::TeamLimits;

/// The caller of a request. The default is Pleiades itself.
#[derive(Clone, Debug, Default)]
pub(crate) struct Asker {
    /// The teams of the request, of which the first one pays. Empty if it is for all series.
    pub(crate) teams: Vec<String>,
    /// Those of the first team.
    pub(crate) limits: TeamLimits,
    pub(crate) login: Option<String>,
    pub(crate) address: Option<IpAddr>,
}

/// Who has a queue of their own.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum QueueOwner {
    Team(Arc<str>),
    Login(Arc<str>),
    Address(Option<IpAddr>),
}

impl Asker {
    pub(super) fn queue_owner(&self) -> QueueOwner {
        match (self.teams.first(), &self.login) {
            (Some(team), _) => QueueOwner::Team(team.as_str().into()),
            (None, Some(login)) => QueueOwner::Login(login.as_str().into()),
            (None, None) => QueueOwner::Address(self.address),
        }
    }
}
