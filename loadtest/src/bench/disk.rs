//! Measures the disk space of some hours of samples after flushes and compactions.
//!
//! Pleiades is stopped and its directory compacted. Prometheus writes a snapshot, which also turns its write-ahead log
//! into a block. VictoriaMetrics is asked to flush and to merge.
use std::path::Path;

use anyhow::{Context as _, ensure};
use model::Millis;
use tokio::process::Command;

use super::{
    SystemArgs,
    dataset::DatasetArgs,
    receiver::Receiver,
    system::{Installation, System},
    system_table,
};
use crate::{
    print_line,
    table::{format_number, with_ratio},
    usage::disk_bytes,
};

/// The age of the newest sample, so that all systems can compact all blocks.
const AGE: Millis = Millis::from_seconds(3 * 3600);

/// Arguments of `bench disk`.
#[derive(Clone, Debug, clap::Args)]
pub struct Args {
    #[command(flatten)]
    dataset: DatasetArgs,
    #[command(flatten)]
    systems: SystemArgs,
}

pub(super) async fn run(args: Args) -> anyhow::Result<()> {
    let installed = args.systems.find().await?;
    let work = args.systems.work_dir()?;
    let mut systems = Vec::new();
    for one in &installed {
        systems.push(Receiver::start(one, work.path()).await?);
    }
    let dataset = args.dataset.fill(AGE, &systems).await?;
    let mut sizes = Vec::new();
    for (one, system) in installed.iter().zip(systems) {
        let size = compacted_bytes(one, system).await;
        let size = size.with_context(|| format!("flush and compact {}", one.system))?;
        sizes.push(size as f64 / dataset.n_samples as f64);
    }
    let table = system_table(&installed, &sizes, |size| {
        let mib = format_number(size * dataset.n_samples as f64 / f64::from(1 << 20));
        [
            ("MiB", mib),
            ("bytes / sample", with_ratio(*size, sizes[0])),
        ]
    });
    print_line(&format!(
        "{} samples; (ratios to {}):\n\n{table}",
        dataset.n_samples, installed[0].system
    ));
    Ok(())
}

/// Compacts the data of `system` and stops it. Returns the size of the data in bytes.
async fn compacted_bytes(installed: &Installation, system: Receiver) -> anyhow::Result<u64> {
    match installed.system {
        System::Pleiades => {
            let data = system.stop().await?;
            let mut compact = Command::new(installed.binary());
            let status = compact.args(["tsdb", "compact"]).arg(&data).status();
            ensure!(status.await?.success(), "`tsdb compact` failed");
            measure(&data)
        }
        System::Prometheus => {
            let snapshot = system.snapshot().await?;
            system.stop().await?;
            measure(&snapshot)
        }
        System::VictoriaMetrics => {
            system.force_merge().await?;
            system.wait_until_idle().await?;
            measure(&system.stop().await?)
        }
    }
}

fn measure(folder: &Path) -> anyhow::Result<u64> {
    disk_bytes(folder).with_context(|| format!("measure {}", folder.display()))
}
