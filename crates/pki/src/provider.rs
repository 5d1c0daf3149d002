//! The cryptography for TLS with other programs: that of ring, and the curve P-521.
use std::sync::LazyLock;

use rustls::{
    Error, InconsistentKeys, SignatureScheme,
    crypto::{CryptoProvider, WebPkiSupportedAlgorithms, ring},
    pki_types::{CertificateDer, PrivateKeyDer},
    sign::CertifiedKey,
};

use crate::{
    certificate::{Algorithms, Certificate},
    p521::{self, Ecdsa},
};

pub(crate) static ALGORITHMS: LazyLock<WebPkiSupportedAlgorithms> = LazyLock::new(|| {
    let WebPkiSupportedAlgorithms { all, mapping } =
        ring::default_provider().signature_verification_algorithms;
    let and = |algorithms: &Algorithms, more: &Algorithms| &*[algorithms, more].concat().leak();
    // With TLS 1.2, a scheme names only the hash function, and the first of its algorithms is that of TLS 1.3.
    let extended = mapping.iter().map(|&(scheme, algorithms)| match scheme {
        SignatureScheme::ECDSA_NISTP256_SHA256 => (scheme, and(algorithms, &[&Ecdsa::Sha256])),
        SignatureScheme::ECDSA_NISTP384_SHA384 => (scheme, and(algorithms, &[&Ecdsa::Sha384])),
        _ => (scheme, algorithms),
    });
    let mapping: Vec<_> = extended
        .chain([(p521::SCHEME, and(&[], &[&Ecdsa::Sha512]))])
        .collect();
    WebPkiSupportedAlgorithms {
        all: and(all, &[&Ecdsa::Sha256, &Ecdsa::Sha384, &Ecdsa::Sha512]),
        mapping: mapping.leak(),
    }
});

/// Returns the cipher suites, curves and signature algorithms.
pub fn provider() -> CryptoProvider {
    let mut provider = ring::default_provider();
    provider.kx_groups.push(&p521::Group);
    provider.signature_verification_algorithms = *ALGORITHMS;
    provider
}

/// Returns the identity of a client or server, whose own certificate is the first of `chain`.
///
/// # Errors
/// If the key or the certificate is invalid, or if they do not belong together.
pub fn certified_key(
    chain: Vec<CertificateDer<'static>>,
    key: &PrivateKeyDer<'_>,
) -> Result<CertifiedKey, Error> {
    let certificate = Certificate::parse(chain.first().ok_or(Error::NoCertificatesPresented)?)?;
    let key = ring::sign::any_supported_type(key).or_else(|e| p521::Key::parse(key).ok_or(e))?;
    let expected = certificate.public_key()?;
    if key.public_key().is_some_and(|public| public != expected) {
        return Err(InconsistentKeys::KeyMismatch.into());
    }
    Ok(CertifiedKey::new(chain, key))
}
