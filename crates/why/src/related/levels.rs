//! Reads the level of each metric that some targets have, and writes the queries that show these levels.
use std::collections::BTreeMap;

use model::{BUCKET_LABEL, MatchOp, Matcher, QUANTILE_LABEL, Sample, TimeRange, Timestamp};
use rules::replay::ReplayError;

use super::{restarts::Runs, shares::Shares};
use crate::{
    Result,
    reader::{Reader, steps},
    restrict::selector,
};

/// The most series that the targets of one side may have.
const MAX_SERIES: usize = 50_000;
const COUNTER_SUFFIXES: [&str; 3] = ["_total", "_count", "_sum"];
/// Metrics that describe a target or a time, and measure nothing.
const QUIET_SUFFIXES: [&str; 4] = [
    "_info",
    "_created",
    "_timestamp_seconds",
    "_start_time_seconds",
];

/// The level of each metric.
pub(super) type Levels = BTreeMap<String, Level>;

/// The values of each metric and target over time. Those of counters are rates.
type Sums<'a> = BTreeMap<(&'a str, &'a str), BTreeMap<Timestamp, f64>>;

/// The values of a metric in some time, each as a mean over targets.
#[derive(Clone, Copy)]
pub(super) struct Level {
    pub(super) mean: f64,
    pub(super) lowest: f64,
    pub(super) highest: f64,
}

/// What some targets have shown in some time.
pub(super) struct Readings {
    /// By metric and target.
    levels: BTreeMap<String, BTreeMap<String, Level>>,
    pub(super) shares: Shares,
}

/// Some targets. Pods are selected by their names, so that what cAdvisor and kube-state-metrics say about them is included.
pub(super) struct Targets {
    pub(super) key: &'static str,
    pub(super) matchers: Vec<Matcher>,
    pub(super) n_targets: usize,
    /// Whether they stand for what is usual.
    pub(super) is_reference: bool,
}

impl Targets {
    /// Reads all metrics at once and computes their rates here, since `rate` drops the names that tell them apart.
    pub(super) fn read(&self, reader: &mut Reader<'_>, time: TimeRange) -> Result<Readings> {
        let whole =
            [BUCKET_LABEL, QUANTILE_LABEL, "alertname"].map(|name| Matcher::equal(name, ""));
        let all = selector("", [&self.matchers[..], &whole].concat());
        let n_series = reader.count(&all, time.end())?;
        if n_series > MAX_SERIES {
            return Err(ReplayError::Failed(format!(
                "the targets have {n_series} series, and the limit is {MAX_SERIES}"
            )));
        }
        // The comparison drops native histograms and NaN.
        let steps = steps(time, (8 * MAX_SERIES / n_series.max(1)).min(60));
        let series = reader.query(&format!("{all} > -Inf"), steps)?;
        let mut runs = Runs::default();
        for one in &series {
            runs.add(one, is_counter(one.labels.metric_name()));
        }

        let (mut sums, mut shares) = (Sums::new(), Shares::default());
        for one in &series {
            let metric = one.labels.metric_name();
            // A recorded rate repeats its counter, and is too low on a new pod.
            if metric.starts_with("scrape_")
                || (metric.contains(':') && metric.contains("rate"))
                || (has_totals(metric) && one.labels.get("container").is_none())
                || QUIET_SUFFIXES.iter().any(|suffix| metric.ends_with(suffix))
            {
                continue;
            }
            let own = runs.samples(one, is_counter(metric));
            let samples = match is_counter(metric) {
                true => Vec::from_iter(own.windows(2).map(|pair| rate(pair[0], pair[1]))),
                false => own.to_vec(),
            };
            // The labels of cAdvisor change with each start of a container.
            if is_counter(metric) && count_of(metric).is_none() && !metric.starts_with("container_")
            {
                shares.add(&one.labels, samples.iter().map(|rate| rate.value).sum());
            }
            for Sample { at, value } in samples {
                let of_target = sums
                    .entry((metric, one.labels.value(self.key)))
                    .or_default();
                *of_target.entry(at).or_default() += value;
            }
        }

        let ends = ends_of_pods(&sums);
        sums.retain(|(metric, target), values| {
            let end = ends.get(target).copied().unwrap_or(Timestamp::MAX);
            // A target that was there for less than half of the time says little about what is usual.
            let n_alive = values.range(..=end).count();
            let is_brief = self.is_reference && 2 * n_alive < steps.iter().count();
            if metric.starts_with("container_")
                || (is_counter(metric) && !metric.starts_with("kube_"))
            {
                values.retain(|at, _| *at <= end);
            }
            !is_brief && !values.is_empty()
        });

        let mut levels = BTreeMap::<String, BTreeMap<_, _>>::new();
        for ((metric, target), values) in sums {
            let of_metric = levels.entry(metric.to_owned()).or_default();
            of_metric.insert(target.to_owned(), Level::over_time(&values));
        }
        Ok(Readings { levels, shares })
    }

    /// Returns the query of a metric's level.
    pub(super) fn query(&self, metric: &str, offset: &str) -> String {
        match count_of(metric) {
            Some(_) => self.total(metric, offset),
            None => format!(
                "avg(sum by ({}) ({}))",
                self.key,
                self.series(metric, offset)
            ),
        }
    }

    pub(super) fn total(&self, metric: &str, offset: &str) -> String {
        let sum = |metric: &str| format!("sum({})", self.series(metric, offset));
        match count_of(metric) {
            Some(count) => format!("{} / {}", sum(metric), sum(&count)),
            None => sum(metric),
        }
    }

    fn series(&self, metric: &str, offset: &str) -> String {
        let mut matchers = self.matchers.clone();
        if has_totals(metric) {
            matchers.extend(Matcher::new(MatchOp::NotEqual, "container", ""));
        }
        let selector = selector(metric, matchers);
        if is_counter(metric) {
            format!("rate({selector}[5m]{offset})")
        } else {
            format!("{selector}{offset}")
        }
    }
}

impl Readings {
    /// Returns the level of each metric, as a mean over its targets.
    ///
    /// A target that is down must not move the mean. So only those count that also have the metric at the `other_time`, unless all were replaced.
    pub(super) fn levels(&self, other_time: Option<&Self>) -> Levels {
        let mean = |(metric, own): (&String, &BTreeMap<String, Level>)| {
            let others = other_time.and_then(|other| other.levels.get(metric));
            let others =
                others.filter(|others| own.keys().any(|target| others.contains_key(target)));
            let is_counted =
                |target: &String| others.is_none_or(|others| others.contains_key(target));
            let counted = own.iter().filter(|(target, _)| is_counted(target));
            let levels = Vec::from_iter(counted.map(|(_, level)| *level));
            (metric.clone(), Level::over_targets(levels.into_iter()))
        };
        let means = Levels::from_iter(self.levels.iter().map(mean));

        let level = |(metric, own): (&String, &Level)| {
            let level = match count_of(metric) {
                Some(count) => Level::steady(own.mean / means.get(&count)?.mean),
                None => *own,
            };
            level.mean.is_finite().then(|| (metric.clone(), level))
        };
        means.iter().filter_map(level).collect()
    }
}

impl Level {
    fn over_targets(values: impl ExactSizeIterator<Item = Self>) -> Self {
        let n = values.len() as f64;
        let add = |a: Self, b: Self| Self {
            mean: a.mean + b.mean / n,
            lowest: a.lowest + b.lowest / n,
            highest: a.highest + b.highest / n,
        };
        values.fold(Self::steady(0.0), add)
    }

    fn over_time(values: &BTreeMap<Timestamp, f64>) -> Self {
        let all = values.values().copied();
        Self {
            mean: all.clone().sum::<f64>() / values.len() as f64,
            lowest: all.clone().fold(f64::INFINITY, f64::min),
            highest: all.fold(f64::NEG_INFINITY, f64::max),
        }
    }

    const fn steady(value: f64) -> Self {
        Self {
            mean: value,
            lowest: value,
            highest: value,
        }
    }
}

/// Returns the last step at which a counter of cAdvisor has risen, for each target that has such counters.
///
/// The last samples of a deleted pod linger, so that it would seem to be idle and to keep its memory.
fn ends_of_pods<'s>(sums: &Sums<'s>) -> BTreeMap<&'s str, Timestamp> {
    let mut ends = BTreeMap::new();
    for ((metric, target), rates) in sums {
        if metric.starts_with("container_") && is_counter(metric) {
            let last_rise = rates.iter().rfind(|(_, rate)| **rate > 0.0);
            let end = ends.entry(*target).or_insert(Timestamp::MIN);
            *end = last_rise.map_or(Timestamp::MIN, |(at, _)| *at).max(*end);
        }
    }
    ends
}

/// Returns true if cAdvisor also reports `metric` for whole pods and machines, without a `container`. A sum would count it twice.
fn has_totals(metric: &str) -> bool {
    metric.starts_with("container_") && !metric.starts_with("container_network_")
}

/// Names the level of a metric.
pub(super) fn quantity(metric: &str) -> String {
    match metric.strip_suffix("_sum") {
        Some(observed) => format!("the mean of {observed}"),
        None if is_counter(metric) => format!("the rate of {metric}"),
        None => metric.to_owned(),
    }
}

fn is_counter(metric: &str) -> bool {
    !metric.contains(':')
        && COUNTER_SUFFIXES
            .iter()
            .any(|suffix| metric.ends_with(suffix))
}

/// Returns the name of the count that belongs to the sum of a histogram or summary.
fn count_of(metric: &str) -> Option<String> {
    metric
        .strip_suffix("_sum")
        .map(|name| format!("{name}_count"))
}

fn rate(earlier: Sample, later: Sample) -> Sample {
    let increase = if later.value < earlier.value {
        later.value
    } else {
        later.value - earlier.value
    };
    Sample {
        at: later.at,
        value: increase / (later.at - earlier.at).as_seconds(),
    }
}
