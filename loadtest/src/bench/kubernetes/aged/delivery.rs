//! Brings a history into a running system.
use std::{ops::Range, path::Path};

use anyhow::{Context as _, ensure};
use futures::{StreamExt as _, TryStreamExt as _, stream};
use model::{Millis, Timestamp};
use remote::{Encoder, Version};

use super::{
    block,
    candidate::RunningSystem,
    history::{History, split},
};
use crate::bench::{
    receiver::Receiver,
    system::{Installation, System},
};

/// The time that concurrent remote write requests cover.
const ROUND: Millis = Millis::from_seconds(600);
/// The time for which the series are listed at once.
const PLANNED_TIME: Millis = Millis::from_seconds(2 * 3600);
const SERIES_PER_REQUEST: usize = 500;
const N_CONNECTIONS: usize = 4;
/// The message that `pleiades import` logs before it repeats a request.
const REPEAT_MESSAGE: &str = "request failed and is repeated";

/// A value of `--history`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
pub(super) enum Route {
    /// Blocks, which Prometheus opens and `pleiades import` reads.
    Imported,
    /// Remote write in the order of time, with ten minutes of each series in a request.
    Pushed,
    /// Blocks for Prometheus, and the rows of scrapes in the disks of Pleiades. The recorded series are imported.
    /// A last table compares `pleiades all` with one that has imported everything.
    Scraped,
}

/// A history, and its way into the systems.
pub(super) struct Delivery<'d> {
    pub(super) history: &'d History,
    pub(super) route: Route,
    pub(super) pleiades: &'d Installation,
    pub(super) work: &'d Path,
}

impl Delivery<'_> {
    /// Gives `system` the samples of `range`, which follow those that it has. Scraped rows are left to [`super::scraped`].
    pub(super) async fn append(
        &self,
        range: Range<Timestamp>,
        system: &RunningSystem,
    ) -> anyhow::Result<()> {
        if system.kind == System::Pleiades && self.route != Route::Pushed {
            let blocks = tempfile::tempdir_in(self.work)?;
            if block::write_some(
                self.history,
                |plan| plan.is_recorded || self.route == Route::Imported,
                range,
                blocks.path(),
            )? > 0
            {
                self.import(blocks.path(), &system.receiver).await?;
            }
            return Ok(());
        }
        push(self.history, range, &system.receiver).await.map(drop)
    }

    /// Runs `pleiades import`, and returns the number of requests that it has repeated.
    pub(super) async fn import(&self, blocks: &Path, receiver: &Receiver) -> anyhow::Result<usize> {
        let mut command = harness::command(self.pleiades.binary());
        command
            .args(["import", "--url", receiver.client.url()])
            .arg(blocks);
        let output = command.output().await.context("run pleiades import")?;
        let log = String::from_utf8_lossy(&output.stderr);
        ensure!(output.status.success(), "pleiades import failed:\n{log}");
        Ok(log.matches(REPEAT_MESSAGE).count())
    }
}

/// Sends the samples of `range` by remote write, and returns their number.
pub(super) async fn push(
    history: &History,
    range: Range<Timestamp>,
    receiver: &Receiver,
) -> anyhow::Result<usize> {
    let (mut encoder, mut n_samples) = (Encoder::new(Version::V1), 0);
    for part in split(range, PLANNED_TIME) {
        let plans = history.plans(&part);
        for round in split(part, ROUND) {
            let requests = plans.chunks(SERIES_PER_REQUEST).filter_map(|plans| {
                let all = plans.iter().map(|plan| plan.generate(&round));
                for series in all.filter(|series| !series.is_empty()) {
                    n_samples += series.n_samples();
                    encoder.add_series(&series);
                }
                (encoder.n_bytes() > 0).then(|| receiver.send(encoder.take().into()))
            });
            let sent = stream::iter(requests).buffer_unordered(N_CONNECTIONS);
            sent.try_collect::<()>().await?;
        }
    }
    Ok(n_samples)
}
