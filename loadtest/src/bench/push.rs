//! Measures remote write. The systems receive the same requests in turns, so that other load on the machine affects all of them.
use std::num::NonZeroUsize;

use model::Millis;

use super::{SystemArgs, history::History, receiver::Receiver};
use crate::{
    print_line,
    table::{Table, with_ratio},
    usage::disk_bytes,
};

/// Arguments of `bench push`.
#[derive(Clone, Debug, clap::Args)]
pub struct Args {
    /// The numbers of samples that each series has in a request: 1 as agents send them, more as a backfill does.
    #[arg(long, value_delimiter = ',', default_value = "1,100")]
    samples_per_series: Vec<NonZeroUsize>,
    #[command(flatten)]
    history: History,
    #[command(flatten)]
    systems: SystemArgs,
}

pub(super) async fn run(args: Args) -> anyhow::Result<()> {
    let installed = args.systems.find().await?;
    let mut table = Table::new([
        "samples per series",
        "system",
        "CPU s / million samples",
        "bytes written / sample",
        "bytes on disk / sample",
        "peak RSS, MiB",
    ]);
    for n in &args.samples_per_series {
        let work = args.systems.work_dir()?;
        let mut systems = Vec::new();
        for one in &installed {
            systems.push(Receiver::start(one, work.path()).await?);
        }
        let dataset = args
            .history
            .fill_with(n.get(), Millis::ZERO, &systems)
            .await?;
        let (n_samples, mut first) = (dataset.n_samples as f64, None);
        for (one, system) in installed.iter().zip(&mut systems) {
            let usage = system.usage()?;
            let costs = [
                usage.cpu_seconds / n_samples * 1e6,
                usage.written_bytes as f64 / n_samples,
                disk_bytes(&system.data)? as f64 / n_samples,
                usage.peak_rss_bytes as f64 / f64::from(1 << 20),
            ];
            let all = r#"sum(count_over_time(service_info[1y])) / count(service_info) * count({job!=""})"#;
            system.wait_for_value(all, dataset.end, n_samples).await?;
            let first = *first.get_or_insert(costs);
            let [cpu, written, stored, rss] = [0, 1, 2, 3].map(|i| with_ratio(costs[i], first[i]));
            table.push([
                n.to_string(),
                format!("{} {}", one.system, one.version),
                cpu,
                written,
                stored,
                rss,
            ]);
        }
    }
    print_line(&format!("(ratios to {})\n\n{table}", installed[0].system));
    Ok(())
}
