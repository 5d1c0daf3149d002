//! Sends some hours of samples to all systems by remote write before they are measured.
mod corpus;
mod targets;

use std::time::{Duration, Instant};

use anyhow::ensure;
use futures::future::try_join_all;
use harness::write_request;
use model::{Millis, Timestamp};

use super::receiver::Receiver;
use crate::{duration, now, print_line};

/// The number of concurrent requests to a system.
const N_CONNECTIONS: usize = 4;
/// The number of entries in a request. A series may have several.
const SERIES_PER_REQUEST: usize = 5000;
/// The number of samples of each entry, unless the requests themselves are measured.
const SAMPLES_PER_SERIES: usize = 20;
/// The time within which the systems begin to flush and compact what they have received.
const SETTLE_TIME: Duration = Duration::from_secs(15);
/// The offset of the samples from the grid of the query steps. No sample is then on the boundary of a range, where
/// versions of Prometheus differ.
const OFFSET: Millis = Millis::new(7_007);
/// The age of the newest sample, so that every system already returns it.
const AGE: Millis = Millis::from_seconds(300);

/// The size of the data set.
#[derive(Clone, Debug, clap::Args)]
pub(super) struct DatasetArgs {
    /// The number of instances. Each has 1,000 series.
    #[arg(long, default_value_t = 10)]
    instances: usize,
    /// The time range of the samples.
    #[arg(long, default_value = "6h", value_parser = duration)]
    span: Millis,
    /// The interval between samples.
    #[arg(long, default_value = "15s", value_parser = duration)]
    interval: Millis,
    /// Round the values that are sent by remote write to this many decimals. Otherwise a quarter of the series has full precision.
    #[arg(long)]
    decimals: Option<u8>,
}

/// The data set that all systems have stored.
#[derive(Clone, Copy, Debug)]
pub(super) struct Dataset {
    /// A time after the newest sample.
    pub(super) end: Timestamp,
    pub(super) n_samples: usize,
}

impl DatasetArgs {
    fn round(&self, value: f64) -> f64 {
        let power = self.decimals.map(|decimals| 10_f64.powi(decimals.into()));
        power.map_or(value, |power| (value * power).round() / power)
    }

    /// Sends the samples to all systems and waits until they have processed them. The newest sample is a few minutes older
    /// than `age`.
    pub(super) async fn fill(&self, age: Millis, systems: &[Receiver]) -> anyhow::Result<Dataset> {
        self.fill_with(SAMPLES_PER_SERIES, age, systems).await
    }

    /// Like [`Self::fill`], with `samples_per_series` in each entry of a request.
    pub(super) async fn fill_with(
        &self,
        samples_per_series: usize,
        age: Millis,
        systems: &[Receiver],
    ) -> anyhow::Result<Dataset> {
        let interval = self.interval.as_millis();
        ensure!(interval > 0, "--interval must not be zero");
        let started = Instant::now();
        let since = now().as_millis();
        let end = since - AGE.as_millis() - age.as_millis();
        let end = Timestamp::from_millis(end / 60_000 * 60_000);
        let instances: Vec<_> = (0..self.instances).map(corpus::series).collect();
        let n_points = self.span.as_millis() / interval;
        let start = (end - self.span - OFFSET).as_millis();
        let all_series: Vec<_> = instances.iter().flatten().collect();
        // Each connection has its own series, as the shards of Prometheus do.
        let requests = |connection| {
            let own = all_series.iter().skip(connection).step_by(N_CONNECTIONS);
            let firsts = (1..=n_points).step_by(samples_per_series);
            let entries = firsts.flat_map(move |first| {
                own.clone().map(move |series| {
                    let sample = move |i| {
                        let value = series.value((interval * i) as f64 / 1e3)?;
                        Some((start + interval * i, self.round(value)))
                    };
                    (
                        series.labels.clone(),
                        (first..=n_points)
                            .take(samples_per_series)
                            .filter_map(sample),
                    )
                })
            });
            let mut entries = entries.peekable();
            std::iter::from_fn(move || {
                entries.peek()?;
                Some(write_request(entries.by_ref().take(SERIES_PER_REQUEST)))
            })
        };
        let mut connections: Vec<_> = (0..N_CONNECTIONS).map(requests).collect();
        loop {
            // No connection gets ahead of the others, since Prometheus would then reject their samples.
            let round: Vec<_> = connections.iter_mut().filter_map(Iterator::next).collect();
            if round.is_empty() {
                break;
            }
            for system in systems {
                try_join_all(round.iter().map(|request| system.send(request.clone()))).await?;
            }
        }
        let n_series = self.instances * corpus::SERIES;
        let seconds = started.elapsed().as_secs_f64();
        print_line(&format!(
            "sent {n_series} series with {n_points} samples each in {seconds:.0} s"
        ));
        tokio::time::sleep(SETTLE_TIME).await;
        for system in systems {
            let n_instances = self.instances as f64;
            system
                .wait_for_value("count(service_info)", end, n_instances)
                .await?;
            system.wait_until_idle().await?;
        }
        Ok(Dataset {
            end,
            n_samples: n_series * n_points as usize,
        })
    }
}
