//! TLS connections to servers. Certificate files are read again while they are used, so that they can be renewed.
use std::{io, sync::Arc, time::Duration};

use config::{Pem, TlsConfig, TlsVersion};
use model::quote::quote;
use pki::ServerVerifier;
use runtime::{Connection, Expiries, Offload};
use rustls::{
    CertificateError, ClientConfig,
    pki_types::{CertificateDer, PrivateKeyDer, ServerName, pem::PemObject as _},
    sign::{CertifiedKey, SingleCertAndKey},
};
use tokio::{
    sync::Mutex,
    time::{Instant, timeout},
};
use tokio_rustls::{TlsConnector, client::TlsStream};

use super::secret::read_pem;

/// As in Prometheus.
const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(10);
/// The files are read at most once in this time.
const MAX_AGE: Duration = Duration::from_secs(1);

/// The reason why a TLS connection failed.
#[derive(Debug, thiserror::Error)]
pub(crate) enum TlsError {
    #[error("{0}")]
    Read(io::Error),
    #[error("unable to use specified CA cert {0}: it has no certificate in PEM format")]
    Ca(String),
    #[error("unable to use specified client cert ({cert}) & key ({key}): {reason}")]
    Identity {
        cert: String,
        key: String,
        reason: String,
    },
    #[error("tls_config.max_version must be TLS12 or higher, and at least tls_config.min_version")]
    Versions,
    #[error("tls: {} is not a valid server name", quote(.0))]
    Name(String),
    #[error("net/http: TLS handshake timeout")]
    Timeout,
    #[error("{}", go_text(.0))]
    Handshake(io::Error),
}

/// Returns Go's message for a failed handshake.
fn go_text(error: &io::Error) -> String {
    let why = match error.get_ref().and_then(|e| e.downcast_ref()) {
        Some(rustls::Error::InvalidCertificate(why)) => why,
        Some(rustls::Error::InvalidMessage(rustls::InvalidMessage::InvalidContentType)) => {
            return "http: server gave HTTP response to HTTPS client".to_owned();
        }
        _ => return format!("tls: {error}"),
    };
    let why = match why {
        CertificateError::UnknownIssuer => "certificate signed by unknown authority".to_owned(),
        CertificateError::Expired
        | CertificateError::ExpiredContext { .. }
        | CertificateError::NotValidYet
        | CertificateError::NotValidYetContext { .. } => {
            format!("certificate has expired or is not yet valid: {why}")
        }
        CertificateError::InvalidPurpose | CertificateError::InvalidPurposeContext { .. } => {
            "certificate specifies an incompatible key usage".to_owned()
        }
        CertificateError::Other(cause) => cause.to_string(),
        _ => why.to_string(),
    };
    format!("tls: failed to verify certificate: x509: {why}")
}

/// The certificate authorities, the certificate and the key of a client, as PEM.
type Material = [Option<Vec<u8>>; 3];

/// A `ClientConfig` and what it was built from.
struct Loaded {
    config: Arc<ClientConfig>,
    material: Material,
    read_at: Instant,
    _expiries: Expiries,
}

/// The TLS client of a scrape job.
pub(crate) struct Tls {
    settings: Arc<TlsConfig>,
    http2: bool,
    offload: Offload,
    loaded: Mutex<Option<Loaded>>,
}

impl Tls {
    pub(crate) fn new(settings: TlsConfig, http2: bool, offload: Offload) -> Self {
        Self {
            settings: Arc::new(settings),
            http2,
            offload,
            loaded: Mutex::new(None),
        }
    }

    /// Performs a TLS handshake with `host` over `connection`. HTTP/2 is not offered to a proxy.
    pub(crate) async fn handshake(
        &self,
        host: &str,
        is_proxy: bool,
        connection: Connection,
    ) -> Result<TlsStream<Connection>, TlsError> {
        let name = match self.settings.server_name.as_str() {
            "" => host,
            name => name,
        };
        let name = name.trim_start_matches('[').trim_end_matches(']');
        let server = ServerName::try_from(name.to_owned());
        let server = server.map_err(|_| TlsError::Name(name.to_owned()))?;
        let http2 = (self.http2 && !is_proxy).then(|| b"h2".to_vec());
        let protocols = http2.into_iter().chain([b"http/1.1".to_vec()]).collect();
        let connector = TlsConnector::from(self.config().await?);
        let stream = connector.with_alpn(protocols).connect(server, connection);
        let stream = timeout(HANDSHAKE_TIMEOUT, stream).await;
        stream
            .map_err(|_| TlsError::Timeout)?
            .map_err(TlsError::Handshake)
    }

    /// Returns the configuration for the current files. It is the same `Arc` until they change.
    pub(crate) async fn config(&self) -> Result<Arc<ClientConfig>, TlsError> {
        let mut loaded = self.loaded.lock().await;
        if let Some(loaded) = loaded.as_ref().filter(|l| l.read_at.elapsed() < MAX_AGE) {
            return Ok(Arc::clone(&loaded.config));
        }
        let settings = Arc::clone(&self.settings);
        let material = self.offload.run(move || read(&settings)).await?;
        if let Some(loaded) = loaded.as_mut().filter(|l| l.material == material) {
            loaded.read_at = Instant::now();
            return Ok(Arc::clone(&loaded.config));
        }
        let settings = Arc::clone(&self.settings);
        // Loading the system's CA certificates reads many files.
        let built = self
            .offload
            .run(move || (build(&settings, &material), material));
        let (config, material) = built.await;
        let (config, read_at) = (Arc::new(config?), Instant::now());
        let [authorities, chain, _] = material
            .each_ref()
            .map(|pem| pem.as_deref().unwrap_or_default());
        Ok(Arc::clone(
            &loaded
                .insert(Loaded {
                    _expiries: Expiries::expose("client", chain, authorities),
                    config,
                    material,
                    read_at,
                })
                .config,
        ))
    }
}

/// Checks that a client can use the certificates and the key of `settings`. Blocks.
///
/// # Errors
/// The message that each of its requests would fail with.
pub fn check_tls(settings: &TlsConfig) -> Result<(), String> {
    let built = read(settings).and_then(|material| build(settings, &material));
    built.map(drop).map_err(|error| error.to_string())
}

fn read(TlsConfig { ca, cert, key, .. }: &TlsConfig) -> Result<Material, TlsError> {
    let read = |pem: &Option<Pem>| {
        pem.as_ref()
            .map(read_pem)
            .transpose()
            .map_err(TlsError::Read)
    };
    Ok([read(ca)?, read(cert)?, read(key)?])
}

fn build(settings: &TlsConfig, [ca, cert, key]: &Material) -> Result<ClientConfig, TlsError> {
    // `rustls` supports no versions before 1.2.
    let versions = [
        (TlsVersion::Tls13, &rustls::version::TLS13),
        (TlsVersion::Tls12, &rustls::version::TLS12),
    ];
    let is_allowed = |version| {
        settings.min_version <= Some(version)
            && settings.max_version.is_none_or(|max| version <= max)
    };
    let versions = versions
        .into_iter()
        .filter(|(version, _)| is_allowed(*version));
    let versions: Vec<_> = versions.map(|(_, version)| version).collect();
    let verifier = match ca {
        _ if settings.insecure_skip_verify => ServerVerifier::accepting_any(),
        Some(pem) => ServerVerifier::trusting(CertificateDer::pem_slice_iter(pem).flatten()),
        None => ServerVerifier::trusting(rustls_native_certs::load_native_certs().certs),
    };
    if ca.is_some() && verifier.trusts_nobody() {
        return Err(TlsError::Ca(description(settings.ca.as_ref())));
    }
    let builder = ClientConfig::builder_with_provider(Arc::new(pki::provider()))
        .with_protocol_versions(&versions)
        .map_err(|_| TlsError::Versions)?
        .dangerous()
        .with_custom_certificate_verifier(Arc::new(verifier));
    let (Some(cert), Some(key)) = (cert, key) else {
        return Ok(builder.with_no_client_auth());
    };
    let identity = identity(cert, key).map_err(|reason| TlsError::Identity {
        cert: description(settings.cert.as_ref()),
        key: description(settings.key.as_ref()),
        reason,
    })?;
    Ok(builder.with_client_cert_resolver(Arc::new(SingleCertAndKey::from(identity))))
}

fn identity(cert: &[u8], key: &[u8]) -> Result<CertifiedKey, String> {
    let chain = CertificateDer::pem_slice_iter(cert).flatten().collect();
    let key = PrivateKeyDer::from_pem_slice(key);
    let key = key.map_err(|_| "tls: failed to find an unencrypted private key in key input")?;
    pki::certified_key(chain, &key).map_err(|error| match error {
        rustls::Error::NoCertificatesPresented => {
            "tls: failed to find any PEM data in certificate input".to_owned()
        }
        rustls::Error::InconsistentKeys(_) => {
            "tls: private key does not match public key".to_owned()
        }
        other => format!("tls: {other}"),
    })
}

fn description(pem: Option<&Pem>) -> String {
    pem.and_then(Pem::file)
        .map_or("inline".to_owned(), |path| format!("file {path}"))
}
