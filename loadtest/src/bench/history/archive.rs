//! Measures a long history in an archive: to pack, to store, and to query through a slow bucket.
//!
//! ```text
//! workload ─> pleiades all ─> queries ─> restarts with an archive ─> a directory
//!                                                                        │
//!                  the same queries ─> a reader with an empty disk ─> a slow S3 server
//! ```
mod thanos;

use std::{
    fs,
    num::NonZeroUsize,
    path::{Path, PathBuf},
    time::Duration,
};

use anyhow::ensure;
use harness::{ServerCommand, Wait};
use model::Millis;
use tokio::process::Command;

use self::thanos::Thanos;
use super::{
    panels::{Panel, panels},
    server::RETENTION_DAYS,
    trial::{Answer, Trial, ask},
    workload::{Workload, WorkloadArgs},
};
use crate::{
    bench::{
        receiver::{NO_TARGETS, Receiver},
        server::Server,
        system::{Installation, System},
    },
    bucket::SlowBucket,
    compare::{EQUAL, verdict},
    duration, now, print_line,
    processes::Processes,
    table::{Costs, Table, format_number},
    usage::disk_bytes,
};

const MEBIBYTE: f64 = 1_048_576.0;
/// The hours since the last pack are left out of all queries, since only the disk has them.
const UNPACKED: Millis = Millis::from_seconds(3 * 3600);

/// Arguments of `bench archive`.
#[derive(Clone, Debug, clap::Args)]
pub struct Args {
    #[command(flatten)]
    workload: WorkloadArgs,
    /// The time that the bucket adds to each request.
    #[arg(long, default_value = "30ms", value_parser = duration)]
    delay: Millis,
    /// The number of times that each query is timed on the disk and from the cache.
    #[arg(long, default_value = "3")]
    repeat: NonZeroUsize,
    /// How long the server must be idle until its work in the background counts as done.
    #[arg(long, default_value = "20s", value_parser = duration)]
    settle: Millis,
    /// The pleiades binary. The default is the one in the directory of this program.
    #[arg(long)]
    pleiades: Option<PathBuf>,
    /// Also measure this binary of Thanos.
    #[arg(long)]
    thanos: Option<PathBuf>,
    /// Keep the data and the bucket, and print where they are.
    #[arg(long)]
    keep: bool,
}

pub(in crate::bench) async fn run(args: Args) -> anyhow::Result<()> {
    let workload = Workload::new(&args.workload, now())?;
    let installed = Installation::find(System::Pleiades, args.pleiades.as_deref()).await?;
    let mut work = tempfile::tempdir()?;
    work.disable_cleanup(args.keep);
    let panels = panels(workload.span(), workload.interval, workload.end - UNPACKED);
    if args.keep {
        print_line(&format!("the data stays in {}", work.path().display()));
        for panel in &panels {
            print_line(&format!("{}: {}", panel.name, panel.query.path_and_query()));
        }
    }
    let trial = Trial {
        workload: &workload,
        panels: &panels,
        work: work.path(),
        settle: args.settle.to_std(),
        repeat: args.repeat,
    };
    let server = Server::Single(installed.clone());
    let local = trial.run(&server).await?;
    let folder = work.path().join("bucket");
    let mut packing = pack(&installed, &trial, &folder).await?;
    let thanos = args.thanos.map(|binary| Thanos {
        binary,
        folder: work.path().join("blocks"),
    });
    if let Some(thanos) = &thanos {
        packing.extend(thanos.fill(&installed, &trial).await?);
    }
    let mut table = Table::new(["", "pleiades"]);
    for (name, cost) in local.costs.iter().chain(&packing) {
        table.push([(*name).to_owned(), format_number(*cost)]);
    }
    print_line(&table.to_string());

    let bucket = SlowBucket::start(folder, args.delay.to_std()).await?;
    let mut table = Table::default();
    for (panel, local) in panels.iter().zip(&local.answers) {
        let costs = read(&installed, &trial, &bucket, panel, local).await?;
        let cells = costs.iter().map(|(name, n)| (*name, format_number(*n)));
        table.push_named([("query", panel.name.to_owned())].into_iter().chain(cells));
    }
    print_line(&table.to_string());

    let Some(thanos) = thanos else {
        return Ok(());
    };
    let bucket = SlowBucket::start(thanos.folder.clone(), args.delay.to_std()).await?;
    for (name, is_downsampled) in [
        ("Thanos, all samples", false),
        ("Thanos, downsampled", true),
    ] {
        let mut table = Table::default();
        for asked in panels.iter().zip(&local.answers) {
            let cells = thanos.read(work.path(), &bucket, asked, is_downsampled);
            table.push_named(
                [(name, asked.0.name.to_owned())]
                    .into_iter()
                    .chain(cells.await?),
            );
        }
        print_line(&table.to_string());
    }
    Ok(())
}

/// Restarts the server of `trial` with an archive in the new `folder`, and waits until that has all days.
async fn pack(pleiades: &Installation, trial: &Trial<'_>, folder: &Path) -> anyhow::Result<Costs> {
    fs::create_dir(folder)?;
    let retention = System::Pleiades.retention_flag(RETENTION_DAYS.into());
    let url = format!("--archive.url=file://{}", folder.display());
    let flags = [&retention, &url, "--archive.sync-interval=5s"];
    let server = Receiver::start_with(pleiades, trial.work, NO_TARGETS, &flags).await?;
    let is_packed = async || {
        let status = server.client.data("/api/v1/status/archive").await?;
        let lag = status["contents"]["lagSeconds"].as_f64();
        let is_recent = lag.is_some_and(|lag| lag < UNPACKED.as_seconds());
        ensure!(status["pendingDays"] == 0 && is_recent, "{status}");
        Ok(())
    };
    let wait = Wait::at_most(Duration::from_secs(3600)).every(Duration::from_secs(1));
    wait.until("all days are packed", is_packed).await?;
    server.wait_until_idle().await?;
    let n_samples = trial.workload.n_samples() as f64;
    let costs = vec![
        ("CPU s to pack", server.cpu_seconds()?),
        ("peak memory while packing, MiB", peak_mebibytes(&server)?),
        (
            "bytes / sample in the bucket",
            disk_bytes(folder)? as f64 / n_samples,
        ),
    ];
    server.stop().await?;
    Ok(costs)
}

/// Asks a new reader of `bucket` for `panel`, first with an empty cache. Fails unless it answers like the disk.
async fn read(
    pleiades: &Installation,
    trial: &Trial<'_>,
    bucket: &SlowBucket,
    panel: &Panel,
    local: &Answer,
) -> anyhow::Result<Costs> {
    let dir = tempfile::tempdir_in(trial.work)?;
    let (config, data) = (dir.path().join("prometheus.yml"), dir.path().join("data"));
    fs::write(&config, NO_TARGETS)?;
    let mut command = Command::new(pleiades.binary());
    command.envs(bucket.environment());
    let flags = [SlowBucket::FLAG, "--archive.read-only"].into_iter();
    let (process, client) = ServerCommand::pleiades(command, &config, &data)
        .flags(flags.chain(System::Pleiades.flag_against_cache()))
        .start()
        .await?;
    let reader = Receiver {
        name: "reader".to_owned(),
        client,
        data,
        processes: Processes::Single(process),
    };
    let is_listed = async || {
        let status = reader.client.data("/api/v1/status/archive").await?;
        ensure!(status["contents"].is_object(), "{status}");
        Ok(())
    };
    Wait::default()
        .until("the bucket is listed", is_listed)
        .await?;

    bucket.take_traffic();
    let cold = ask(&reader, panel).await?;
    let (n_requests, n_packs, n_bytes) = bucket.take_traffic();
    let warm = trial.ask_repeatedly(&reader, panel).await?;
    for answer in [&cold, &warm] {
        let verdict = verdict(&answer.body, &local.body);
        ensure!(verdict == EQUAL, "{}: {verdict}", panel.name);
    }
    let costs = vec![
        ("disk, ms", local.millis),
        ("cold, ms", cold.millis),
        ("warm, ms", warm.millis),
        ("requests / pack", n_requests as f64 / n_packs as f64),
        ("downloaded, MiB", n_bytes as f64 / MEBIBYTE),
        ("peak memory, MiB", peak_mebibytes(&reader)?),
    ];
    reader.stop().await?;
    Ok(costs)
}

fn peak_mebibytes(server: &Receiver) -> anyhow::Result<f64> {
    server.total(|usage| usage.peak_rss_bytes as f64 / MEBIBYTE)
}
