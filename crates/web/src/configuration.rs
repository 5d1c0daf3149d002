//! The web configuration file and the certificates that it names, read again when they change.
use std::{
    fs, io,
    path::{Path, PathBuf},
    sync::Arc,
    time::Duration,
};

use config::{Pem, WebConfig};
use parking_lot::Mutex;
use runtime::{Chain, Offload};
use rustls::ServerConfig;
use tokio::time::Instant;
use tracing::{info, warn};

use crate::{
    access::Bucket,
    tls::{self, Pems, TlsError},
};

/// How long a configuration is used without looking at the files again.
const CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// Why the web configuration file cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum ConfigurationError {
    /// A file could not be read.
    #[error("open {}", path.display())]
    Read {
        /// The path of the file.
        path: PathBuf,
        /// The cause.
        source: io::Error,
    },
    /// A file that the TLS section names could not be read.
    #[error("failed to read {field} ({path})")]
    ReadPem {
        /// The name of the field, such as `cert_file`.
        field: &'static str,
        /// The path of the file.
        path: String,
        /// The cause.
        source: io::Error,
    },
    /// A user could never log in.
    #[error(
        "{}: the password of user {} is not a bcrypt hash: make one with `htpasswd -nBC 10 USER`, and do not double its dollar signs",
        path.display(),
        model::quote::quote(user)
    )]
    Password {
        /// The path of the file.
        path: PathBuf,
        /// The name of the user.
        user: String,
    },
    /// The file is invalid.
    #[error("parse {}", path.display())]
    Parse {
        /// The path of the file.
        path: PathBuf,
        /// The cause.
        source: config::Error,
    },
    /// The TLS section cannot be used.
    #[error("use tls_server_config of {}", path.display())]
    Tls {
        /// The path of the file.
        path: PathBuf,
        /// The cause.
        source: Box<dyn std::error::Error + Send + Sync>,
    },
}

/// The configuration of a server, with what is made from it.
pub(crate) struct Configuration {
    pub(crate) file: WebConfig,
    pub(crate) tls: Option<Arc<ServerConfig>>,
    /// The state of the rate limit.
    pub(crate) bucket: Option<Mutex<Bucket>>,
    _expiries: runtime::Expiries,
}

impl Configuration {
    fn new(file: WebConfig, tls: Option<ServerConfig>, pems: &Pems) -> Arc<Self> {
        Arc::new(Self {
            bucket: file.rate_limit.map(|limit| Mutex::new(Bucket::new(limit))),
            file,
            tls: tls.map(Arc::new),
            _expiries: runtime::Expiries::expose("web", &pems.certificate, &pems.client_authority),
        })
    }
}

/// The content of the files.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
struct Content {
    text: String,
    pems: Pems,
}

struct State {
    content: Content,
    configuration: Arc<Configuration>,
    checked: Instant,
    last_error: String,
}

/// The current configuration.
pub(crate) struct Configurations {
    /// `None` to serve plain HTTP to everybody.
    path: Option<PathBuf>,
    state: Mutex<State>,
}

impl Configurations {
    /// Reads the configuration at `path`.
    pub(crate) fn load(path: Option<PathBuf>) -> Result<Self, ConfigurationError> {
        let (content, configuration) = match &path {
            Some(path) => {
                let content = read(path, None)?;
                let configuration = build(path, &content)?;
                check_passwords(path, &configuration.file)?;
                (content, configuration)
            }
            None => (
                Content::default(),
                Configuration::new(WebConfig::default(), None, &Pems::default()),
            ),
        };
        Ok(Self {
            path,
            state: Mutex::new(State {
                content,
                configuration,
                checked: Instant::now(),
                last_error: String::new(),
            }),
        })
    }

    /// Returns the current configuration. An invalid one is reported, and the previous one stays in use.
    pub(crate) async fn current(&self) -> Arc<Configuration> {
        let Some(path) = &self.path else {
            return Arc::clone(&self.state.lock().configuration);
        };
        let (known, previous) = {
            let mut state = self.state.lock();
            if state.checked.elapsed() < CHECK_INTERVAL {
                return Arc::clone(&state.configuration);
            }
            state.checked = Instant::now();
            (state.content.clone(), Arc::clone(&state.configuration))
        };
        let file = path.clone();
        let load = move || -> Result<_, ConfigurationError> {
            let content = read(&file, Some((&known.text, &previous.file)))?;
            let is_new = content != known;
            let configuration = is_new.then(|| build(&file, &content)).transpose()?;
            Ok(configuration.map(|configuration| (content, configuration)))
        };
        let loaded = Offload::Threads.run(load).await;
        let mut state = self.state.lock();
        match loaded {
            Ok(Some((content, configuration))) => {
                info!(file = %path.display(), "web configuration reloaded");
                // The file applies nevertheless, since it may remove other users.
                if let Err(error) = check_passwords(path, &configuration.file) {
                    warn!(%error, "a user cannot log in");
                }
                (state.content, state.configuration) = (content, configuration);
                state.last_error.clear();
            }
            Ok(None) => state.last_error.clear(),
            Err(error) => {
                let error = Chain(&error).to_string();
                if error != state.last_error {
                    warn!(%error, "invalid web configuration, keeping the previous one");
                    state.last_error = error;
                }
            }
        }
        Arc::clone(&state.configuration)
    }
}

/// Checks the web configuration file at `path` by loading it as a server does.
///
/// # Errors
/// The error with which a server would not start.
pub fn check_configuration(path: &Path) -> Result<(), ConfigurationError> {
    Configurations::load(Some(path.to_owned())).map(drop)
}

fn parse(path: &Path, text: &str) -> Result<WebConfig, ConfigurationError> {
    let directory = path.parent().unwrap_or(Path::new(""));
    WebConfig::parse(text, directory).map_err(|source| ConfigurationError::Parse {
        path: path.to_owned(),
        source,
    })
}

/// Reads the files. The `known` text is not parsed again, which takes long with many users.
fn read(path: &Path, known: Option<(&str, &WebConfig)>) -> Result<Content, ConfigurationError> {
    let text = config::read_text(path).map_err(|source| ConfigurationError::Read {
        path: path.to_owned(),
        source,
    })?;
    let pem = |field: &'static str, pem: Option<&Pem>| match pem {
        Some(Pem::File(file)) => fs::read(file).map_err(|source| ConfigurationError::ReadPem {
            field,
            path: file.clone(),
            source,
        }),
        Some(Pem::Inline(secret)) => Ok(secret.reveal().as_bytes().to_vec()),
        None => Ok(Vec::new()),
    };
    let tls = match known {
        Some((same, file)) if same == text => file.tls.clone(),
        _ => parse(path, &text)?.tls,
    };
    let pems = match &tls {
        Some(tls) => Pems {
            certificate: pem("cert_file", Some(&tls.cert))?,
            key: pem("key_file", Some(&tls.key))?,
            client_authority: pem("client_ca_file", tls.client_ca.as_ref())?,
        },
        None => Pems::default(),
    };
    Ok(Content { text, pems })
}

fn check_passwords(path: &Path, file: &WebConfig) -> Result<(), ConfigurationError> {
    let mut users = file.users.iter();
    let invalid = users.find(|(_, hash)| hash.reveal().parse::<bcrypt::HashParts>().is_err());
    invalid.map_or(Ok(()), |(user, _)| {
        let (path, user) = (path.to_owned(), user.clone());
        Err(ConfigurationError::Password { path, user })
    })
}

fn build(path: &Path, content: &Content) -> Result<Arc<Configuration>, ConfigurationError> {
    let file = parse(path, &content.text)?;
    let tls = file.tls.as_ref();
    let tls = tls.map(|tls| tls::server_config(tls, &content.pems, file.http2));
    let tls = tls
        .transpose()
        .map_err(|source: TlsError| ConfigurationError::Tls {
            path: path.to_owned(),
            source: source.into(),
        })?;
    Ok(Configuration::new(file, tls, &content.pems))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_file_with_which_nobody_could_connect_is_refused() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("web.yml");
        let check = |text: &str| {
            fs::write(&path, text).unwrap();
            check_configuration(&path).map_err(|error| Chain(&error).to_string())
        };
        let hash = bcrypt::hash("a", 4).unwrap();
        assert_eq!(check(&format!("basic_auth_users: {{a: {hash}}}")), Ok(()));
        let doubled = format!("basic_auth_users: {{a: {}}}", hash.replace('$', "$$"));
        for (text, cause) in [
            (
                "basic_auth_users: {a: plain}",
                "user \"a\" is not a bcrypt hash",
            ),
            (&doubled, "not a bcrypt hash"),
            (
                "tls_server_config: {cert_file: none, key_file: web.yml}",
                "failed to read cert_file (",
            ),
            (
                "tls_server_config: {cert_file: web.yml, key_file: web.yml}",
                "parse the private key",
            ),
        ] {
            let error = check(text).unwrap_err();
            assert!(error.contains(cause), "{error}");
        }
    }
}
