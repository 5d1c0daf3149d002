//! A metric of the type summary, which `prometheus_client` lacks.
use std::{collections::VecDeque, fmt::Write as _, time::Duration};

use parking_lot::Mutex;
use tokio::time::Instant;

/// The quantiles are those of the observations in this time, as in Prometheus, but of no more than the last [`MAX_RECENT`].
const MAX_AGE: Duration = Duration::from_secs(600);
const MAX_RECENT: usize = 8192;
const QUANTILES: [f64; 3] = [0.5, 0.9, 0.99];

/// A summary without labels.
#[derive(Debug)]
pub struct Summary {
    name: &'static str,
    help: &'static str,
    observations: Mutex<Observations>,
}

#[derive(Clone, Debug, Default)]
struct Observations {
    recent: VecDeque<(Instant, f64)>,
    sum: f64,
    count: u64,
}

impl Summary {
    /// Returns a summary without observations, for [`Exposed::add_summary`](super::Exposed::add_summary).
    pub fn new(name: &'static str, help: &'static str) -> Self {
        Self {
            name,
            help,
            observations: Mutex::default(),
        }
    }

    /// Adds an observation.
    pub fn observe(&self, value: f64) {
        let mut all = self.observations.lock();
        if all.recent.len() == MAX_RECENT {
            all.recent.pop_front();
        }
        all.recent.push_back((Instant::now(), value));
        all.sum += value;
        all.count += 1;
    }

    /// Appends the summary to a `page` of OpenMetrics.
    pub(super) fn encode(&self, page: &mut String) -> std::fmt::Result {
        let Self { name, help, .. } = self;
        let Observations { recent, sum, count } = self.observations.lock().clone();
        let now = Instant::now();
        let recent = recent.into_iter().filter(|(at, _)| now - *at < MAX_AGE);
        let mut values = Vec::from_iter(recent.map(|(_, value)| value));
        values.sort_unstable_by(f64::total_cmp);
        writeln!(page, "# HELP {name} {help}.\n# TYPE {name} summary")?;
        for quantile in QUANTILES {
            let rank = (quantile * values.len() as f64).ceil() as usize;
            let value = values.get(rank.saturating_sub(1)).unwrap_or(&f64::NAN);
            writeln!(page, "{name}{{quantile=\"{quantile}\"}} {value}")?;
        }
        writeln!(page, "{name}_sum {sum}\n{name}_count {count}")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn quantiles_forget_old_observations_and_totals_do_not() {
        let summary = Summary::new("s", "Help");
        let values = || {
            let mut page = String::new();
            summary.encode(&mut page).unwrap();
            Vec::from_iter(
                page.lines()
                    .skip(2)
                    .filter_map(|line| line.rsplit(' ').next()),
            )
            .join(" ")
        };
        (1..=100)
            .rev()
            .for_each(|value| summary.observe(value.into()));
        assert_eq!(values(), "50 90 99 5050 100");
        tokio::time::advance(MAX_AGE).await;
        assert_eq!(values(), "NaN NaN NaN 5050 100");
    }
}
