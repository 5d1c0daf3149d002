//! Verifies the certificates of servers by the rules of Go's `crypto/x509`, where those of rustls differ: a server may have the
//! certificate of an authority, and an authority must be one, and valid.
use std::sync::Arc;

use rustls::{
    CertificateError, DigitallySignedStruct, Error, OtherError, PeerMisbehaved, RootCertStore,
    SignatureScheme,
    client::{
        danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier},
        verify_server_cert_signed_by_trust_anchor, verify_server_name,
    },
    crypto::verify_tls13_signature_with_raw_key,
    pki_types::{CertificateDer, ServerName, UnixTime},
    server::ParsedCertificate,
};

use crate::{certificate::Certificate, provider::ALGORITHMS};

/// Verifies that a server has the key of its certificate and, unless it accepts any, that the certificate is trusted.
#[derive(Debug)]
pub struct ServerVerifier {
    trusted: Option<Vec<(CertificateDer<'static>, Certificate)>>,
}

impl ServerVerifier {
    /// Returns the verifier for `insecure_skip_verify`.
    pub fn accepting_any() -> Self {
        Self { trusted: None }
    }

    /// Returns a verifier that trusts `certificates` and what they have signed. Those that cannot be parsed are left out.
    pub fn trusting(certificates: impl IntoIterator<Item = CertificateDer<'static>>) -> Self {
        let parse =
            |der: CertificateDer<'static>| Some((der.clone(), Certificate::parse(&der).ok()?));
        Self {
            trusted: Some(certificates.into_iter().filter_map(parse).collect()),
        }
    }

    /// Returns true if no server can be verified.
    pub fn trusts_nobody(&self) -> bool {
        self.trusted.as_ref().is_some_and(Vec::is_empty)
    }
}

impl ServerCertVerifier for ServerVerifier {
    fn verify_server_cert(
        &self,
        der: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        name: &ServerName<'_>,
        _ocsp: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        let Some(trusted) = &self.trusted else {
            return Ok(ServerCertVerified::assertion());
        };
        let certificate = Certificate::parse(der)?;
        certificate.check_validity(now)?;
        if certificate.lacks_names() {
            let cause: Box<dyn std::error::Error + Send + Sync> =
                "certificate relies on legacy Common Name field, use SANs instead".into();
            return Err(CertificateError::Other(OtherError(Arc::from(cause))).into());
        }
        let parsed = ParsedCertificate::try_from(der)?;
        verify_server_name(&parsed, name)?;
        let mut authorities = trusted.iter().filter(|(_, authority)| {
            authority.is_authority() && authority.check_validity(now).is_ok()
        });
        if trusted.iter().any(|(trusted, _)| trusted == der) {
            certificate.check_server_usage()?;
        } else if certificate.is_authority() {
            certificate.check_server_usage()?;
            if !authorities.any(|(_, authority)| authority.has_issued(&certificate, ALGORITHMS.all))
            {
                return Err(CertificateError::UnknownIssuer.into());
            }
        } else {
            let mut roots = RootCertStore::empty();
            roots.add_parsable_certificates(authorities.map(|(der, _)| der.as_ref().into()));
            verify_server_cert_signed_by_trust_anchor(
                &parsed,
                &roots,
                intermediates,
                now,
                ALGORITHMS.all,
            )?;
        }
        Ok(ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        verify_tls12_signature(message, certificate, signed)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        verify_tls13_signature(message, certificate, signed)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        ALGORITHMS.supported_schemes()
    }
}

/// Verifies the signature of a handshake of TLS 1.2.
///
/// # Errors
/// If the key of `certificate` has not made it.
pub fn verify_tls12_signature(
    message: &[u8],
    certificate: &CertificateDer<'_>,
    signed: &DigitallySignedStruct,
) -> Result<HandshakeSignatureValid, Error> {
    let offered = ALGORITHMS
        .mapping
        .iter()
        .find(|(scheme, _)| *scheme == signed.scheme);
    let (_, algorithms) =
        offered.ok_or(PeerMisbehaved::SignedHandshakeWithUnadvertisedSigScheme)?;
    if Certificate::parse(certificate)?.has_signed(message, signed.signature(), algorithms) {
        Ok(HandshakeSignatureValid::assertion())
    } else {
        Err(CertificateError::BadSignature.into())
    }
}

/// Verifies the signature of a handshake of TLS 1.3.
///
/// # Errors
/// If the key of `certificate` has not made it.
pub fn verify_tls13_signature(
    message: &[u8],
    certificate: &CertificateDer<'_>,
    signed: &DigitallySignedStruct,
) -> Result<HandshakeSignatureValid, Error> {
    let key = Certificate::parse(certificate)?.public_key()?;
    verify_tls13_signature_with_raw_key(message, &key, signed, &ALGORITHMS)
}
