//! Measures remote write. The systems receive the same requests in turns, so that other load on the machine affects all of them.
use std::num::NonZeroUsize;

use model::Millis;

use super::{SystemArgs, dataset::DatasetArgs, receiver::Receiver};
use crate::{
    print_line,
    table::{Table, with_ratios},
    usage::disk_bytes,
};

/// Arguments of `bench push`.
#[derive(Clone, Debug, clap::Args)]
pub struct Args {
    /// The numbers of samples that each series has in a request: 1 as agents send them, more as a backfill does.
    #[arg(long, value_delimiter = ',', default_value = "1,100")]
    samples_per_series: Vec<NonZeroUsize>,
    #[command(flatten)]
    dataset: DatasetArgs,
    #[command(flatten)]
    systems: SystemArgs,
}

pub(super) async fn run(args: Args) -> anyhow::Result<()> {
    let installed = args.systems.find().await?;
    let mut table = Table::default();
    for n in &args.samples_per_series {
        let work = args.systems.work_dir()?;
        let mut systems = Vec::new();
        for one in &installed {
            systems.push(Receiver::start(one, work.path()).await?);
        }
        let dataset = args
            .dataset
            .fill_with(n.get(), Millis::ZERO, &systems)
            .await?;
        let (n_samples, mut first) = (dataset.n_samples as f64, None);
        for (one, system) in installed.iter().zip(&mut systems) {
            let usage = system.usage()?;
            let (written, stored) = (usage.written_bytes as f64, disk_bytes(&system.data)? as f64);
            let (cpu, peak) = (usage.cpu_seconds, usage.peak_rss_bytes as f64);
            let costs = vec![
                ("CPU s / million samples", cpu / n_samples * 1e6),
                ("bytes written / sample", written / n_samples),
                ("bytes on disk / sample", stored / n_samples),
                ("peak RSS, MiB", peak / f64::from(1 << 20)),
            ];
            let all = r#"sum(count_over_time(service_info[1y])) / count(service_info) * count({job!=""})"#;
            system.wait_for_value(all, dataset.end, n_samples).await?;
            let name = format!("{} {}", one.system, one.version);
            let names = [("samples per series", n.to_string()), ("system", name)];
            let costs = with_ratios(&costs, first.get_or_insert_with(|| costs.clone()));
            table.push_named(names.into_iter().chain(costs));
        }
    }
    print_line(&format!("(ratios to {})\n\n{table}", installed[0].system));
    Ok(())
}
