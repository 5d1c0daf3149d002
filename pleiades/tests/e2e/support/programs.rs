//! Runs the binary under test, and Debian's Prometheus as a peer.
use std::{
    fs,
    net::SocketAddr,
    path::{Path, PathBuf},
    process::Output,
};

use harness::{Api, Cluster, Process, ServerCommand, TIMEOUT, command, free_address};
use tokio::process::Command;

/// Returns the binary under test.
pub(crate) fn binary() -> PathBuf {
    testdata::binary("pleiades")
}

/// Runs `pleiades` with `args` until it exits.
pub(crate) async fn pleiades(args: &[&str]) -> Output {
    output(command(binary()), args).await
}

/// Runs `pleiades` like [`pleiades`], but without root's privilege to ignore file permissions.
pub(crate) async fn without_privileges(args: &[&str]) -> Output {
    if !rustix::process::geteuid().is_root() {
        return pleiades(args).await;
    }
    let mut command = command("setpriv");
    command.args(["--bounding-set=-all", "--inh-caps=-all", "--"]);
    command.arg(binary());
    output(command, args).await
}

/// Runs `command` with `args` until it exits.
pub(crate) async fn output(mut command: Command, args: &[&str]) -> Output {
    let run = command.args(args).output();
    let limit = 5 * TIMEOUT;
    let output = tokio::time::timeout(limit, run).await;
    output
        .unwrap_or_else(|_| panic!("pleiades {args:?} did not end within {limit:?}"))
        .expect("run pleiades")
}

/// Runs the binary. Returns its exit code, and all that it has printed.
pub(crate) async fn printed(args: &[&str]) -> (i32, String) {
    let output = pleiades(args).await;
    (
        output.status.code().unwrap(),
        String::from_utf8([output.stderr, output.stdout].concat()).unwrap(),
    )
}

#[track_caller]
pub(crate) fn assert_prints((code, output): (i32, String), wanted: i32, part: &str) {
    assert!(code == wanted && output.contains(part), "{code}: {output}");
}

/// Starts `pleiades all` with the configuration file `config` and its data in `data`. Returns when it is ready.
pub(crate) async fn start_all(config: &Path, data: &Path, flags: &[&str]) -> (Process, Api) {
    let server = ServerCommand::pleiades(command(binary()), config, data);
    server.flags(flags).start().await.unwrap()
}

/// Starts a cluster in `dir`, which contains a `prometheus.yml`. Returns when it is ready.
pub(crate) async fn start_cluster(dir: &Path, flags: &[&str]) -> Cluster {
    Cluster::start(command(binary()), dir, flags).await.unwrap()
}

/// Starts Prometheus in `dir` with the configuration `text`. Returns when it is ready.
pub(crate) async fn prometheus(dir: &Path, text: &str) -> (Process, Api) {
    prometheus_on(free_address(), dir, text).await
}

/// Like [`prometheus`], on an address that others already know.
pub(crate) async fn prometheus_on(address: SocketAddr, dir: &Path, text: &str) -> (Process, Api) {
    let config = dir.join("prometheus.yml");
    fs::create_dir_all(dir).unwrap();
    fs::write(&config, text).unwrap();
    let server = ServerCommand::prometheus(command("prometheus"), &config, &dir.join("data"));
    let server = server.listen_on(address).flags([
        "--enable-feature=native-histograms",
        "--web.enable-admin-api",
        "--web.enable-remote-write-receiver",
    ]);
    server.start().await.unwrap()
}
