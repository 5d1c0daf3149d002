//! Writes a metrics page whose values are a function of the series and the time.
use std::{collections::BTreeMap, fmt::Write as _, iter::once, ops::Range};

use model::{Labels, METRIC_NAME, Timestamp};
use xxhash_rust::xxh3::xxh3_64;

use super::signal::{Curve, Housekeeping, Signal};

/// The upper bounds of the histograms of Kubernetes' components, without `+Inf`.
const BOUNDS: [f64; 23] = [
    0.005, 0.025, 0.05, 0.1, 0.2, 0.4, 0.6, 0.8, 1.0, 1.25, 1.5, 2.0, 3.0, 4.0, 5.0, 6.0, 8.0,
    10.0, 15.0, 20.0, 30.0, 45.0, 60.0,
];

/// Names and values, which need no escaping.
pub(super) type Pairs<'p> = [(&'p str, &'p str)];

/// A page in the text format.
pub(super) struct Page {
    /// The lines of each metric. The format requires them to be together.
    metrics: BTreeMap<String, String>,
    /// The time of the scrape.
    at: Timestamp,
    /// The earliest explicit timestamp.
    since: Timestamp,
    /// The labels that are added to every series, each followed by a comma.
    common: String,
    common_labels: Labels,
    /// The signal of the next series, except for its curve and seed.
    template: Signal,
    /// The series so far, if they are listed.
    signals: Option<Vec<(Labels, Signal)>>,
}

impl Page {
    /// Returns an empty page. `jitter` is that of its [signals](Signal::jitter).
    pub(super) fn new(since: Timestamp, at: Timestamp, jitter: Option<u64>) -> Self {
        Self {
            metrics: BTreeMap::new(),
            at,
            since,
            common: String::new(),
            common_labels: Labels::empty(),
            template: Signal {
                jitter,
                ..Signal::new(Curve::Constant(0.0))
            },
            signals: None,
        }
    }

    /// Returns the series that `write` adds, in place of their text.
    pub(super) fn list(mut self, write: impl FnOnce(&mut Self)) -> Vec<(Labels, Signal)> {
        self.signals = Some(Vec::new());
        write(&mut self);
        self.signals.unwrap_or_default()
    }

    /// Adds `labels` to all series that are written from now on.
    pub(super) fn set_labels(&mut self, labels: &Pairs<'_>) {
        self.common.clear();
        write_pairs(&mut self.common, labels);
        self.common_labels = labels.iter().copied().collect();
        (self.template.life, self.template.housekeeping) = (None, None);
    }

    /// Assigns the series until the next [`Self::set_labels`] to a pod. With `housekeeping`, they have explicit timestamps.
    pub(super) fn set_pod(&mut self, life: Range<Timestamp>, housekeeping: Option<Housekeeping>) {
        (self.template.life, self.template.housekeeping) = (Some(life), housekeeping);
    }

    pub(super) fn constant(&mut self, name: &str, labels: &Pairs<'_>, value: f64) {
        self.add(name, labels, Curve::Constant(value));
    }

    pub(super) fn gauge(&mut self, name: &str, labels: &Pairs<'_>, max: f64) {
        self.add(name, labels, Curve::Gauge { max });
    }

    pub(super) fn counter(&mut self, name: &str, labels: &Pairs<'_>, max_rate: f64) {
        self.add(name, labels, Curve::Counter { max_rate });
    }

    /// Adds a histogram of one event per second.
    pub(super) fn histogram(&mut self, name: &str, labels: &Pairs<'_>) {
        let seed = xxh3_64(format!("{name}{}{labels:?}", self.common).as_bytes());
        let events = |share| Curve::Events { share, seed };
        let bucket = format!("{name}_bucket");
        let bounds = BOUNDS
            .iter()
            .map(|bound| (format!("{bound:?}"), bound / (bound + 0.02)));
        for (le, share) in bounds.chain(once(("+Inf".to_owned(), 1.0))) {
            let labels = [labels, &[("le", le.as_str())]].concat();
            self.add(&bucket, &labels, events(share));
        }
        self.add(&format!("{name}_count"), labels, events(1.0));
        self.counter(&format!("{name}_sum"), labels, 0.05);
    }

    pub(super) fn into_text(self) -> String {
        self.metrics.into_values().collect()
    }

    fn add(&mut self, name: &str, labels: &Pairs<'_>, curve: Curve) {
        let text = self.metrics.entry(name.to_owned()).or_default();
        let start = text.len();
        text.extend([name, "{", &self.common]);
        write_pairs(text, labels);
        // Removes the last comma, or the opening brace if there are no labels.
        if text.pop() == Some(',') {
            text.push('}');
        }
        let seed = xxh3_64(&text.as_bytes()[start..]);
        let signal = Signal {
            curve,
            seed,
            ..self.template.clone()
        };
        if let Some(signals) = &mut self.signals {
            text.clear();
            let pairs = self.common_labels.iter().chain(labels.iter().copied());
            signals.push((pairs.chain([(METRIC_NAME, name)]).collect(), signal));
        } else if let Some(housekeeping) = signal.housekeeping {
            let at = housekeeping.last(self.at).max(self.since);
            let _ = writeln!(text, " {} {}", signal.value(at), at.as_millis());
        } else {
            let _ = writeln!(text, " {}", signal.value(self.at));
        }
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
        let [since, started, at] = [4000, 5000, 9000].map(Timestamp::from_millis);
        let mut page = Page::new(since, at, None);
        page.constant("a", &[], 1.0);
        page.set_labels(&[("pod", "p")]);
        let housekeeping = Housekeeping {
            started,
            jitter: None,
        };
        page.set_pod(started..Timestamp::MAX, Some(housekeeping));
        page.counter("b_total", &[("x", "1")], 3.0);
        assert_eq!(page.into_text(), "a 1\nb_total{pod=\"p\",x=\"1\"} 0 5000\n");
    }
}
