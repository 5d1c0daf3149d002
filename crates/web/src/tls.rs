//! TLS for clients of the HTTP server.
use std::sync::Arc;

use config::{ClientAuth, ServerTls, TlsVersion};
use rustls::{
    DigitallySignedStruct, DistinguishedName, NamedGroup, RootCertStore, ServerConfig,
    SignatureScheme,
    client::danger::HandshakeSignatureValid,
    crypto::CryptoProvider,
    pki_types::{
        CertificateDer, PrivateKeyDer, UnixTime,
        pem::{self, PemObject as _},
    },
    server::{
        VerifierBuilderError, WebPkiClientVerifier,
        danger::{ClientCertVerified, ClientCertVerifier},
    },
    sign::SingleCertAndKey,
};

/// Why the TLS section cannot be used.
#[derive(Debug, thiserror::Error)]
pub(crate) enum TlsError {
    #[error("parse the certificate")]
    Certificate(#[source] pem::Error),
    #[error("parse the private key")]
    Key(#[source] pem::Error),
    #[error("parse client_ca")]
    Authority(#[source] pem::Error),
    #[error("use client_ca")]
    Verifier(#[from] VerifierBuilderError),
    #[error("use the certificate")]
    Config(#[from] rustls::Error),
}

/// The certificates and the key of the TLS section, as PEM.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Pems {
    pub(crate) certificate: Vec<u8>,
    pub(crate) key: Vec<u8>,
    pub(crate) client_authority: Vec<u8>,
}

/// Returns the settings of a server. No client needs a certificate for the handshake: health checks have none, so
/// [`crate::access`] requires it for each request.
pub(crate) fn server_config(
    tls: &ServerTls,
    pems: &Pems,
    http2: bool,
) -> Result<ServerConfig, TlsError> {
    let provider = Arc::new(provider(tls));
    let chain: Result<Vec<_>, _> = CertificateDer::pem_slice_iter(&pems.certificate).collect();
    let key = PrivateKeyDer::from_pem_slice(&pems.key).map_err(TlsError::Key)?;
    // `rustls` supports no versions before 1.2.
    let versions: &[_] = if tls.min_version == TlsVersion::Tls13 {
        &[&rustls::version::TLS13]
    } else if tls.max_version < TlsVersion::Tls13 {
        &[&rustls::version::TLS12]
    } else {
        rustls::ALL_VERSIONS
    };
    let verifier: Arc<dyn ClientCertVerifier> = match tls.client_auth {
        ClientAuth::None => WebPkiClientVerifier::no_client_auth(),
        ClientAuth::Request | ClientAuth::RequireAny => {
            Arc::new(AnyCertificate(Arc::clone(&provider)))
        }
        ClientAuth::VerifyIfGiven | ClientAuth::RequireAndVerify => {
            let mut roots = RootCertStore::empty();
            for certificate in CertificateDer::pem_slice_iter(&pems.client_authority) {
                roots.add(certificate.map_err(TlsError::Authority)?)?;
            }
            WebPkiClientVerifier::builder_with_provider(roots.into(), Arc::clone(&provider))
                .allow_unauthenticated()
                .build()?
        }
    };
    let identity = pki::certified_key(chain.map_err(TlsError::Certificate)?, &key)?;
    let mut config = ServerConfig::builder_with_provider(provider)
        .with_protocol_versions(versions)?
        .with_client_cert_verifier(verifier)
        .with_cert_resolver(Arc::new(SingleCertAndKey::from(identity)));
    if http2 {
        config.alpn_protocols.push(b"h2".to_vec());
    }
    config.alpn_protocols.push(b"http/1.1".to_vec());
    Ok(config)
}

/// Returns the cryptography with the configured cipher suites and curves. As in Go, those of TLS 1.3 are always enabled.
fn provider(tls: &ServerTls) -> CryptoProvider {
    let mut provider = pki::provider();
    if !tls.cipher_suites.is_empty() {
        provider.cipher_suites.retain(|suite| {
            let name = format!("{:?}", suite.suite());
            let is_listed = |listed: &String| {
                name == *listed || name.strip_suffix("_SHA256") == Some(listed.as_str())
            };
            suite.tls13().is_some() || tls.cipher_suites.iter().any(is_listed)
        });
    }
    if !tls.curves.is_empty() {
        provider.kx_groups.retain(|group| {
            let name = match group.name() {
                NamedGroup::X25519 => "X25519",
                NamedGroup::secp256r1 => "CurveP256",
                NamedGroup::secp384r1 => "CurveP384",
                NamedGroup::secp521r1 => "CurveP521",
                _ => return false,
            };
            tls.curves.iter().any(|listed| listed == name)
        });
    }
    provider
}

/// Accepts any certificate whose key the client has.
#[derive(Debug)]
struct AnyCertificate(Arc<CryptoProvider>);

impl ClientCertVerifier for AnyCertificate {
    fn client_auth_mandatory(&self) -> bool {
        false
    }

    fn root_hint_subjects(&self) -> &[DistinguishedName] {
        &[]
    }

    fn verify_client_cert(
        &self,
        _: &CertificateDer<'_>,
        _: &[CertificateDer<'_>],
        _: UnixTime,
    ) -> Result<ClientCertVerified, rustls::Error> {
        Ok(ClientCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        pki::verify_tls12_signature(message, certificate, signature)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        pki::verify_tls13_signature(message, certificate, signature)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.0.signature_verification_algorithms.supported_schemes()
    }
}
