//! `pleiades debug`: collects what a report of a bug needs in an archive.
use std::time::Duration;

use anyhow::{Context as _, ensure};
use flate2::{Compression, write::GzEncoder};
use runtime::{Clock as _, SystemClock};

use crate::{client::ClientArgs, print};

const ARCHIVE: &str = "debug.tar.gz";
const TIMEOUT: Duration = Duration::from_secs(90);

/// Arguments of `debug`.
#[derive(Debug, clap::Args)]
pub(crate) struct Debug {
    /// What is collected.
    what: Section,
    /// The URL of a member or of Prometheus. Give it by position or as --url.
    server: String,
    #[command(flatten)]
    client: ClientArgs,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
enum Section {
    /// The page of /metrics.
    Metrics,
    /// The profiles of Go, which only Prometheus has.
    Pprof,
    /// Both, and the pages below /api/v1/status.
    All,
}

/// Returns the part, the path and the file name of each page.
fn pages() -> impl Iterator<Item = (Section, String, String)> {
    let status = [
        "buildinfo",
        "cluster",
        "config",
        "flags",
        "remote_write",
        "runtimeinfo",
        "tsdb",
    ]
    .map(|name| {
        (
            Section::All,
            format!("/api/v1/status/{name}"),
            format!("{name}.json"),
        )
    });
    let profiles = [
        "profile",
        "block",
        "goroutine",
        "heap",
        "mutex",
        "threadcreate",
    ]
    .map(|name| {
        (
            Section::Pprof,
            format!("/debug/pprof/{name}"),
            format!("{}.pb", name.replace("profile", "cpu")),
        )
    });
    [(
        Section::Metrics,
        "/metrics".to_owned(),
        "metrics.txt".to_owned(),
    )]
    .into_iter()
    .chain(status)
    .chain(profiles)
}

pub(crate) async fn run(args: Debug) -> anyhow::Result<()> {
    let (mut archive, mut n_files) = (
        tar::Builder::new(GzEncoder::new(Vec::new(), Compression::default())),
        0,
    );
    for (_, path, name) in pages().filter(|(part, ..)| [*part, Section::All].contains(&args.what)) {
        let (client, request) = args.client.open(&args.server, &path, TIMEOUT)?;
        let response = client.call(&request, None).await?;
        if !response.status.is_success() {
            print(&format!("skipped {path}: {}", response.status));
            continue;
        }
        let mut header = tar::Header::new_gnu();
        header.set_size(response.body.len() as u64);
        header.set_mode(0o600);
        header.set_mtime(SystemClock.now().as_seconds() as u64);
        archive.append_data(&mut header, name, &response.body[..])?;
        n_files += 1;
    }
    ensure!(n_files > 0, "the server has returned none of these pages");
    std::fs::write(ARCHIVE, archive.into_inner()?.finish()?)
        .with_context(|| format!("cannot write {ARCHIVE}"))?;
    print(&format!("{ARCHIVE} has {n_files} files"));
    Ok(())
}
