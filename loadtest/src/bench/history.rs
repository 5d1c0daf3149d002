//! Sends some hours of samples to all systems by remote write before they are measured.
mod corpus;
mod targets;

use std::time::Instant;

use anyhow::ensure;
use model::{Millis, Timestamp};

use super::receiver::Receiver;
use crate::{duration, now, print_line, remote_write};

/// The number of samples of each series in a remote write request.
const SAMPLES_PER_REQUEST: i64 = 20;
/// The offset of the samples from the grid of the query steps. No sample is then on the boundary of a range, where
/// versions of Prometheus differ.
const OFFSET: Millis = Millis::new(7_007);
/// The age of the newest sample, so that every system already returns it.
const AGE: Millis = Millis::from_seconds(300);

/// The size of the data set.
#[derive(Clone, Debug, clap::Args)]
pub(super) struct History {
    /// The number of instances. Each has 1,000 series.
    #[arg(long, default_value_t = 10)]
    instances: usize,
    /// The time range of the samples.
    #[arg(long, default_value = "6h", value_parser = duration)]
    span: Millis,
    /// The interval between samples.
    #[arg(long, default_value = "15s", value_parser = duration)]
    interval: Millis,
}

/// The data set that all systems have stored.
#[derive(Clone, Copy, Debug)]
pub(super) struct Dataset {
    /// A time after the newest sample.
    pub(super) end: Timestamp,
    pub(super) n_samples: usize,
}

impl History {
    /// Sends the samples to all systems and waits until they have processed them. The newest sample is a few minutes older
    /// than `age`.
    pub(super) async fn fill(&self, age: Millis, systems: &[Receiver]) -> anyhow::Result<Dataset> {
        let interval = self.interval.as_millis();
        ensure!(interval > 0, "--interval must not be zero");
        let started = Instant::now();
        let since = now().as_millis();
        let end = since - AGE.as_millis() - age.as_millis();
        let end = Timestamp::from_millis(end / 60_000 * 60_000);
        let instances: Vec<_> = (0..self.instances).map(corpus::series).collect();
        let n_points = self.span.as_millis() / interval;
        let start = (end - self.span - OFFSET).as_millis();
        for first in (1..=n_points).step_by(SAMPLES_PER_REQUEST as usize) {
            let points: Vec<(i64, f64)> = (first..=n_points.min(first + SAMPLES_PER_REQUEST - 1))
                .map(|i| (start + interval * i, (interval * i) as f64 / 1e3))
                .collect();
            for all_series in &instances {
                let request = remote_write::request(all_series.iter().map(|series| {
                    let sample = |(at, seconds): &(i64, f64)| (*at, series.value(*seconds));
                    (&series.labels[..], points.iter().map(sample))
                }));
                let sends = systems.iter().map(|system| system.send(request.clone()));
                futures::future::try_join_all(sends).await?;
            }
        }
        let n_series = self.instances * corpus::SERIES;
        let seconds = started.elapsed().as_secs_f64();
        print_line(&format!(
            "sent {n_series} series with {n_points} samples each in {seconds:.0} s"
        ));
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
