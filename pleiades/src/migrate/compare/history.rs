//! Finds the hours of which Pleiades lacks samples that Prometheus has. Both count the samples of each metric, by job and hour.
use std::collections::BTreeMap;

use model::{JOB_LABEL, METRIC_NAME, Matcher, Millis, TimeRange, Timestamp, format_duration};
use serde_json::Value;

use super::{servers::Servers, sides::Both};
use crate::api::{self, Api, items, text};

const HOUR: Millis = Millis::from_seconds(3600);
/// The number of samples that one query should count.
const SAMPLES_PER_QUERY: f64 = 50e6;
/// The most hours of one query. Servers refuse more than 11,000 steps.
const MAX_HOURS: i64 = 10_000;
/// The two servers may begin to scrape a series this much apart, besides a scrape at each end of an hour.
const MAX_DELAY: Millis = Millis::from_seconds(10);

/// A job and the end of an hour.
type Key = (String, Timestamp);
type Counts = BTreeMap<Key, f64>;

/// Samples of one metric that Pleiades lacks.
pub(super) struct Lack {
    pub(super) job: String,
    pub(super) range: TimeRange,
    pub(super) n_samples: u64,
}

/// Consecutive windows of equal length.
#[derive(Clone, Copy)]
struct Windows {
    start: Timestamp,
    length: Millis,
    count: i64,
}

impl Windows {
    fn end(self) -> Timestamp {
        self.start + Millis::new(self.count * self.length.as_millis())
    }
}

/// The comparison of one metric.
struct Metric<'s> {
    servers: &'s Servers,
    selector: Vec<Matcher>,
    /// The selectors of its ignored series.
    ignored: Vec<Vec<Matcher>>,
    n_samples: Both<Counts>,
    /// The number of series in Prometheus, where Pleiades has fewer samples.
    n_series: Counts,
}

/// Returns what Pleiades lacks of the metric `name` in `range`.
pub(super) async fn lacks(
    servers: &Servers,
    name: &str,
    range: TimeRange,
) -> anyhow::Result<Vec<Lack>> {
    let selector = vec![Matcher::equal(METRIC_NAME, name)];
    let mut ignored = Vec::new();
    for matchers in &servers.ignored {
        let (names, others): (Vec<Matcher>, Vec<Matcher>) = matchers
            .iter()
            .cloned()
            .partition(|one| one.name() == METRIC_NAME);
        if names.iter().all(|matcher| matcher.matches(name)) {
            ignored.push([selector.clone(), others].concat());
        }
    }
    let mut metric = Metric {
        servers,
        selector,
        ignored,
        n_samples: Both::default(),
        n_series: Counts::new(),
    };
    metric.count(range).await?;
    Ok(find_lacks(
        &metric.n_samples,
        &metric.n_series,
        servers.step,
        range,
    ))
}

impl Metric<'_> {
    /// Counts the samples of the whole range, in queries that grow while they are cheap and shrink when they fail.
    async fn count(&mut self, range: TimeRange) -> anyhow::Result<()> {
        let (mut start, mut n_hours) = (range.start(), 24);
        while start < range.end() {
            let length = HOUR.min(range.end() - start);
            let n_left = (range.end() - start).as_millis() / length.as_millis();
            let count = n_hours.min(n_left);
            let windows = Windows {
                start,
                length,
                count,
            };
            match self.count_windows(windows).await {
                Ok(n_samples) => {
                    let growth = (SAMPLES_PER_QUERY / n_samples.max(1.0)).min(4.0);
                    n_hours = ((count as f64 * growth) as i64).clamp(1, MAX_HOURS);
                    start = windows.end();
                }
                Err(error) if count == 1 || error.is::<fetch::FetchError>() => return Err(error),
                Err(_) => n_hours = (count / 4).max(1),
            }
        }
        Ok(())
    }

    /// Returns the number of samples in Prometheus.
    async fn count_windows(&mut self, windows: Windows) -> anyhow::Result<f64> {
        let apis = &self.servers.apis;
        let asked = Both::from_fn(|side| self.ask(&apis[side], "sum", windows));
        let both = asked
            .join()
            .await
            .try_map(|side, counts| counts.map_err(|error| error.context(side)))?;
        let has_fewer = |(key, n): (_, &f64)| both.pleiades.get(key).is_none_or(|own| own < n);
        if both.prometheus.iter().any(has_fewer) {
            let n_series = self.ask(&apis.prometheus, "count", windows).await?;
            self.n_series.extend(n_series);
        }
        let n_samples = both.prometheus.values().sum();
        self.n_samples.prometheus.extend(both.prometheus);
        self.n_samples.pleiades.extend(both.pleiades);
        Ok(n_samples)
    }

    async fn ask(&self, api: &Api, aggregation: &str, windows: Windows) -> anyhow::Result<Counts> {
        let length = format_duration(windows.length);
        let counted = |matchers: &Vec<Matcher>| {
            format!("count_over_time({}[{length}])", api::selector_of(matchers))
        };
        let terms: Vec<String> = [&self.selector]
            .into_iter()
            .chain(&self.ignored)
            .map(counted)
            .collect();
        let form = api::form(&[
            (
                "query",
                format!("{aggregation} by (job) ({})", terms.join(" unless ")),
            ),
            (
                "start",
                (windows.start + windows.length).as_seconds().to_string(),
            ),
            ("end", windows.end().as_seconds().to_string()),
            ("step", length.clone()),
        ]);
        let answer = api.call("query_range", Some(form)).await?;
        let mut counts = Counts::new();
        for series in items(&answer["data"]["result"]) {
            let job = text(&series["metric"][JOB_LABEL]);
            let entry = |point: &Value| {
                Some((
                    (job.to_owned(), api::time(&point[0])),
                    text(&point[1]).parse().ok()?,
                ))
            };
            counts.extend(items(&series["values"]).iter().filter_map(entry));
        }
        Ok(counts)
    }
}

/// Returns the hours of `range` in which Pleiades has too few samples. `step` is the scrape interval.
fn find_lacks(
    n_samples: &Both<Counts>,
    n_series: &Counts,
    step: Millis,
    range: TimeRange,
) -> Vec<Lack> {
    let (own, mut all) = (&n_samples.pleiades, Vec::new());
    let per_series = 2.0 + MAX_DELAY.as_seconds() / step.as_seconds();
    let near = |(job, end): &Key| (job.clone(), *end - HOUR)..=(job.clone(), *end + HOUR);
    let n_lacking = |key: &Key| n_samples.prometheus[key] - own.get(key).unwrap_or(&0.0);
    let is_gap = |key: &Key| {
        let noise = per_series * n_series.get(key).unwrap_or(&0.0);
        // Rare samples stay within the noise. A scrape at another moment would be in this hour or the next to it.
        n_lacking(key) > noise || (own.range(near(key)).next().is_none() && key.1 < range.end())
    };
    for key @ (job, end) in n_samples.prometheus.keys() {
        // A gap may reach into the hours beside it by less than the noise.
        let mut hours = n_samples.prometheus.range(near(key));
        if n_lacking(key) > 0.0 && hours.any(|(hour, _)| is_gap(hour)) {
            let n_hours = (*end - range.start() - Millis::new(1)).as_millis() / HOUR.as_millis();
            let start = range.start() + Millis::new(n_hours * HOUR.as_millis());
            all.push(Lack {
                job: job.clone(),
                range: TimeRange::between(start, *end),
                n_samples: n_lacking(key) as u64,
            });
        }
    }
    all
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_gap_includes_its_few_samples_in_the_hours_beside_it() {
        let at = |hour: i64| Timestamp::from_millis(hour * HOUR.as_millis());
        let counts = |all: [f64; 7]| -> Counts {
            let keys = (1..).map(|hour| ("job".to_owned(), at(hour)));
            keys.zip(all).collect()
        };
        let n_samples = Both {
            prometheus: counts([60.0; 7]),
            pleiades: counts([59.0, 59.0, 42.0, 58.0, 60.0, 58.0, 60.0]),
        };
        let (step, range) = (Millis::from_seconds(60), TimeRange::between(at(0), at(7)));
        let all = find_lacks(&n_samples, &counts([1.0; 7]), step, range);
        let found = Vec::from_iter(all.iter().map(|one| (one.range.end(), one.n_samples)));
        assert_eq!(found, [(at(2), 1), (at(3), 18), (at(4), 2)]);
    }
}
