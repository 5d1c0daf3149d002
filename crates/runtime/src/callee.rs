//! The member that a gRPC call is for.
//!
//! An address does not prove who listens there: Kubernetes gives the IP of a deleted pod to the next one, and DNS caches lag behind.
//! Each request therefore names its callee, and each response the member that has answered.
use std::fmt;

use http::{HeaderMap, HeaderName, HeaderValue};

/// The header of requests and responses. Members up to 0.3.0 neither send nor check it.
const HEADER: HeaderName = HeaderName::from_static("pleiades-member");

/// One member, such as `ingester/ingester-0`, or any member of a role, such as `discoverer`.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Callee(HeaderValue);

impl Callee {
    /// Returns any member of `role`, for an address that may belong to a load balancer.
    pub const fn any(role: &'static str) -> Self {
        Self(HeaderValue::from_static(role))
    }

    /// Returns the member of `role` with the name `id`.
    pub fn one(role: &'static str, id: &str) -> Self {
        let text = format!("{role}/{}", id.escape_default());
        Self(text.try_into().expect("escaped text is printable ASCII"))
    }

    /// Returns true if `member` may answer the calls for this callee.
    pub(crate) fn includes(&self, member: &Self) -> bool {
        let role = member.0.as_bytes().split(|byte| *byte == b'/').next();
        self == member || role == Some(self.0.as_bytes())
    }

    pub(crate) fn read(headers: &HeaderMap) -> Option<Self> {
        headers.get(HEADER).cloned().map(Self)
    }

    pub(crate) fn write(&self, headers: &mut HeaderMap) {
        headers.insert(HEADER, self.0.clone());
    }
}

impl fmt::Display for Callee {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let text = String::from_utf8_lossy(self.0.as_bytes());
        match text.split_once('/') {
            Some((role, id)) => write!(f, "the {role} {id}"),
            None => write!(f, "one of the {text}s"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_member_answers_for_itself_and_for_its_role() {
        let member = Callee::one("ruler", "z\u{fc}rich/1\n");
        assert!(member.includes(&member) && Callee::any("ruler").includes(&member));
        for other in [
            Callee::any("ingester"),
            Callee::one("ruler", "z\u{fc}rich"),
            Callee::one("ingester", "z\u{fc}rich/1\n"),
        ] {
            assert!(!other.includes(&member), "{other}");
        }
    }
}
