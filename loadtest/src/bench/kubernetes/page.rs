//! Writes a metrics page whose values are a function of the series and the time.
use std::{collections::BTreeMap, f64::consts::TAU, fmt::Write as _, iter::once};

use model::{Millis, Timestamp};
use xxhash_rust::xxh3::xxh3_64;

use crate::series::Wave;

/// The upper bounds of the histograms of Kubernetes' components, without `+Inf`.
const BOUNDS: [f64; 23] = [
    0.005, 0.025, 0.05, 0.1, 0.2, 0.4, 0.6, 0.8, 1.0, 1.25, 1.5, 2.0, 3.0, 4.0, 5.0, 6.0, 8.0,
    10.0, 15.0, 20.0, 30.0, 45.0, 60.0,
];
/// Counters that belong to no pod are reset at multiples of this time.
const MAX_AGE: Millis = Millis::from_seconds(365 * 86_400);

/// Names and values, which need no escaping.
pub(super) type Pairs<'p> = [(&'p str, &'p str)];

/// A page in the text format.
pub(super) struct Page {
    /// The lines of each metric. The format requires them to be together.
    metrics: BTreeMap<String, String>,
    /// The time for which values are computed.
    at: Timestamp,
    /// The time at which counters were zero.
    started: Timestamp,
    /// The labels that are added to every series, each followed by a comma.
    common: String,
    has_timestamps: bool,
}

impl Page {
    pub(super) fn new(at: Timestamp) -> Self {
        Self {
            metrics: BTreeMap::new(),
            at,
            started: at - Millis::new(at.as_millis() % MAX_AGE.as_millis()),
            common: String::new(),
            has_timestamps: false,
        }
    }

    /// Adds `labels` to all series that are written from now on.
    pub(super) fn set_labels(&mut self, labels: &Pairs<'_>) {
        self.common.clear();
        write_pairs(&mut self.common, labels);
    }

    /// From now on, writes the explicit timestamp `at`, and counters that were zero at `started`.
    pub(super) fn set_times(&mut self, started: Timestamp, at: Timestamp) {
        (self.started, self.at, self.has_timestamps) = (started, at.max(started), true);
    }

    pub(super) fn constant(&mut self, name: &str, labels: &Pairs<'_>, value: f64) {
        self.add(name, labels, |_, _| value);
    }

    /// Adds a whole number that moves slowly between half of `max` and `max`.
    pub(super) fn gauge(&mut self, name: &str, labels: &Pairs<'_>, max: f64) {
        self.add(name, labels, |share, age| {
            let wave = Wave {
                period: 600.0 * TAU,
                phase: 7.0 * share,
            };
            wave.gauge(0.75 * max, 1.0 / 3.0, age).round()
        });
    }

    /// Adds a counter that grows by between half of `max_rate` and `max_rate` per second.
    pub(super) fn counter(&mut self, name: &str, labels: &Pairs<'_>, max_rate: f64) {
        let total = |share: f64, age: f64| age * max_rate * (1.0 + share) / 2.0;
        self.add(name, labels, |share, age| {
            (total(share, age) * 100.0).floor() / 100.0
        });
    }

    /// Adds a histogram of one event per second.
    pub(super) fn histogram(&mut self, name: &str, labels: &Pairs<'_>) {
        let bucket = format!("{name}_bucket");
        let bounds = BOUNDS
            .iter()
            .map(|bound| (format!("{bound:?}"), bound / (bound + 0.02)));
        for (le, share) in bounds.chain(once(("+Inf".to_owned(), 1.0))) {
            let labels = [labels, &[("le", le.as_str())]].concat();
            self.add(&bucket, &labels, |_, age| (age * share).floor());
        }
        self.add(&format!("{name}_count"), labels, |_, age| age.floor());
        self.counter(&format!("{name}_sum"), labels, 0.05);
    }

    pub(super) fn into_text(self) -> String {
        self.metrics.into_values().collect()
    }

    /// Adds a series. `value` gets a number in `[0, 1)` that is fixed for the series, and the age of its process in seconds.
    fn add(&mut self, name: &str, labels: &Pairs<'_>, value: impl FnOnce(f64, f64) -> f64) {
        let text = self.metrics.entry(name.to_owned()).or_default();
        let start = text.len();
        text.extend([name, "{", &self.common]);
        write_pairs(text, labels);
        // Removes the last comma, or the opening brace if there are no labels.
        if text.pop() == Some(',') {
            text.push('}');
        }
        let share = (xxh3_64(&text.as_bytes()[start..]) % 1000) as f64 / 1000.0;
        let _ = write!(
            text,
            " {}",
            value(share, (self.at - self.started).as_seconds())
        );
        if self.has_timestamps {
            let _ = write!(text, " {}", self.at.as_millis());
        }
        text.push('\n');
    }
}

fn write_pairs(text: &mut String, labels: &Pairs<'_>) {
    for (name, value) in labels {
        text.extend([name, "=\"", value, "\","]);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lines_have_common_labels_and_timestamps() {
        let mut page = Page::new(Timestamp::from_millis(9000));
        page.constant("a", &[], 1.0);
        page.set_labels(&[("pod", "p")]);
        page.set_times(Timestamp::from_millis(5000), Timestamp::from_millis(4000));
        page.counter("b_total", &[("x", "1")], 3.0);
        assert_eq!(page.into_text(), "a 1\nb_total{pod=\"p\",x=\"1\"} 0 5000\n");
    }
}
