//! `pleiades archive`: what the archive of a running installation has, and whether the objects of a bucket are intact.
use std::time::Duration;

use anyhow::{Context as _, bail, ensure};
use archive::{Access, Bucket, Catalog, Error, Pack};
use clap::Subcommand;
use futures::{StreamExt as _, stream};
use indicatif::{HumanBytes, HumanCount};
use model::{Millis, format_duration};
use querier::answers::{Archive, ArchiveContents};
use serde::Deserialize as _;

use crate::{api::Api, client::ClientArgs, print, progress::Progress};

/// For how long a failed request is repeated.
const PATIENCE: Duration = Duration::from_secs(60);
/// The number of packs that are read at once.
const CONCURRENCY: usize = 4;

#[derive(Debug, Subcommand)]
pub(crate) enum Command {
    /// Show the time, size and holes of the archive, what retention will remove, and the errors of ingesters. Fails if there are errors or absent packs.
    Status {
        /// A querier, or `pleiades all`.
        #[arg(long, default_value = "http://localhost:9090")]
        url: String,
        #[command(flatten)]
        client: ClientArgs,
    },
    /// Download every pack, and compare it with its checksum. Needs no running Pleiades, and writes nothing.
    Verify {
        /// The value of --archive.url. Credentials come from the environment.
        #[arg(env = "PLEIADES_ARCHIVE_URL")]
        url: String,
    },
}

pub(crate) async fn run(command: Command) -> anyhow::Result<()> {
    match command {
        Command::Status { url, client } => status(&Api::new(&client, &url)?).await,
        Command::Verify { url } => verify(&url).await,
    }
}

async fn status(api: &Api) -> anyhow::Result<()> {
    let archive = Archive::deserialize(api.get("status/archive").await?)?;
    ensure!(
        !archive.url.is_empty(),
        "there is no archive: start the ingesters with --archive.url"
    );
    let mode = if archive.read_only {
        " (read-only)"
    } else {
        ""
    };
    let mut lines = vec![format!("archive   {}{mode}", archive.url)];
    lines.extend(
        archive
            .contents
            .as_ref()
            .map_or_else(|| vec!["packs     none yet".to_owned()], describe),
    );
    lines.extend((archive.pending_days > 0).then(|| {
        format!(
            "pending   {} days on the disks wait for their packs",
            archive.pending_days
        )
    }));
    lines.extend(
        archive
            .errors
            .iter()
            .map(|one| format!("error     {}: {}", one.ingester, one.error)),
    );
    print(&lines.join("\n"));
    let has_absent = archive
        .contents
        .is_some_and(|contents| !contents.absent_packs.is_empty());
    ensure!(
        archive.errors.is_empty() && !has_absent,
        "the archive needs attention"
    );
    Ok(())
}

fn describe(contents: &ArchiveContents) -> Vec<String> {
    let ArchiveContents { from, until, .. } = contents;
    let lag = format_duration(Millis::from_seconds(
        contents.lag_seconds.0 as i64 / 60 * 60,
    ));
    let mut lines = vec![
        format!("time      {from} to {until}, {lag} ago"),
        format!(
            "packs     {} with {} samples in {}",
            HumanCount(contents.packs),
            HumanCount(contents.samples),
            HumanBytes(contents.bytes)
        ),
    ];
    for hole in &contents.holes {
        lines.push(format!(
            "hole      {} to {}: {:.1}% of the shards",
            hole.from,
            hole.until,
            hole.share.0 * 100.0
        ));
    }
    lines.extend(
        contents
            .absent_packs
            .iter()
            .map(|name| format!("absent    {name}")),
    );
    for removal in &contents.removals {
        let series = Some(&removal.selector[..]).filter(|selector| !selector.is_empty());
        lines.push(format!(
            "removal   {} (keep {}) from {} to {}, out of {}, not before {}",
            series.unwrap_or("all series without a rule"),
            removal.keep,
            removal.from,
            removal.until,
            HumanBytes(removal.bytes),
            removal.not_before
        ));
    }
    lines
}

async fn verify(url: &str) -> anyhow::Result<()> {
    let bucket = &Bucket::open(url, Access::Read, PATIENCE).await?;
    let catalog = Catalog::list(bucket, &Catalog::default()).await?;
    ensure!(
        catalog.start().is_some(),
        "{url} has no archive: name the value of --archive.url"
    );
    let (packs, progress) = (Vec::from_iter(catalog.all_current()), Progress::default());
    let n_bytes = packs.iter().map(|pack| pack.receipt.bytes).sum();
    progress.begin(n_bytes);
    let check = async |pack: &Pack| {
        let checked = match pack.receipt.bytes {
            0 => Err(Error::Damaged {
                name: pack.name.receipt(),
                why: "it is no receipt".to_owned(),
            }),
            _ => archive::verify(bucket, pack.name, &pack.receipt).await,
        };
        progress.advance(pack.receipt.bytes);
        checked
    };
    let (mut results, mut n_damaged) = (
        stream::iter(&packs)
            .map(|pack| check(pack))
            .buffered(CONCURRENCY),
        0,
    );
    while let Some(result) = results.next().await {
        match result {
            Ok(()) => {}
            Err(error @ (Error::NotFound(_) | Error::Damaged { .. })) => {
                progress.note(&error.to_string());
                n_damaged += 1;
            }
            Err(error) => return Err(error).context("not all packs were checked"),
        }
    }
    progress.finish();
    // All time counts, since no disks are known.
    let summary = catalog.summary(model::Timestamp::MIN, model::Timestamp::MAX);
    for (time, shards) in summary.holes.pieces() {
        let (from, until) = (crate::time::date(time.start), crate::time::date(time.end));
        print(&format!(
            "The archive lacks {} shards from {from} to {until}.",
            shards.len()
        ));
    }
    if n_damaged > 0 {
        bail!(
            "{n_damaged} of {} packs cannot be read. Put intact copies in their places, or delete them from packs/: days that are still on the disks are then packed again",
            packs.len()
        );
    }
    print(&format!(
        "All {} packs are intact: {} samples in {}.",
        packs.len(),
        HumanCount(summary.n_samples),
        HumanBytes(n_bytes)
    ));
    Ok(())
}
