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

/// A number for each job, by the end of the hour.
type Counts = BTreeMap<(String, Timestamp), f64>;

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
    Ok(metric.lacks(range))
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

    fn lacks(&self, range: TimeRange) -> Vec<Lack> {
        let own = &self.n_samples.pleiades;
        let per_series = 2.0 + MAX_DELAY.as_seconds() / self.servers.step.as_seconds();
        let mut all = Vec::new();
        for (key, n_theirs) in &self.n_samples.prometheus {
            let (job, end) = (&key.0, key.1);
            let n_lacking = n_theirs - own.get(key).unwrap_or(&0.0);
            let noise = per_series * self.n_series.get(key).unwrap_or(&0.0);
            // Rare samples stay within the noise. A scrape at another moment would be in this hour or the next to it.
            let mut near = own.range((job.clone(), end - HOUR)..=(job.clone(), end + HOUR));
            if n_lacking > noise || (near.next().is_none() && end < range.end()) {
                let n_hours = (end - range.start() - Millis::new(1)).as_millis() / HOUR.as_millis();
                let start = range.start() + Millis::new(n_hours * HOUR.as_millis());
                all.push(Lack {
                    job: job.clone(),
                    range: TimeRange::between(start, end),
                    n_samples: n_lacking as u64,
                });
            }
        }
        all
    }
}
