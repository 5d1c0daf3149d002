//! TLS settings of clients.
use std::path::Path;

use crate::{
    Error, Secret,
    decode::{Decode, Fields},
    path::join,
    yaml::Node,
};

/// The TLS settings of a client.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct TlsConfig {
    /// The CA certificates to trust; `None` for those of the system.
    pub ca: Option<Pem>,
    /// The client certificate.
    pub cert: Option<Pem>,
    /// The private key of the client certificate.
    pub key: Option<Pem>,
    /// The expected name in the server's certificate; empty for the host of the URL.
    pub server_name: String,
    /// Whether the server's certificate is not verified.
    pub insecure_skip_verify: bool,
    /// The minimum TLS version.
    pub min_version: Option<TlsVersion>,
    /// The maximum TLS version.
    pub max_version: Option<TlsVersion>,
}

/// Certificates or a private key as PEM.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Pem {
    /// PEM in the configuration.
    Inline(Secret),
    /// The path of a PEM file.
    File(String),
}

impl Pem {
    /// Returns the path if the PEM is in a file.
    pub fn file(&self) -> Option<&str> {
        match self {
            Self::File(path) => Some(path),
            Self::Inline(_) => None,
        }
    }
}

/// A TLS version.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum TlsVersion {
    /// `TLS10`
    Tls10,
    /// `TLS11`
    Tls11,
    /// `TLS12`
    Tls12,
    /// `TLS13`
    Tls13,
}

impl Decode for TlsVersion {
    fn decode(node: &Node) -> Result<Self, Error> {
        match String::decode(node)?.as_str() {
            "TLS10" => Ok(Self::Tls10),
            "TLS11" => Ok(Self::Tls11),
            "TLS12" => Ok(Self::Tls12),
            "TLS13" => Ok(Self::Tls13),
            other => Err(node.invalid(format!("unknown TLS version: {other}"))),
        }
    }
}

/// The two fields that can hold a certificate or a key: one for the text, and one for its file.
pub(crate) struct PemFields {
    inline: Secret,
    pub(crate) file: String,
}

impl PemFields {
    pub(crate) fn take(fields: &mut Fields<'_>, name: &str) -> Result<Self, Error> {
        Ok(Self {
            inline: fields.or_default(name)?,
            file: fields.or_default(&format!("{name}_file"))?,
        })
    }

    /// Returns the file if it is set, or else the text.
    pub(crate) fn pem(&self) -> Option<Pem> {
        match (self.inline.is_empty(), self.file.is_empty()) {
            (_, false) => Some(Pem::File(self.file.clone())),
            (false, true) => Some(Pem::Inline(self.inline.clone())),
            (true, true) => None,
        }
    }
}

impl Decode for TlsConfig {
    fn decode(node: &Node) -> Result<Self, Error> {
        let mut fields = Fields::new(node, "config.plain")?;
        let mut pem = |name| PemFields::take(&mut fields, name);
        let (ca, cert, key) = (pem("ca")?, pem("cert")?, pem("key")?);
        let both = |pem: &PemFields| !pem.inline.is_empty() && !pem.file.is_empty();
        let pairs = [
            (both(&ca), "ca, ca_file & ca_ref"),
            (both(&cert), "cert, cert_file & cert_ref"),
            (both(&key), "key and key_file"),
        ];
        let tls = Self {
            ca: ca.pem(),
            cert: cert.pem(),
            key: key.pem(),
            server_name: fields.or_default("server_name")?,
            insecure_skip_verify: fields.or_default("insecure_skip_verify")?,
            min_version: fields.get("min_version")?,
            max_version: fields.get("max_version")?,
        };
        fields.finish()?;
        if let Some((_, names)) = pairs.into_iter().find(|(both, _)| *both) {
            let message = format!("at most one of {names} must be configured");
            return Err(fields.invalid(message));
        }
        match (&tls.cert, &tls.key) {
            (Some(_), None) => Err(fields.invalid(
                "exactly one of key or key_file must be configured when a client certificate is configured",
            )),
            (None, Some(_)) => Err(fields.invalid(
                "exactly one of cert or cert_file must be configured when a client key is configured",
            )),
            _ => Ok(tls),
        }
    }
}

impl TlsConfig {
    pub(crate) fn resolve_paths(&mut self, directory: &Path) {
        for pem in [&mut self.ca, &mut self.cert, &mut self.key] {
            if let Some(Pem::File(path)) = pem {
                join(directory, path);
            }
        }
    }
}
