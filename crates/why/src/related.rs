//! Finds what else has changed on some targets: the metrics that differ from their own past, and also from other targets or from yesterday.
use std::collections::{BTreeMap, BTreeSet};

use model::{BUCKET_LABEL, Labels, Matcher, Millis, QUANTILE_LABEL, Sample, TimeRange};
use rules::replay::ReplayError;

use crate::{
    Reference, Related, Result,
    reader::{Reader, steps},
    restrict::selector,
};

/// So many targets stand for each side.
const MAX_TARGETS: usize = 6;
/// The most series that the targets of one side may have.
const MAX_SERIES: usize = 50_000;
const MAX_RELATED: usize = 12;
/// The smallest [`distance`] that is named: that of 4 and 5.
const MIN_DISTANCE: f64 = 1.0 / 9.0;
const DAY: Millis = Millis::from_seconds(86_400);
const COUNTER_SUFFIXES: [&str; 3] = ["_total", "_count", "_sum"];
/// Metrics that describe a target or a time, and measure nothing.
const QUIET_SUFFIXES: [&str; 4] = [
    "_info",
    "_created",
    "_timestamp_seconds",
    "_start_time_seconds",
];

/// The level of each metric, as a mean over targets.
type Levels = BTreeMap<String, f64>;

/// Some targets. Pods are selected by their names, so that what cAdvisor and kube-state-metrics say about them is included.
struct Targets {
    key: &'static str,
    matchers: Vec<Matcher>,
}

/// The targets and times that are compared.
pub(crate) struct Comparison<'a> {
    /// The labels of the leaves that have changed, the most important first.
    pub(crate) affected: Vec<&'a Labels>,
    /// Those of all leaves that are present during the change.
    pub(crate) present: Vec<&'a Labels>,
    pub(crate) before: TimeRange,
    pub(crate) during: TimeRange,
    /// The selectors of the question, whose metrics are no news.
    pub(crate) asked: Vec<&'a [Matcher]>,
}

impl Comparison<'_> {
    pub(crate) fn run(&self, reader: &mut Reader<'_>) -> Result<Vec<Related>> {
        let Some((affected, others)) = self.targets() else {
            return Ok(Vec::new());
        };
        let now = affected.levels(reader, self.during)?;
        let before = affected.levels(reader, self.before)?;
        let (reference, elsewhere) = match &others {
            Some(others) => (Reference::OtherTargets, others.levels(reader, self.during)?),
            None => (
                Reference::Yesterday,
                affected.levels(
                    reader,
                    TimeRange::between(self.during.start() - DAY, self.during.end() - DAY),
                )?,
            ),
        };
        let mut moved = Vec::new();
        for (metric, value) in now.into_iter().filter(|(metric, _)| !self.is_asked(metric)) {
            let references = [
                elsewhere.get(&metric).map(|usual| (reference, *usual)),
                before.get(&metric).map(|usual| (Reference::Before, *usual)),
            ];
            let score = references
                .iter()
                .flatten()
                .map(|(_, usual)| distance(value, *usual))
                .fold(1.0, f64::min);
            let Some((reference, usual)) = references
                .into_iter()
                .flatten()
                .next()
                .filter(|_| score >= MIN_DISTANCE)
            else {
                continue;
            };
            let usual_query = match reference {
                Reference::OtherTargets => others.as_ref().map(|others| others.query(&metric, "")),
                Reference::Yesterday => Some(affected.query(&metric, " offset 1d")),
                Reference::Before => None,
            };
            let query = affected.query(&metric, "");
            let metric = metric.strip_suffix("_sum").unwrap_or(&metric).to_owned();
            moved.push((
                score,
                Related {
                    metric,
                    value,
                    query,
                    reference,
                    usual,
                    usual_query,
                },
            ));
        }
        moved.sort_by(|a, b| b.0.total_cmp(&a.0));
        Ok(moved
            .into_iter()
            .take(MAX_RELATED)
            .map(|(_, related)| related)
            .collect())
    }

    fn is_asked(&self, metric: &str) -> bool {
        self.asked
            .iter()
            .any(|matchers| matchers.contains(&Matcher::equal(model::METRIC_NAME, metric)))
    }

    /// Returns the affected targets, and the others of the same workload.
    fn targets(&self) -> Option<(Targets, Option<Targets>)> {
        let first = self.affected.first()?;
        let (key, within) = [("pod", "namespace"), ("instance", "job")]
            .into_iter()
            .find(|(key, _)| first.get(key).is_some())?;
        let is_sibling = |labels: &&&Labels| {
            ["job", "namespace", "container"]
                .iter()
                .all(|name| labels.value(name) == first.value(name))
        };
        let select = |leaves: &[&Labels], excluded: &BTreeSet<&str>| {
            let mut names = BTreeSet::new();
            for name in leaves
                .iter()
                .filter(is_sibling)
                .filter_map(|labels| labels.get(key))
                .filter(|name| !excluded.contains(name))
            {
                if names.insert(name) && names.len() == MAX_TARGETS {
                    break;
                }
            }
            names.first()?;
            let mut matchers =
                Vec::from_iter(first.get(within).map(|value| Matcher::equal(within, value)));
            matchers.push(Matcher::any_of(key, names).ok()?);
            Some(Targets { key, matchers })
        };
        let affected = BTreeSet::from_iter(self.affected.iter().map(|labels| labels.value(key)));
        Some((
            select(&self.affected, &BTreeSet::new())?,
            select(&self.present, &affected),
        ))
    }
}

impl Targets {
    /// Reads all metrics at once and computes their rates here, since `rate` drops the names that tell them apart.
    fn levels(&self, reader: &mut Reader<'_>, time: TimeRange) -> Result<Levels> {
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
        let steps = steps(time, 8);
        let series = reader.query(&format!("{all} > -Inf"), steps)?;
        let mut sums: BTreeMap<(&str, &str), (f64, BTreeSet<model::Timestamp>)> = BTreeMap::new();
        for one in &series {
            let metric = one.labels.metric_name();
            if metric.starts_with("scrape_")
                || QUIET_SUFFIXES.iter().any(|suffix| metric.ends_with(suffix))
            {
                continue;
            }
            let samples = if is_counter(metric) {
                one.samples
                    .windows(2)
                    .map(|pair| rate(pair[0], pair[1]))
                    .collect()
            } else {
                one.samples.clone()
            };
            for Sample { at, value } in samples {
                let (sum, times) = sums
                    .entry((metric, one.labels.value(self.key)))
                    .or_default();
                *sum += value;
                times.insert(at);
            }
        }
        let of_targets = Vec::from_iter(
            sums.into_iter()
                .map(|((metric, _), (sum, times))| (metric, sum / times.len() as f64)),
        );
        let mean = |all: &[(&str, f64)]| {
            (
                all[0].0.to_owned(),
                all.iter().map(|one| one.1).sum::<f64>() / all.len() as f64,
            )
        };
        let means = Levels::from_iter(of_targets.chunk_by(|a, b| a.0 == b.0).map(mean));
        let level = |(metric, mean): (&String, &f64)| {
            let level = mean / count_of(metric).map_or(Some(&1.0), |count| means.get(&count))?;
            level.is_finite().then(|| (metric.clone(), level))
        };
        Ok(means.iter().filter_map(level).collect())
    }

    fn query(&self, metric: &str, offset: &str) -> String {
        let series = |metric: &str| {
            let selector = selector(metric, self.matchers.clone());
            if is_counter(metric) {
                format!("rate({selector}[5m]{offset})")
            } else {
                format!("{selector}{offset}")
            }
        };
        match count_of(metric) {
            Some(count) => format!("sum({}) / sum({})", series(metric), series(&count)),
            None => format!("avg(sum by ({}) ({}))", self.key, series(metric)),
        }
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

/// Returns 0 for equal numbers, and 1 if only one of them is zero.
fn distance(a: f64, b: f64) -> f64 {
    if a == b {
        0.0
    } else {
        (a - b).abs() / (a.abs() + b.abs())
    }
}
