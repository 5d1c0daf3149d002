//! Compares the raw samples of a sender and its receiver. Only timestamps count, since replicas measure their scrapes differently.
use std::collections::{BTreeMap, BTreeSet};

use harness::Series;

use super::{
    difference::{Difference, Flaw},
    outside::STAMPED_METRIC,
    settings::{EXTERNAL_LABEL, TARGET_LABEL},
};

/// Selects all samples of a trial.
pub(super) const QUERY: &str = r#"{__name__=~".+"}[1h]"#;
/// The milliseconds by which two replicas may differ about the time of a scrape. A scrape with the shortest interval starts no later after its slot.
pub(super) const MAX_SHIFT: i64 = 1800;

/// How samples are compared. Times are Unix milliseconds.
#[derive(Clone, Copy, Debug)]
pub(super) struct Terms {
    /// The beginning of the script.
    pub(super) origin: i64,
    /// Later samples do not count. They are only needed up to [`MAX_SHIFT`] after it.
    pub(super) cutoff: i64,
    /// A late scrape has its own timestamp, and a query may read another replica than the one that has sent.
    pub(super) has_replicas: bool,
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
    pub(super) differences: Vec<Difference>,
}

/// One series on both ends.
#[derive(Default)]
struct Pair {
    /// Whether its timestamps are the times of scrapes.
    has_scrape_times: bool,
    stored: BTreeSet<i64>,
    received: BTreeSet<i64>,
    /// What was received under several values of the external label.
    twice: BTreeSet<i64>,
}

/// Compares the results of [`QUERY`].
pub(super) fn compare(stored: &[Series], received: &[Series], terms: Terms) -> Comparison {
    let mut pairs = BTreeMap::<_, Pair>::new();
    for series in stored {
        let pair = pairs.entry(name(series)).or_default();
        pair.has_scrape_times =
            series.labels[TARGET_LABEL].is_string() && series.labels["__name__"] != STAMPED_METRIC;
        pair.stored.extend(times(series));
    }
    for series in received {
        let pair = pairs.entry(name(series)).or_default();
        for at in times(series) {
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
    fn add(&mut self, name: &str, pair: &Pair, terms: Terms) {
        self.n_samples += pair.stored.range(..=terms.cutoff).count();
        let mut missing = &pair.stored - &pair.received;
        let mut extra = &pair.received - &pair.stored;
        if terms.has_replicas && pair.has_scrape_times {
            self.n_shifted += remove_shifted(&mut missing, &mut extra, &pair.stored);
            if terms.has_kill {
                let n_before = extra.len();
                extra.retain(|at| neighbors(*at, &pair.stored).next().is_none());
                self.n_repeated += n_before - extra.len();
            }
        }
        let mut add = |flaw, times: &BTreeSet<i64>| {
            let times = Vec::from_iter(times.range(..=terms.cutoff).copied());
            self.differences
                .extend(Difference::of_samples(flaw, name, &times, terms.origin));
        };
        add(Flaw::Missing, &missing);
        add(Flaw::Extra, &extra);
        add(Flaw::Twice, &pair.twice);
    }
}

/// Removes each missing sample together with one extra sample of the same scrape. Returns how many there were.
fn remove_shifted(
    missing: &mut BTreeSet<i64>,
    extra: &mut BTreeSet<i64>,
    stored: &BTreeSet<i64>,
) -> usize {
    let n_before = extra.len();
    extra.retain(|at| !neighbors(*at, stored).any(|near| missing.remove(&near)));
    n_before - extra.len()
}

/// Returns the `stored` times next to `at` that may be those of the same scrape.
fn neighbors(at: i64, stored: &BTreeSet<i64>) -> impl Iterator<Item = i64> {
    let before = stored.range(at - MAX_SHIFT + 1..at).next_back();
    let after = stored.range(at..at + MAX_SHIFT).next();
    before.into_iter().chain(after).copied()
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
            labels: json!({TARGET_LABEL: "a", EXTERNAL_LABEL: region}),
            samples: times.iter().map(|at| (*at, "1".to_owned())).collect(),
        }
    }

    fn differences(stored: &[f64], received: &[Series], has_replicas: bool) -> Vec<String> {
        let terms = Terms {
            origin: 2000,
            cutoff: 10_000,
            has_replicas,
            has_kill: false,
        };
        let comparison = compare(&[series("", stored)], received, terms);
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
                r#"Missing at 0.0 s: 1 of {team="a"} from 2000 to 2000"#,
                r#"Extra at 8.0 s: 1 of {team="a"} from 10000 to 10000"#,
                r#"Twice at 4.0 s: 1 of {team="a"} from 6000 to 6000"#,
            ]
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
            has_replicas: true,
            has_kill: true,
        };
        let comparison = compare(
            &[series("", &[2.0, 10.0, 12.0])],
            &[series("a", &[2.0, 2.1, 6.0, 12.0])],
            terms,
        );
        let flaws = Vec::from_iter(comparison.differences.iter().map(|one| (one.flaw, one.at)));
        assert_eq!(
            (comparison.n_repeated, flaws),
            (1, vec![(Flaw::Missing, 10_000), (Flaw::Extra, 6000)])
        );
    }
}
