//! The other end of a connection.
use std::{net::SocketAddr, sync::Arc};

use pki::ClientNames;
use rustls::pki_types::CertificateDer;

/// The DNS name in the certificates of all members of a cluster.
///
/// Clients expect it instead of the address that they connect to: the addresses of pods change, while other certificates
/// of the same authority, such as those of web servers, lack this name.
pub const CLUSTER_NAME: &str = "pleiades";

/// What is known about the other end of a connection.
#[derive(Clone, Debug, Default)]
pub struct Peer {
    address: Option<SocketAddr>,
    /// `None` without a certificate.
    names: Option<Arc<ClientNames>>,
}

impl Peer {
    /// Returns a peer without a certificate.
    pub(crate) fn at(address: SocketAddr) -> Self {
        Self {
            address: Some(address),
            names: None,
        }
    }

    /// Returns this peer with its certificate, which was verified.
    #[must_use]
    pub fn with_certificate(self, certificate: CertificateDer<'static>) -> Self {
        Self {
            names: Some(Arc::new(ClientNames::of(&certificate))),
            ..self
        }
    }

    /// Returns whether the peer has a verified certificate.
    pub fn has_certificate(&self) -> bool {
        self.names.is_some()
    }

    /// Returns the subject alternative names of its certificate.
    pub fn names(&self) -> Vec<String> {
        self.names
            .as_deref()
            .map(ClientNames::texts)
            .unwrap_or_default()
    }

    /// Returns the address, if the network has addresses.
    pub fn address(&self) -> Option<SocketAddr> {
        self.address
    }

    /// Returns whether the peer may claim `name`: its certificate has exactly that name, or the connection is not encrypted,
    /// where nothing can be proved.
    pub fn may_claim(&self, name: &str) -> bool {
        self.names.as_ref().is_none_or(|names| names.contains(name))
    }
}

#[cfg(test)]
mod tests {
    use std::time::SystemTime;

    use pki::Identity;
    use rustls::pki_types::pem::PemObject as _;

    use super::*;

    #[test]
    fn a_certificate_proves_only_the_names_that_it_spells_out() {
        let names = ["*.corp.test", "East.corp.test", "127.0.0.2", "::2"];
        let issued = Identity::authority()
            .unwrap()
            .issue(&names, SystemTime::now());
        let der = CertificateDer::from_pem_slice(issued.unwrap().certificate.as_bytes());
        let peer = Peer::default().with_certificate(der.unwrap());
        for name in names.into_iter().chain(["east.corp.test.", "0::2"]) {
            assert!(peer.may_claim(name), "{name}");
        }
        for name in ["ops.corp.test", "corp.test", "*.test", "127.0.0.3", ""] {
            assert!(!peer.may_claim(name), "{name}");
        }
        let unreadable = Peer::default().with_certificate(vec![0].into());
        assert!(!unreadable.may_claim("east.corp.test"));
    }
}
