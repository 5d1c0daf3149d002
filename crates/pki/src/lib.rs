//! Certificates: those with which members authenticate each other, and those of other servers and clients, which are accepted as Go
//! accepts them.
mod certificate;
mod issue;
mod names;
mod p521;
mod provider;
mod verify;

pub use certificate::expiries;
pub use issue::{Error, Identity, VALIDITY};
pub use names::ClientNames;
pub use provider::{certified_key, provider};
pub use verify::{ServerVerifier, verify_tls12_signature, verify_tls13_signature};
