//! Who has sent the request that is being answered.
use std::{net::IpAddr, sync::Arc};

tokio::task_local! {
    static CURRENT: Caller;
}

/// The sender of a request, as far as the server can tell senders apart.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum Caller {
    /// No request of HTTP is being answered, or its connection has no address.
    #[default]
    Unknown,
    /// The server has no users.
    Address(IpAddr),
    /// A user whose password was checked.
    Login(Arc<str>),
}

impl Caller {
    /// Returns the caller for whom the current task works.
    pub fn current() -> Self {
        CURRENT.try_with(Self::clone).unwrap_or_default()
    }

    /// Makes this the current caller of `work`.
    pub fn scope<F: Future>(self, work: F) -> impl Future<Output = F::Output> {
        CURRENT.scope(self, work)
    }
}
