//! Who has sent a request.
use std::net::IpAddr;

use runtime::Peer;

/// What the server has verified of the sender of a request. Routers find it among the extensions of the request, except for the probes.
#[derive(Clone, Debug, Default)]
pub struct Caller {
    /// `None` if the network has no addresses.
    pub address: Option<IpAddr>,
    /// The user whose password was checked.
    pub user: Option<String>,
    /// Whether the web configuration has users.
    pub has_users: bool,
    /// The connection, if a CA has vouched for its certificate.
    pub(crate) certified: Option<Peer>,
}

impl Caller {
    /// Returns true if the caller has a verified certificate.
    pub fn has_certificate(&self) -> bool {
        self.certified.is_some()
    }

    /// Returns true if that certificate has the subject alternative name `name`.
    pub fn is_certified_as(&self, name: &str) -> bool {
        (self.certified.as_ref()).is_some_and(|peer| peer.may_claim(name))
    }

    /// Returns all these names.
    pub fn certified_names(&self) -> Vec<String> {
        self.certified.as_ref().map(Peer::names).unwrap_or_default()
    }

    /// Returns true if the web configuration demands a password, and the request has none.
    pub fn lacks_password(&self) -> bool {
        self.has_users && self.user.is_none()
    }
}
