//! Compares the raw samples of a sender and its receiver.
use std::collections::{BTreeMap, BTreeSet};

use harness::Series;

use super::{
    difference::{Difference, Flaw},
    outside::STAMPED_METRIC,
    settings::{EXTERNAL_LABEL, TARGET_LABEL},
};

/// Selects all samples of a trial.
pub(super) const QUERY: &str = r#"{__name__=~".+"}[1h]"#;

/// Each replica that scrapes a slot has its own values of these metrics.
const OF_REPLICA: [&str; 2] = ["scrape_duration_seconds", "scrape_series_added"];

/// How samples are compared. Times are Unix milliseconds.
#[derive(Clone, Debug)]
pub(super) struct Terms {
    /// The beginning of the script.
    pub(super) origin: i64,
    /// Later samples do not count. They are only needed up to the longest shift after it.
    pub(super) cutoff: i64,
    /// For each job, by how much two replicas may differ about the time of a scrape. A late scrape has its own timestamp, and a query may
    /// read another replica than the one that has sent. Empty without replicas.
    pub(super) max_shifts: BTreeMap<String, i64>,
    /// After a kill, another replica may repeat a scrape with its own timestamp.
    pub(super) has_kill: bool,
}

/// The raw samples of a sender against those of its receiver.
#[derive(Debug, Default)]
pub(super) struct Comparison {
    /// The number of samples that the sender has.
    pub(super) n_samples: usize,
    /// The number of those that the receiver has with the timestamp of another replica.
    pub(super) n_shifted: usize,
    /// The number of those that it has with the timestamps of two replicas.
    pub(super) n_repeated: usize,
    /// The number of those whose values are not compared, since they are [`OF_REPLICA`].
    pub(super) n_uncompared: usize,
    pub(super) differences: Vec<Difference>,
}

/// One series on both ends.
#[derive(Default)]
struct Pair {
    /// Set if its timestamps are the times of scrapes, which replicas may differ about.
    max_shift: Option<i64>,
    stored: BTreeSet<i64>,
    received: BTreeSet<i64>,
    /// What was received under several values of the external label.
    twice: BTreeSet<i64>,
    /// The stored values, unless replicas may differ about them.
    values: BTreeMap<i64, String>,
    /// What was received with another value.
    changed: BTreeSet<i64>,
}

/// Compares the results of [`QUERY`].
pub(super) fn compare(stored: &[Series], received: &[Series], terms: &Terms) -> Comparison {
    let mut pairs = BTreeMap::<_, Pair>::new();
    for series in stored {
        let pair = pairs.entry(name(series)).or_default();
        let has_scrape_times =
            series.labels[TARGET_LABEL].is_string() && series.labels["__name__"] != STAMPED_METRIC;
        let job = series.labels["job"].as_str().filter(|_| has_scrape_times);
        pair.max_shift = job.and_then(|job| terms.max_shifts.get(job).copied());
        pair.stored.extend(times(series));
        if pair.max_shift.is_none()
            || OF_REPLICA
                .iter()
                .all(|name| series.labels["__name__"] != *name)
        {
            let values = series.samples.iter().map(|(_, value)| value.clone());
            pair.values.extend(times(series).zip(values));
        }
    }
    for series in received {
        let pair = pairs.entry(name(series)).or_default();
        for (at, (_, value)) in times(series).zip(&series.samples) {
            if pair.values.get(&at).is_some_and(|stored| stored != value) {
                pair.changed.insert(at);
            }
            if !pair.received.insert(at) {
                pair.twice.insert(at);
            }
        }
    }
    let mut comparison = Comparison::default();
    for (name, pair) in &pairs {
        comparison.add(name, pair, terms);
    }
    comparison
}

impl Comparison {
    fn add(&mut self, name: &str, pair: &Pair, terms: &Terms) {
        let n_samples = pair.stored.range(..=terms.cutoff).count();
        self.n_samples += n_samples;
        self.n_uncompared += n_samples - pair.values.range(..=terms.cutoff).count();
        let mut missing = &pair.stored - &pair.received;
        let mut extra = &pair.received - &pair.stored;
        extra.retain(|at| {
            let is_shifted = pair.neighbors(*at).any(|near| missing.remove(&near));
            let is_repeated = !is_shifted && terms.has_kill && pair.neighbors(*at).next().is_some();
            self.n_shifted += usize::from(is_shifted);
            self.n_repeated += usize::from(is_repeated);
            !is_shifted && !is_repeated
        });
        let mut add = |flaw, times: &BTreeSet<i64>| {
            let times = Vec::from_iter(times.range(..=terms.cutoff).copied());
            self.differences
                .extend(Difference::of_samples(flaw, name, &times, terms.origin));
        };
        add(Flaw::Missing, &missing);
        add(Flaw::Extra, &extra);
        add(Flaw::Twice, &pair.twice);
        add(Flaw::Changed, &pair.changed);
    }
}

impl Pair {
    /// Returns the stored times next to `at` that may be those of the same scrape.
    fn neighbors(&self, at: i64) -> impl Iterator<Item = i64> {
        let (before, after) = (
            self.stored.range(..at).next_back(),
            self.stored.range(at..).next(),
        );
        let is_near = move |near: &i64| self.max_shift.is_some_and(|max| (near - at).abs() < max);
        before.into_iter().chain(after).copied().filter(is_near)
    }
}

fn times(series: &Series) -> impl Iterator<Item = i64> {
    series
        .samples
        .iter()
        .map(|(seconds, _)| (seconds * 1000.0).round() as i64)
}

/// Returns the sorted labels of `series`, except the external one.
fn name(series: &Series) -> String {
    let labels = series.labels.as_object().into_iter().flatten();
    let mut labels: Vec<_> = labels
        .filter(|(name, _)| *name != EXTERNAL_LABEL)
        .map(|(name, value)| format!("{name}={value}"))
        .collect();
    labels.sort();
    format!("{{{}}}", labels.join(", "))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn series(region: &str, times: &[f64]) -> Series {
        Series {
            labels: json!({"job": "a", TARGET_LABEL: "a", EXTERNAL_LABEL: region}),
            samples: times.iter().map(|at| (*at, "1".to_owned())).collect(),
        }
    }

    fn differences(stored: &[f64], received: &[Series], has_replicas: bool) -> Vec<String> {
        let terms = Terms {
            origin: 2000,
            cutoff: 10_000,
            max_shifts: BTreeMap::from_iter(has_replicas.then(|| ("a".to_owned(), 1800))),
            has_kill: false,
        };
        let comparison = compare(&[series("", stored)], received, &terms);
        comparison
            .differences
            .iter()
            .map(Difference::to_string)
            .collect()
    }

    #[test]
    fn missing_extra_and_doubled_samples_are_named_up_to_the_cutoff() {
        let received = [series("a", &[4.0, 6.0]), series("b", &[6.0, 8.0, 10.0])];
        assert_eq!(
            differences(&[2.0, 4.0, 6.0, 8.0, 12.0], &received, true),
            [
                r#"Missing at 0.0 s: 1 of {job="a", team="a"} from 2000 to 2000"#,
                r#"Extra at 8.0 s: 1 of {job="a", team="a"} from 10000 to 10000"#,
                r#"Twice at 4.0 s: 1 of {job="a", team="a"} from 6000 to 6000"#,
            ]
        );
    }

    #[test]
    fn another_value_is_a_difference() {
        let mut received = series("a", &[2.0, 4.0]);
        received.samples[1].1 = "2".to_owned();
        assert_eq!(
            differences(&[2.0, 4.0], &[received], true),
            [r#"Changed at 2.0 s: 1 of {job="a", team="a"} from 4000 to 4000"#]
        );
    }

    #[test]
    fn a_scrape_may_have_the_time_of_another_replica_but_not_of_both() {
        let count = |received, has_replicas| {
            differences(&[2.0, 10.0], &[series("a", received)], has_replicas).len()
        };
        assert_eq!(count(&[2.1, 10.1], true), 0);
        assert_eq!(count(&[2.0, 2.1, 10.0], true), 1);
        assert_eq!(count(&[2.1, 10.0], false), 2);
        assert_eq!(count(&[3.2, 10.0], true), 0);
    }

    #[test]
    fn a_kill_excuses_a_repeated_scrape_but_no_other_sample() {
        let terms = Terms {
            origin: 0,
            cutoff: 20_000,
            max_shifts: [("a".to_owned(), 1800)].into(),
            has_kill: true,
        };
        let comparison = compare(
            &[series("", &[2.0, 10.0, 12.0])],
            &[series("a", &[2.0, 2.1, 6.0, 12.0])],
            &terms,
        );
        let flaws = Vec::from_iter(comparison.differences.iter().map(|one| (one.flaw, one.at)));
        assert_eq!(
            (comparison.n_repeated, flaws),
            (1, vec![(Flaw::Missing, 10_000), (Flaw::Extra, 6000)])
        );
    }
}
