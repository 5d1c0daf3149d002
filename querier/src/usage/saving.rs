//! Stores the counts of reads as samples, so that they have copies and outlast rollouts.
use std::{sync::Arc, time::Duration};

use cluster::{Push, PushedSeries, USAGE_READS, USAGE_RECORDING};
use model::{Labels, METRIC_NAME, Sample};
use runtime::TaskError;
use tokio::time::{sleep, timeout};
use tokio_util::sync::CancellationToken;
use tracing::warn;

use crate::{query::Engine, read_counts::ReadCounts};

const PERIOD: Duration = Duration::from_secs(300);
/// The first save shows soon that recording has begun.
const FIRST_PAUSE: Duration = Duration::from_secs(10);
/// How long a save may take. The last one delays a stop.
const TIMEOUT: Duration = Duration::from_secs(5);

/// Saves `counts` periodically, and once more at the `stop`. After a failure, they wait for the next time.
pub(crate) async fn run(
    engine: Engine,
    counts: Arc<ReadCounts>,
    querier: String,
    stop: CancellationToken,
) -> Result<(), TaskError> {
    let mut pause = FIRST_PAUSE;
    while !stop.is_cancelled() {
        stop.run_until_cancelled(sleep(pause)).await;
        pause = PERIOD;
        let saved = timeout(TIMEOUT, save(&engine, &counts, &querier)).await;
        if let Err(error) = saved.unwrap_or_else(|_| Err("the ingesters took too long".to_owned()))
        {
            warn!(error, "saving the counts of reads failed");
        }
    }
    Ok(())
}

async fn save(engine: &Engine, counts: &ReadCounts, querier: &str) -> Result<(), String> {
    let (unsaved, at) = (counts.unsaved(), engine.components.clock.now());
    let series = |name: &str, labels: &[(&str, &str)], count: u64| {
        let own = [(METRIC_NAME, name), ("querier", querier)];
        PushedSeries {
            labels: Labels::from_pairs(own.iter().chain(labels).copied()),
            samples: vec![Sample {
                at,
                value: count as f64,
            }],
            histograms: Vec::new(),
            exemplars: Vec::new(),
            starts: Vec::new(),
        }
    };
    let write = async |series| {
        let push = Push {
            series,
            // Like the results of rules, which no limit of a team refuses.
            kind: proto::WriteKind::AnyOrder,
            ..Push::default()
        };
        let written = cluster::write(&push, &engine.view.cluster, &engine.components).await;
        written.map_err(|error| error.to_string())
    };
    let reads = unsaved.reads.iter().map(|read| {
        let labels = [
            ("metric", &*read.metric),
            ("reader", &read.reader),
            ("team", &read.team),
        ];
        series(USAGE_READS, &labels, read.count)
    });
    let written = write(reads.collect()).await?;
    if written.n_refused > 0 {
        warn!(error = written.reason, "counts of reads were refused");
    }
    // A limit of series may refuse some. The report must know that it lacks them.
    let n_skipped = unsaved.n_skipped + written.n_refused;
    write(vec![series(USAGE_RECORDING, &[], n_skipped)]).await?;
    counts.remove(unsaved);
    Ok(())
}
