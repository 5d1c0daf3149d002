//! Measures graphs across the growth of a cluster, beside a cluster that was large from the start.
use std::{convert::Infallible, path::PathBuf};

use harness::{Cluster, Query, equal, write_request};
use model::{Labels, Millis, format_duration};
use tokio::time::{interval, sleep};

use super::{
    INTERVAL, N_SERIES, N_TARGETS, Workload,
    meter::{System, query_millis},
};
use crate::{
    duration, now, print_line,
    table::{Table, format_number, with_ratio},
};

/// Every step of a graph of this length reads samples from before and after the growth.
const SHORT: Millis = Millis::from_seconds(300);

/// Arguments of `bench growth`.
#[derive(Clone, Debug, clap::Args)]
pub struct Args {
    /// The number of ingesters to which three grow.
    #[arg(long, default_value_t = 20)]
    ingesters: usize,
    /// How long the clusters run. The growth is in the middle.
    #[arg(long, default_value = "1h", value_parser = duration)]
    duration: Millis,
    /// The pleiades binary. The default is the one in the directory of this program.
    #[arg(long)]
    pleiades: Option<PathBuf>,
}

pub(crate) async fn run(args: Args) -> anyhow::Result<()> {
    let workload = Workload::start(args.pleiades.as_deref()).await?;
    let clusters = [
        workload.cluster("large", args.ingesters).await?,
        workload.cluster("grown", 3).await?,
    ];
    let live = async {
        sleep(args.duration.to_std() / 2).await;
        let grown_at = now();
        clusters[1]
            .local(&["scale", &format!("--ingesters={}", args.ingesters)])
            .await?;
        sleep(args.duration.to_std() / 2).await;
        anyhow::Ok(grown_at)
    };
    let grown_at = tokio::select! {
        lived = live => lived?,
        Err(error) = keep_pushing(&clusters) => return Err(error),
    };

    let systems = [System::of(&clusters[0])?, System::of(&clusters[1])?];
    let mut table = Table::new(["series", "graph", "large from the start", "grown"]);
    for (kind, job) in [("scraped", "fleet"), ("pushed", "sender")] {
        for length in [
            args.duration,
            Millis::new(args.duration.as_millis() / 2),
            SHORT,
        ] {
            let query = Query {
                text: format!("sum({{job='{job}'}})"),
                end: grown_at.as_seconds() + length.as_seconds() / 2.0,
                range: Some((length, INTERVAL)),
            };
            let costs = query_millis(&systems.each_ref(), || query.clone()).await?;
            let (large, grown) = (costs[0], costs[1]);
            table.push([
                kind.to_owned(),
                format_duration(length),
                format_number(large),
                with_ratio(grown, large),
            ]);
        }
    }
    print_line(&format!(
        "CPU ms of a sum over {N_TARGETS} x {N_SERIES} series, across a growth from 3 to {} ingesters:\n\n{table}",
        args.ingesters
    ));
    workload.fleet.stop().await
}

/// Pushes as many series as the targets have.
async fn keep_pushing(clusters: &[Cluster]) -> anyhow::Result<Infallible> {
    let mut ticks = interval(INTERVAL.to_std());
    loop {
        ticks.tick().await;
        let at = now().as_millis();
        let request = write_request((0..N_TARGETS * N_SERIES).map(|number| {
            let [instance, part] = [number / N_SERIES, number % N_SERIES].map(|n| n.to_string());
            let labels = Labels::from_pairs([
                ("__name__", "pushed_total"),
                ("job", "sender"),
                ("instance", &instance),
                ("part", &part),
            ]);
            (labels, [(at, (at / 1000) as f64)])
        }));
        for cluster in clusters {
            equal(cluster.api().write(request.clone()).await?, 204)?;
        }
    }
}
