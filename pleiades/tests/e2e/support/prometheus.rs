//! Debian's Prometheus as a peer.
use std::{fs, path::Path, process::Stdio};

use tokio::process::{Child, Command};

/// Starts a Prometheus with `config` that listens on `address`.
pub(crate) fn prometheus(dir: &Path, config: &str, address: &str) -> Child {
    fs::create_dir_all(dir).unwrap();
    let path = dir.join("prometheus.yml");
    fs::write(&path, config).unwrap();
    Command::new("prometheus")
        .arg(format!("--config.file={}", path.display()))
        .arg(format!(
            "--storage.tsdb.path={}",
            dir.join("data").display()
        ))
        .arg(format!("--web.listen-address={address}"))
        .args([
            "--enable-feature=native-histograms",
            "--web.enable-admin-api",
            "--web.enable-remote-write-receiver",
        ])
        .stdin(Stdio::null())
        .stdout(Stdio::null())
        .stderr(Stdio::null())
        .kill_on_drop(true)
        .spawn()
        .unwrap()
}
