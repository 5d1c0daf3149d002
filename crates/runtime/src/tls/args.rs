//! The flags for TLS between members.
use std::{net::IpAddr, path::PathBuf, sync::Arc};

use clap::Args;

use super::{CertificateError, CertificateFiles, MutualTls};
use crate::{Components, Tcp, backoff::Backoff};

/// The flags for TLS between members. Without certificates, gRPC works only over loopback.
#[derive(Clone, Debug, Default, Args)]
pub struct ClusterTlsArgs {
    /// Certificate that this process presents in gRPC connections of the cluster (PEM). It is reloaded when it changes.
    #[arg(
        long = "cluster.tls-cert-file",
        env = "PLEIADES_CLUSTER_TLS_CERT_FILE",
        requires_all = ["tls_key_file", "tls_ca_file"]
    )]
    pub tls_cert_file: Option<PathBuf>,
    /// Private key of the certificate.
    #[arg(
        long = "cluster.tls-key-file",
        env = "PLEIADES_CLUSTER_TLS_KEY_FILE",
        requires = "tls_cert_file"
    )]
    pub tls_key_file: Option<PathBuf>,
    /// Certificate authority that signs the certificates of all members.
    #[arg(
        long = "cluster.tls-ca-file",
        env = "PLEIADES_CLUSTER_TLS_CA_FILE",
        requires = "tls_cert_file"
    )]
    pub tls_ca_file: Option<PathBuf>,
    /// Allow gRPC without TLS beyond loopback. Everyone who reaches the gRPC port can then read and change all data.
    #[arg(
        long = "cluster.insecure",
        env = "PLEIADES_CLUSTER_INSECURE",
        conflicts_with = "tls_cert_file"
    )]
    pub insecure: bool,
}

/// Why the gRPC connections of the cluster cannot be set up.
#[derive(Debug, thiserror::Error)]
pub enum TlsArgsError {
    /// There are no certificates for an address that is not on loopback.
    #[error(
        "gRPC address {0} needs TLS: set --cluster.tls-cert-file, --cluster.tls-key-file and --cluster.tls-ca-file, or \
         --cluster.insecure to go without"
    )]
    Exposed(String),
    /// The certificates cannot be used.
    #[error("set up TLS")]
    Certificates(#[from] CertificateError),
}

impl ClusterTlsArgs {
    /// Returns the flags as a command line, for a child process.
    pub fn command_line(&self) -> Vec<String> {
        let files = [
            ("cert", &self.tls_cert_file),
            ("key", &self.tls_key_file),
            ("ca", &self.tls_ca_file),
        ];
        let flag = |(name, path): (&str, &Option<PathBuf>)| {
            let path = path.as_ref()?.display();
            Some(format!("--cluster.tls-{name}-file={path}"))
        };
        let insecure = self.insecure.then(|| "--cluster.insecure".to_owned());
        files.into_iter().filter_map(flag).chain(insecure).collect()
    }

    /// Returns the components of this process. `addresses` are the gRPC addresses that it listens on, advertises, and
    /// connects to.
    ///
    /// # Errors
    /// [`TlsArgsError`]
    pub fn components<'a>(
        &self,
        addresses: impl IntoIterator<Item = &'a str>,
    ) -> Result<Components, TlsArgsError> {
        let (components, tcp) = (Components::system(), Arc::new(Backoff::new(Arc::new(Tcp))));
        if let (Some(certificate), Some(key), Some(authority)) =
            (&self.tls_cert_file, &self.tls_key_file, &self.tls_ca_file)
        {
            let files = CertificateFiles {
                certificate: certificate.clone(),
                key: key.clone(),
                authority: authority.clone(),
            };
            let network = MutualTls::new(tcp, files)?;
            return Ok(components.with_cluster_network(Arc::new(network)));
        }
        let exposed = addresses.into_iter().find(|address| !is_loopback(address));
        match exposed {
            Some(address) if !self.insecure => Err(TlsArgsError::Exposed(address.to_owned())),
            _ => Ok(components.with_cluster_network(tcp)),
        }
    }
}

/// Returns whether `address` (`host:port`) is `localhost` or a loopback address. Other names are not resolved.
fn is_loopback(address: &str) -> bool {
    let host = address.rsplit_once(':').map_or(address, |(host, _)| host);
    let ip: Result<IpAddr, _> = host.trim_matches(['[', ']']).parse();
    host == "localhost" || ip.is_ok_and(|ip| ip.is_loopback())
}

#[cfg(test)]
mod tests {
    use clap::{CommandFactory as _, Parser};

    use super::*;

    #[derive(Debug, Parser)]
    struct Cli {
        #[command(flatten)]
        tls: ClusterTlsArgs,
    }

    fn parse(flags: &[&str]) -> Result<ClusterTlsArgs, clap::Error> {
        let cli = Cli::try_parse_from(["x"].iter().chain(flags));
        cli.map(|cli| cli.tls)
    }

    #[test]
    fn only_loopback_works_without_certificates() {
        Cli::command().debug_assert();
        let (none, insecure) = (parse(&[]).unwrap(), parse(&["--cluster.insecure"]).unwrap());
        for address in ["127.0.0.1:1", "127.8.0.1:1", "[::1]:1", "localhost:1"] {
            assert!(none.components([address]).is_ok(), "{address}");
        }
        for address in [":1", "0.0.0.0:1", "[::]:1", "10.0.0.1:1", "discoverer-0:1"] {
            let refused = none.components(["127.0.0.1:1", address]).err().unwrap();
            let refused = refused.to_string();
            assert!(
                refused.contains(address) && refused.contains("--cluster.tls-cert-file"),
                "{refused}"
            );
            assert!(insecure.components([address]).is_ok(), "{address}");
        }
    }

    #[test]
    fn the_three_files_are_set_together() {
        let [cert, key, ca] = ["cert", "key", "ca"].map(|of| format!("--cluster.tls-{of}-file=x"));
        assert!(parse(&[&cert, &key, &ca]).is_ok());
        for flags in [[&cert, &key], [&cert, &ca], [&key, &ca]] {
            assert!(parse(&flags.map(String::as_str)).is_err(), "{flags:?}");
        }
        assert!(parse(&[&cert, &key, &ca, "--cluster.insecure"]).is_err());
    }
}
