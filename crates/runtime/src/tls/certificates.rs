//! The certificates of this process, read again when their files change.
use std::{fs, io, path::PathBuf, sync::Arc, time::Duration};

use parking_lot::Mutex;
use rustls::{
    CertificateError as InvalidCertificate, ClientConfig, RootCertStore, ServerConfig,
    pki_types::{
        CertificateDer, PrivateKeyDer,
        pem::{self, PemObject as _},
    },
    server::{VerifierBuilderError, WebPkiClientVerifier},
};
use tokio::time::Instant;
use tracing::{info, warn};

use crate::{Chain, Expiries, Offload};

/// How often the same failure is logged, since peers try again several times a second.
const LOG_INTERVAL: Duration = Duration::from_secs(30);

/// The files with the certificates of this process, as PEM.
#[derive(Clone, Debug)]
pub struct CertificateFiles {
    /// The certificate that this process presents, followed by intermediate ones.
    pub certificate: PathBuf,
    /// The private key of the certificate.
    pub key: PathBuf,
    /// The authorities whose certificates are accepted.
    pub authority: PathBuf,
}

/// Why certificates cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum CertificateError {
    /// A file could not be read.
    #[error("read {}", path.display())]
    Read {
        /// The path of the file.
        path: PathBuf,
        /// The cause.
        source: io::Error,
    },
    /// A file contains no valid PEM.
    #[error("read {}", path.display())]
    Pem {
        /// The path of the file.
        path: PathBuf,
        /// The cause.
        source: pem::Error,
    },
    /// The file of the authorities contains none that is valid.
    #[error("use the authorities in {}", path.display())]
    Authority {
        /// The path of the file.
        path: PathBuf,
        /// The cause.
        source: VerifierBuilderError,
    },
    /// The certificate or its key is invalid.
    #[error("use the certificate in {}", path.display())]
    Certificate {
        /// The path of the certificate.
        path: PathBuf,
        /// The cause.
        source: rustls::Error,
    },
}

/// The settings of both ends of a connection.
#[derive(Clone)]
pub(super) struct TlsConfigs {
    pub(super) server: Arc<ServerConfig>,
    pub(super) client: Arc<ClientConfig>,
    _expiries: Expiries,
}

/// The content of the files.
#[derive(PartialEq, Eq)]
struct Pem {
    certificate: Vec<u8>,
    key: Vec<u8>,
    authority: Vec<u8>,
}

/// The certificates of this process.
pub(super) struct Certificates {
    files: CertificateFiles,
    used: Mutex<(Pem, TlsConfigs)>,
    reported: Mutex<Option<(String, Instant)>>,
}

impl Certificates {
    pub(super) fn load(files: CertificateFiles) -> Result<Self, CertificateError> {
        let pem = files.read()?;
        let configs = files.parse(&pem)?;
        Ok(Self {
            files,
            used: Mutex::new((pem, configs)),
            reported: Mutex::default(),
        })
    }

    /// Returns the settings for the next handshake.
    ///
    /// The files are read each time: connections last long, so there are few handshakes. If the files are invalid, for
    /// example while they are being replaced, the previous certificates are used.
    pub(super) async fn current(&self) -> TlsConfigs {
        let files = self.files.clone();
        match Offload::Threads.run(move || files.read()).await {
            Ok(pem) if pem == self.used.lock().0 => {}
            Ok(pem) => match self.files.parse(&pem) {
                Ok(configs) => {
                    *self.used.lock() = (pem, configs);
                    info!(file = %self.files.certificate.display(), "certificates reloaded");
                }
                Err(error) => self.reload_failed(&error),
            },
            Err(error) => self.reload_failed(&error),
        }
        self.used.lock().1.clone()
    }

    fn reload_failed(&self, error: &CertificateError) {
        let error = Chain(error).to_string();
        if self.is_new(&error) {
            warn!(%error, "reloading certificates failed, keeping the previous ones");
        }
    }

    /// Logs that the handshake with `peer` failed, and returns the error with an explanation.
    pub(super) fn report(&self, peer: &str, error: io::Error) -> io::Error {
        let text = explain(&error);
        if self.is_new(&text) {
            warn!(peer, error = %text, "TLS handshake failed");
        }
        io::Error::new(error.kind(), text)
    }

    /// Returns false if `text` was returned last and recently.
    fn is_new(&self, text: &str) -> bool {
        let (mut reported, now) = (self.reported.lock(), Instant::now());
        let is_repeated =
            matches!(&*reported, Some((last, at)) if last == text && now - *at < LOG_INTERVAL);
        if !is_repeated {
            *reported = Some((text.to_owned(), now));
        }
        !is_repeated
    }
}

impl CertificateFiles {
    fn read(&self) -> Result<Pem, CertificateError> {
        let read = |path: &PathBuf| {
            fs::read(path).map_err(|source| CertificateError::Read {
                path: path.clone(),
                source,
            })
        };
        Ok(Pem {
            certificate: read(&self.certificate)?,
            key: read(&self.key)?,
            authority: read(&self.authority)?,
        })
    }

    fn parse(&self, pem: &Pem) -> Result<TlsConfigs, CertificateError> {
        let invalid_pem = |path: &PathBuf, source| CertificateError::Pem {
            path: path.clone(),
            source,
        };
        let invalid = |source| CertificateError::Certificate {
            path: self.certificate.clone(),
            source,
        };
        let certificates = |path: &PathBuf, text: &[u8]| -> Result<Vec<_>, _> {
            let certificates = CertificateDer::pem_slice_iter(text).collect::<Result<_, _>>();
            certificates.map_err(|source| invalid_pem(path, source))
        };
        let chain = certificates(&self.certificate, &pem.certificate)?;
        let key = PrivateKeyDer::from_pem_slice(&pem.key);
        let key = key.map_err(|source| invalid_pem(&self.key, source))?;
        let mut roots = RootCertStore::empty();
        roots.add_parsable_certificates(certificates(&self.authority, &pem.authority)?);
        let roots = Arc::new(roots);

        let provider = Arc::new(rustls::crypto::ring::default_provider());
        let versions = &[&rustls::version::TLS13];
        let verifier =
            WebPkiClientVerifier::builder_with_provider(Arc::clone(&roots), Arc::clone(&provider));
        let verifier = verifier
            .build()
            .map_err(|source| CertificateError::Authority {
                path: self.authority.clone(),
                source,
            })?;
        let mut server = ServerConfig::builder_with_provider(Arc::clone(&provider))
            .with_protocol_versions(versions)
            .map_err(invalid)?
            .with_client_cert_verifier(verifier)
            .with_single_cert(chain.clone(), key.clone_key())
            .map_err(invalid)?;
        let mut client = ClientConfig::builder_with_provider(provider)
            .with_protocol_versions(versions)
            .map_err(invalid)?
            .with_root_certificates(roots)
            .with_client_auth_cert(chain, key)
            .map_err(invalid)?;
        server.alpn_protocols = vec![b"h2".to_vec()];
        client.alpn_protocols = vec![b"h2".to_vec()];
        Ok(TlsConfigs {
            server: Arc::new(server),
            client: Arc::new(client),
            _expiries: Expiries::expose("cluster", &pem.certificate, &pem.authority),
        })
    }
}

/// Returns the reason of a failed handshake in terms of the configuration.
fn explain(error: &io::Error) -> String {
    let inner = error.get_ref().and_then(|inner| inner.downcast_ref());
    let reason = match inner {
        Some(rustls::Error::NoCertificatesPresented) => "the peer has no certificate",
        Some(rustls::Error::InvalidMessage(_)) => "the peer does not use TLS",
        Some(rustls::Error::InvalidCertificate(
            InvalidCertificate::UnknownIssuer | InvalidCertificate::BadSignature,
        )) => "the certificate of the peer is signed by another authority",
        _ if error.kind() == io::ErrorKind::TimedOut => "the peer did not answer in time",
        _ => return error.to_string(),
    };
    reason.to_owned()
}
