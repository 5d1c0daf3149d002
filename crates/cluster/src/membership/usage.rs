//! The version, CPU, memory and disk that a member reports with its heartbeats.
use std::{collections::VecDeque, time::Duration};

use proto::v1;
use runtime::{BuildInfo, ProcessUsage};
use tokio::time::Instant;

/// The time over which the use of the CPU is averaged.
const WINDOW: Duration = Duration::from_secs(30);

/// Turns readings of the CPU time into a rate.
#[derive(Default)]
pub(super) struct UsageMeter {
    /// The CPU seconds at earlier heartbeats, oldest first.
    readings: VecDeque<(Instant, f64)>,
}

impl UsageMeter {
    /// Records a reading, and returns what to report. The first one gives no rate.
    pub(super) fn report(
        &mut self,
        process: Option<ProcessUsage>,
        disk_bytes: Option<u64>,
    ) -> v1::Usage {
        v1::Usage {
            version: BuildInfo::current().to_string(),
            cpu_cores: process.and_then(|process| self.cores(process.cpu_seconds)),
            memory_bytes: process.map(|process| process.memory_bytes),
            disk_bytes,
            ..v1::Usage::default()
        }
    }

    fn cores(&mut self, cpu_seconds: f64) -> Option<f64> {
        let now = Instant::now();
        self.readings.retain(|(at, _)| now - *at <= WINDOW);
        self.readings.push_back((now, cpu_seconds));
        let (since, before) = self.readings.front().filter(|(at, _)| *at < now)?;
        Some((cpu_seconds - before) / (now - *since).as_secs_f64())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn the_rate_is_that_of_the_last_half_minute() {
        let mut meter = UsageMeter::default();
        let mut rates = Vec::new();
        for cpu_seconds in [0.0, 15.0, 15.0, 15.0] {
            rates.push(meter.cores(cpu_seconds));
            tokio::time::sleep(WINDOW / 2).await;
        }
        assert_eq!(rates, [None, Some(1.0), Some(0.5), Some(0.0)]);
    }
}
