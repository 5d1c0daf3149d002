//! Measures how one system takes the history, restarts right afterwards, and settles.
use std::{
    ops::Range,
    path::PathBuf,
    time::{Duration, Instant},
};

use anyhow::Context as _;
use model::{Millis, Timestamp};

use super::{
    block,
    bystander::Bystander,
    candidate::{Candidate, RunningSystem},
    delivery::{Delivery, Route, push},
    scraped,
};
use crate::{
    bench::{
        kubernetes::{server::n_targets, trial::Trial},
        receiver::{Receiver, stored_bytes},
        report::Costs,
        system::System,
    },
    print_line,
};

/// The time that new targets take to reach their ingesters, and their rows to reach the replicas.
const SHIPPING: Duration = Duration::from_secs(8);

/// The part of the history that all systems load.
pub(super) struct Loading<'l> {
    delivery: &'l Delivery<'l>,
    range: Range<Timestamp>,
    /// The folder of the blocks and the number of their samples, unless the history is pushed.
    blocks: Option<(PathBuf, usize)>,
    settle: Duration,
}

impl<'l> Loading<'l> {
    /// Writes the blocks, if the route needs them.
    pub(super) fn prepare(
        delivery: &'l Delivery<'l>,
        range: Range<Timestamp>,
        settle: Duration,
    ) -> anyhow::Result<Self> {
        let mut blocks = None;
        if delivery.route != Route::Pushed {
            let (folder, begun) = (delivery.work.join("blocks"), Instant::now());
            let n_samples = block::write_all(delivery.history, range.clone(), &folder)?;
            print_line(&format!(
                "wrote blocks with {n_samples} samples in {:.1?}",
                begun.elapsed()
            ));
            blocks = Some((folder, n_samples));
        }
        Ok(Self {
            delivery,
            range,
            blocks,
            settle,
        })
    }

    /// Loads the history, and leaves the system stopped. Each protocol has rows of its own, since the work differs.
    pub(super) async fn measure(
        &self,
        candidate: &Candidate<'_>,
        trial: &Trial<'_>,
    ) -> anyhow::Result<Costs> {
        let kind = candidate.server.system();
        if let (System::Prometheus, Some((blocks, _))) = (kind, &self.blocks) {
            candidate.link_blocks(blocks).await?;
        }
        let system = candidate.start().await?;
        // The ingesters of a new cluster copy from each other once, which would include the first part of the history.
        if system.receiver.processes.cluster().is_some() {
            system.receiver.wait_until_settled(self.settle).await?;
        }
        let mut bystander = None;
        if (kind, self.delivery.route) == (System::Pleiades, Route::Imported) {
            bystander = Some(Bystander::start(&system).await?);
        }
        let start_cpu = system.receiver.cpu_seconds()?;
        let (begun, mut n_repeated) = (Instant::now(), None);
        let (protocol, n_samples) = match (kind, &self.blocks) {
            (System::Prometheus, Some((_, n_samples))) => (None, *n_samples),
            (System::Pleiades, Some((_, n_samples))) if self.delivery.route == Route::Scraped => {
                tokio::try_join!(
                    scrape_once(&system, trial),
                    self.delivery.append(self.range.clone(), &system)
                )?;
                (None, *n_samples)
            }
            (System::Pleiades, Some((blocks, n_samples))) => {
                n_repeated = Some(self.delivery.import(blocks, &system.receiver).await?);
                (Some("import"), *n_samples)
            }
            _ => {
                let pushed = push(self.delivery.history, self.range.clone(), &system.receiver);
                (Some("remote write"), pushed.await?)
            }
        };
        let (load_time, load_cpu) = (begun.elapsed(), system.receiver.cpu_seconds()? - start_cpu);
        let load_peak = system.peak_mebibytes()?;
        let mut n_missed = None;
        if let Some(bystander) = bystander {
            n_missed = Some(bystander.finish(&system).await?);
        }
        let mut total_cpu = system.stop().await? - start_cpu;
        self.write_scraped(candidate, self.range.clone())?;

        let begun = Instant::now();
        let system = candidate.start().await?;
        let start_time = begun.elapsed();
        self.settle(kind, &system.receiver).await?;
        let peak = load_peak.max(system.peak_mebibytes()?);
        let n_unsealed = match kind {
            System::Pleiades => system.metric_sum("pleiades_ingester_unsealed_days").await?,
            System::Prometheus | System::VictoriaMetrics => 0.0,
        };
        if n_unsealed > 0.0 {
            print_line(&format!(
                "  the ingesters are idle, but {n_unsealed} days are not sealed"
            ));
        }
        let data = system.receiver.data.clone();
        total_cpu += system.stop().await?;

        let millions = n_samples as f64 / 1e6;
        let common = [
            ("history, million samples", millions),
            (
                "bytes / sample",
                stored_bytes(kind, &data)? as f64 / n_samples as f64,
            ),
            ("ready after a restart, s", start_time.as_secs_f64()),
        ];
        let mut costs = Vec::from(common.map(|(name, cost)| (name.to_owned(), cost)));
        if let Some(protocol) = protocol {
            let rows = [
                ("million samples / s", millions / load_time.as_secs_f64()),
                ("CPU s / million samples", load_cpu / millions),
                ("the same with restart and settling", total_cpu / millions),
                ("peak memory, MiB", peak),
            ];
            let rows = rows
                .into_iter()
                .chain(n_repeated.map(|n| ("repeated requests", n as f64)))
                .chain(n_missed.map(|n| ("missed scrapes and evaluations", n as f64)));
            costs.extend(rows.map(|(name, cost)| (format!("{protocol}: {name}"), cost)));
        }
        Ok(costs)
    }

    /// Imports the whole history into `candidate`, whatever the route, and leaves the system running and settled.
    pub(super) async fn import_into(
        &self,
        candidate: &Candidate<'_>,
    ) -> anyhow::Result<RunningSystem> {
        print_line(&format!("{} imports the history …", candidate.server));
        let (blocks, _) = self
            .blocks
            .as_ref()
            .context("a pushed history has no blocks")?;
        let mut system = candidate.start().await?;
        system.receiver.name += " with imported history";
        self.delivery.import(blocks, &system.receiver).await?;
        system.receiver.wait_until_settled(self.settle).await?;
        self.check(&system.receiver).await?;
        Ok(system)
    }

    /// Gives a stopped Pleiades the rows with `slots`, if the history is scraped.
    pub(super) fn write_scraped(
        &self,
        candidate: &Candidate<'_>,
        slots: Range<Timestamp>,
    ) -> anyhow::Result<()> {
        if (candidate.server.system(), self.delivery.route) == (System::Pleiades, Route::Scraped) {
            scraped::write(
                self.delivery.history,
                self.range.start,
                slots,
                &candidate.data()?,
            )?;
        }
        Ok(())
    }

    /// Lets the system bring the history into its final form.
    async fn settle(&self, kind: System, receiver: &Receiver) -> anyhow::Result<()> {
        if kind == System::VictoriaMetrics {
            receiver.force_merge().await?;
        }
        receiver.wait_until_settled(self.settle).await?;
        if kind == System::Prometheus {
            receiver.snapshot().await?;
        }
        Ok(())
    }

    /// Fails unless the system has a sample of `up` for each scrape of the history.
    pub(super) async fn check(&self, receiver: &Receiver) -> anyhow::Result<()> {
        let Range { start, end } = self.range;
        let mut plans = self.delivery.history.plans(&(end..end));
        plans.retain(|plan| plan.labels.metric_name() == "up");
        let counts = plans
            .iter()
            .map(|plan| plan.generate(&self.range).n_samples() as f64);
        let window = (end - start + Millis::from_seconds(1)).as_millis();
        let text = format!("sum(count_over_time(up[{window}ms]))");
        receiver.wait_for_value(&text, end, counts.sum()).await
    }
}

/// Lets `system` scrape each target, and waits until the replicas have these rows.
async fn scrape_once(system: &RunningSystem, trial: &Trial<'_>) -> anyhow::Result<()> {
    system
        .reload(
            &trial
                .exporters
                .config(trial.interval.into(), &[])
                .to_string(),
        )
        .await?;
    tokio::time::sleep(trial.interval + SHIPPING).await;
    system
        .receiver
        .wait_for_value("sum(up)", crate::now(), n_targets(trial.cluster) as f64)
        .await
}
