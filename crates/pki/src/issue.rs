//! Certificates for a cluster that has no certificate authority yet.
//!
//! ```text
//! Identity::authority ──> issue(names) ──> certificate and key of one role
//!                              ▲                    │ accepts: about to expire, or signed by another authority?
//!                              └────────────────────┘
//! ```
use std::{
    sync::Arc,
    time::{Duration, SystemTime, UNIX_EPOCH},
};

pub use rcgen::Error;
use rcgen::{
    BasicConstraints, CertificateParams, DistinguishedName, DnType, ExtendedKeyUsagePurpose, IsCa,
    Issuer, KeyPair, KeyUsagePurpose, date_time_ymd,
};
use rustls::{
    RootCertStore,
    client::{WebPkiServerVerifier, danger::ServerCertVerifier as _},
    pki_types::{CertificateDer, ServerName, UnixTime, pem::PemObject as _},
};

/// How long an issued certificate is valid.
pub const VALIDITY: Duration = Duration::from_secs(365 * 24 * 3600);

/// A certificate and its private key, as PEM.
#[derive(Clone, PartialEq, Eq)]
pub struct Identity {
    /// The certificate.
    pub certificate: String,
    /// The private key.
    pub key: String,
}

impl Identity {
    /// Returns a new certificate authority. It does not expire.
    ///
    /// # Errors
    /// If the system has no random numbers.
    pub fn authority() -> Result<Self, Error> {
        let key = KeyPair::generate()?;
        let certificate = authority_params(&key).self_signed(&key)?;
        Ok(Self {
            certificate: certificate.pem(),
            key: key.serialize_pem(),
        })
    }

    /// Returns a new certificate for servers and clients with the DNS names `names`, signed by this authority.
    ///
    /// # Errors
    /// If the key of this authority or a name is invalid.
    pub fn issue(&self, names: &[&str], now: SystemTime) -> Result<Self, Error> {
        let names: Vec<String> = names.iter().map(|name| (*name).to_owned()).collect();
        let mut params = CertificateParams::new(names.clone())?;
        params.distinguished_name = common_name(names.last().map_or("", String::as_str));
        params.key_usages = vec![KeyUsagePurpose::DigitalSignature];
        params.extended_key_usages = vec![
            ExtendedKeyUsagePurpose::ServerAuth,
            ExtendedKeyUsagePurpose::ClientAuth,
        ];
        let now = date_time_ymd(1970, 1, 1) + since_epoch(now);
        // The clock of the issuer may be ahead, and that of a member behind.
        (params.not_before, params.not_after) = (date_time_ymd(1970, 1, 1), now + VALIDITY);
        let authority_key = KeyPair::from_pem(&self.key)?;
        let issuer = Issuer::new(authority_params(&authority_key), authority_key);
        let key = KeyPair::generate()?;
        Ok(Self {
            certificate: params.signed_by(&key, &issuer)?.pem(),
            key: key.serialize_pem(),
        })
    }

    /// Returns whether peers that trust this authority accept `certificate` (PEM) for all of `names` at the time `at`.
    pub fn accepts(&self, certificate: &str, names: &[&str], at: SystemTime) -> bool {
        self.check(certificate, names, at).is_some()
    }

    fn check(&self, certificate: &str, names: &[&str], at: SystemTime) -> Option<()> {
        let read = |pem: &str| CertificateDer::from_pem_slice(pem.as_bytes()).ok();
        let mut roots = RootCertStore::empty();
        roots.add(read(&self.certificate)?).ok()?;
        let provider = Arc::new(rustls::crypto::ring::default_provider());
        let verifier = WebPkiServerVerifier::builder_with_provider(Arc::new(roots), provider);
        let (verifier, certificate) = (verifier.build().ok()?, read(certificate)?);
        let at = UnixTime::since_unix_epoch(since_epoch(at));
        for name in names {
            let name = ServerName::try_from(*name).ok()?;
            let verified = verifier.verify_server_cert(&certificate, &[], &name, &[], at);
            verified.ok()?;
        }
        Some(())
    }
}

/// Returns the parameters of the authority with `key`. The certificates that it signs refer to its name, which differs from
/// that of other authorities, so that a wrong one is reported as such and not as an invalid signature.
fn authority_params(key: &KeyPair) -> CertificateParams {
    let mut params = CertificateParams::default();
    let id = params.key_identifier(key);
    let id = id.first_chunk().copied().map_or(0, u32::from_be_bytes);
    params.distinguished_name = common_name(&format!("Pleiades CA {id:08x}"));
    params.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
    params.key_usages = vec![KeyUsagePurpose::KeyCertSign, KeyUsagePurpose::CrlSign];
    params
}

fn common_name(name: &str) -> DistinguishedName {
    let mut distinguished = DistinguishedName::new();
    distinguished.push(DnType::CommonName, name);
    distinguished
}

fn since_epoch(time: SystemTime) -> Duration {
    time.duration_since(UNIX_EPOCH).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_certificate_is_accepted_for_its_names_until_it_expires() {
        let authority = Identity::authority().unwrap();
        let now = UNIX_EPOCH + Duration::from_secs(1_800_000_000);
        let issued = authority.issue(&["a", "b.a"], now).unwrap().certificate;
        let accepts = |names: &[&str], at| authority.accepts(&issued, names, at);
        assert!(accepts(&["a", "b.a"], now));
        assert!(accepts(&["a"], now + VALIDITY - Duration::from_secs(1)));
        assert!(!accepts(&["a"], now + VALIDITY + Duration::from_secs(1)));
        assert!(!accepts(&["a", "c.a"], now));
        assert!(!authority.accepts("", &["a"], now));
        let other = Identity::authority().unwrap();
        assert!(!other.accepts(&issued, &["a"], now));
    }
}
