//! The certificates of a cluster: an authority, and a certificate for each role. `pleiades certificates` creates and renews
//! them in a directory or in Kubernetes, `pleiades local` in its data directory.
use std::{
    collections::BTreeMap,
    fs,
    io::{self, Write as _},
    os::unix::fs::{DirBuilderExt as _, OpenOptionsExt as _},
    path::{Path, PathBuf},
    time::{Duration, SystemTime},
};

use anyhow::Context as _;
use clap::Args;
use discoverer::TlsSecrets;
use pki::Identity;
use proto::v1::Role;
use runtime::{CLUSTER_NAME, ClusterTlsArgs};
use tokio_util::sync::CancellationToken;

use crate::run::shutdown;

/// A certificate that expires within this time is renewed.
const RENEWAL: Duration = Duration::from_secs(120 * 24 * 3600);
/// The time between two checks with `--watch`.
const CHECK_INTERVAL: Duration = Duration::from_secs(24 * 3600);
/// The owner of the certificate of the authority.
const AUTHORITY: &str = "ca";

/// The names of files and of keys in Secrets, as cert-manager uses them.
const CERTIFICATE_FILE: &str = "tls.crt";
const KEY_FILE: &str = "tls.key";
const AUTHORITY_FILE: &str = "ca.crt";

/// PEM files by name.
type PemFiles = BTreeMap<String, String>;

/// Create the certificates with which the members of a cluster authenticate each other, and renew those that expire soon.
#[derive(Debug, Args)]
pub(crate) struct Certificates {
    /// Write them to this directory, which has a subdirectory for the authority and for each role.
    #[arg(long, required_unless_present = "kubernetes")]
    directory: Option<PathBuf>,
    /// Write them to Secrets in the namespace of this pod: pleiades-ca-tls, and one for each role, such as
    /// pleiades-ingester-tls.
    #[arg(long, conflicts_with = "directory")]
    kubernetes: bool,
    /// What the names of these Secrets begin with.
    #[arg(long, default_value = "pleiades", conflicts_with = "directory")]
    secret_prefix: String,
    /// Check the certificates every day until SIGTERM, instead of once.
    #[arg(long)]
    watch: bool,
}

/// Runs `pleiades certificates`.
pub(crate) async fn run(args: Certificates) -> anyhow::Result<()> {
    if !args.watch {
        return renew(&args).await;
    }
    let watch = async {
        loop {
            renew(&args).await?;
            tokio::time::sleep(CHECK_INTERVAL).await;
        }
    };
    tokio::select! {
        () = shutdown::on_signal(CancellationToken::new()) => Ok(()),
        failed = watch => failed,
    }
}

async fn renew(args: &Certificates) -> anyhow::Result<()> {
    let written = match &args.directory {
        Some(directory) => renew_in(directory)?,
        None => renew_secrets(&args.secret_prefix).await?,
    };
    match written.as_slice() {
        [] => crate::print("all certificates are valid"),
        owners => crate::print(&format!("certificates written: {}", owners.join(", "))),
    }
    Ok(())
}

/// Returns the owners of certificates: the authority, then the roles with the names in their certificates.
fn owners() -> impl Iterator<Item = (&'static str, Vec<&'static str>)> {
    let roles = [
        ("discoverer", Role::Discoverer),
        ("ingester", Role::Ingester),
        ("querier", Role::Querier),
        ("ruler", Role::Ruler),
    ];
    let role_names = |role| [Some(CLUSTER_NAME), cluster::role_name(role)];
    let roles =
        roles.map(|(owner, role)| (owner, role_names(role).into_iter().flatten().collect()));
    [(AUTHORITY, Vec::new())].into_iter().chain(roles)
}

/// Returns the files to write, given the `existing` ones by owner.
fn renewed(
    existing: &BTreeMap<&str, PemFiles>,
    now: SystemTime,
) -> Result<BTreeMap<&'static str, PemFiles>, pki::Error> {
    let file = |owner: &str, name: &str| existing.get(owner)?.get(name).cloned();
    let files = |identity: &Identity| {
        PemFiles::from([
            (CERTIFICATE_FILE.to_owned(), identity.certificate.clone()),
            (KEY_FILE.to_owned(), identity.key.clone()),
        ])
    };
    let mut written = BTreeMap::new();
    let authority = match (file(AUTHORITY, CERTIFICATE_FILE), file(AUTHORITY, KEY_FILE)) {
        (Some(certificate), Some(key)) => Identity { certificate, key },
        _ => {
            let authority = Identity::authority()?;
            written.insert(AUTHORITY, files(&authority));
            authority
        }
    };
    for (owner, names) in owners().filter(|(owner, _)| *owner != AUTHORITY) {
        let certificate = file(owner, CERTIFICATE_FILE).unwrap_or_default();
        if ![now, now + RENEWAL]
            .into_iter()
            .all(|at| authority.accepts(&certificate, &names, at))
        {
            let mut files = files(&authority.issue(&names, now)?);
            files.insert(AUTHORITY_FILE.to_owned(), authority.certificate.clone());
            written.insert(owner, files);
        }
    }
    Ok(written)
}

/// Creates and renews the certificates in `directory`, which only this user can read. Returns the owners of new ones.
pub(crate) fn renew_in(directory: &Path) -> anyhow::Result<Vec<&'static str>> {
    let mut existing = BTreeMap::new();
    for (owner, _) in owners() {
        existing.insert(owner, read_files(&directory.join(owner))?);
    }
    let written = renewed(&existing, SystemTime::now()).context("create certificates")?;
    for (owner, files) in &written {
        let directory = directory.join(owner);
        replace_files(&directory, files)
            .with_context(|| format!("write certificates to {}", directory.display()))?;
    }
    Ok(written.into_keys().collect())
}

/// Renews the certificates in `directory` for ever. The clock decides when, since timers stand still while a laptop sleeps.
pub(crate) async fn keep_renewed(directory: PathBuf) {
    let mut checked_at = SystemTime::now();
    loop {
        tokio::time::sleep(Duration::from_secs(1)).await;
        if checked_at
            .elapsed()
            .is_ok_and(|elapsed| elapsed < CHECK_INTERVAL)
        {
            continue;
        }
        checked_at = SystemTime::now();
        match renew_in(&directory) {
            Ok(owners) if owners.is_empty() => {}
            Ok(owners) => tracing::info!(owners = owners.join(", "), "certificates renewed"),
            Err(error) => {
                tracing::warn!(error = format!("{error:#}"), "renewing certificates failed")
            }
        }
    }
}

/// Returns the flags of a process with the certificate of `role` in `directory`.
pub(crate) fn flags(directory: &Path, role: &str) -> ClusterTlsArgs {
    let file = |name| Some(directory.join(role).join(name));
    ClusterTlsArgs {
        tls_cert_file: file(CERTIFICATE_FILE),
        tls_key_file: file(KEY_FILE),
        tls_ca_file: file(AUTHORITY_FILE),
        insecure: false,
    }
}

/// Returns the files in `directory`; none if it does not exist.
fn read_files(directory: &Path) -> anyhow::Result<PemFiles> {
    let mut files = PemFiles::new();
    for name in [CERTIFICATE_FILE, KEY_FILE, AUTHORITY_FILE] {
        let path = directory.join(name);
        match fs::read_to_string(&path) {
            Ok(text) => drop(files.insert(name.to_owned(), text)),
            Err(error) if error.kind() == io::ErrorKind::NotFound => {}
            Err(error) => return Err(error).with_context(|| format!("read {}", path.display())),
        }
    }
    Ok(files)
}

/// Replaces `directory` as a whole, so that a certificate is never beside the key of another one.
fn replace_files(directory: &Path, files: &PemFiles) -> io::Result<()> {
    let new = directory.with_extension("new");
    let remove = |old: &Path| {
        if old.exists() {
            fs::remove_dir_all(old)
        } else {
            Ok(())
        }
    };
    remove(&new)?;
    fs::DirBuilder::new()
        .recursive(true)
        .mode(0o700)
        .create(&new)?;
    for (name, text) in files {
        let mut options = fs::OpenOptions::new();
        options.write(true).create_new(true).mode(0o600);
        options.open(new.join(name))?.write_all(text.as_bytes())?;
    }
    remove(directory)?;
    fs::rename(&new, directory)
}

/// Creates and renews the certificates in Secrets. Returns the owners of new ones.
async fn renew_secrets(prefix: &str) -> anyhow::Result<Vec<&'static str>> {
    let secrets = TlsSecrets::connect().await?;
    let name = |owner: &str| format!("{prefix}-{owner}-tls");
    let mut existing = BTreeMap::new();
    for (owner, _) in owners() {
        existing.insert(owner, secrets.read(&name(owner)).await?);
    }
    let written = renewed(&existing, SystemTime::now()).context("create certificates")?;
    for (owner, files) in &written {
        secrets.write(&name(owner), files).await?;
    }
    Ok(written.into_keys().collect())
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::PermissionsExt as _;

    use super::*;

    #[test]
    fn certificates_are_renewed_before_they_expire() {
        let now = SystemTime::now();
        let first = renewed(&BTreeMap::new(), now).unwrap();
        assert!(
            first
                .keys()
                .eq(["ca", "discoverer", "ingester", "querier", "ruler"].iter())
        );
        assert_eq!(renewed(&first, now).unwrap(), BTreeMap::new());
        let later = renewed(
            &first,
            now + pki::VALIDITY - RENEWAL + Duration::from_secs(1),
        );
        let later = later.unwrap();
        assert!(
            later
                .keys()
                .eq(["discoverer", "ingester", "querier", "ruler"].iter())
        );
        assert_eq!(
            later["ruler"][AUTHORITY_FILE],
            first["ca"][CERTIFICATE_FILE]
        );
        // All certificates depend on the authority.
        let mut without_authority = first;
        without_authority.remove("ca");
        assert_eq!(renewed(&without_authority, now).unwrap().len(), 5);
    }

    #[test]
    fn only_the_owner_can_read_the_files() {
        let dir = tempfile::tempdir().unwrap();
        let tls = dir.path().join("tls");
        assert_eq!(renew_in(&tls).unwrap().len(), 5);
        assert_eq!(renew_in(&tls).unwrap().len(), 0);
        let mode = |path: &str| fs::metadata(tls.join(path)).unwrap().permissions().mode() & 0o777;
        assert_eq!(mode("ca"), 0o700);
        assert_eq!(mode("ca/tls.key"), 0o600);
        assert_eq!(mode("ingester/tls.key"), 0o600);
        assert!(flags(&tls, "ingester").components(["10.0.0.1:1"]).is_ok());
    }
}
