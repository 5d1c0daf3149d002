//! Asks both servers the same.
use std::collections::BTreeMap;

use anyhow::{Context as _, ensure};
use futures::future::{join, try_join};
use model::{Labels, Matcher, Millis, Timestamp, format_duration};
use serde_json::Value;

use super::noise::{N_LASTING, N_STEPS, Track};
use crate::api::{self, Api, items, text};

/// The names of the servers, in the order of all pairs.
pub(super) const SIDES: [&str; 2] = ["Prometheus", "Pleiades"];
/// For so many intervals back, the beginning of a server's samples is looked for.
const MAX_AGE: i64 = 200;

/// The result of a query at each step.
pub(super) type Tracks = BTreeMap<Labels, Track>;

/// The two servers, and the times at which they are compared.
pub(super) struct Servers {
    pub(super) apis: [Api; 2],
    pub(super) end: Timestamp,
    pub(super) step: Millis,
    pub(super) ignored: Vec<Vec<Matcher>>,
}

/// Returns the data of both servers at `path`.
pub(super) async fn get(apis: &[Api; 2], path: &str) -> anyhow::Result<[Value; 2]> {
    Ok(try_join(apis[0].get(path), apis[1].get(path)).await?.into())
}

impl Servers {
    pub(super) fn before(&self, n_steps: i64) -> Timestamp {
        self.end - Millis::new(n_steps * self.step.as_millis())
    }

    pub(super) fn is_ignored(&self, labels: &Labels) -> bool {
        self.ignored
            .iter()
            .any(|selector| Matcher::all_match(selector, labels))
    }

    async fn range(&self, query: &str, start: Timestamp) -> [anyhow::Result<Value>; 2] {
        let [start, end] = [start, self.end].map(|at| at.as_seconds().to_string());
        let form = api::form(&[
            ("query", query),
            ("start", &start),
            ("end", &end),
            ("step", &format_duration(self.step)),
        ]);
        let ask = async |api: &Api| {
            Ok(api.call("query_range", Some(form.clone())).await?["data"]["result"].take())
        };
        join(ask(&self.apis[0]), ask(&self.apis[1])).await.into()
    }

    pub(super) async fn tracks(&self, query: &str) -> [anyhow::Result<Tracks>; 2] {
        let start = self.before(N_STEPS as i64 - 1);
        let track = |series: &Value| {
            let mut track = Track::default();
            for point in items(&series["values"])
                .iter()
                .chain(items(&series["histograms"]))
            {
                let step = (point[0].as_f64().unwrap_or_default() - start.as_seconds())
                    / self.step.as_seconds();
                track.0[(step.round() as usize).min(N_STEPS - 1)] =
                    text(point[1].get("count").unwrap_or(&point[1]))
                        .parse()
                        .ok();
            }
            (api::labels(&series["metric"]), track)
        };
        self.range(query, start).await.map(|result| {
            Ok(items(&result?)
                .iter()
                .map(track)
                .filter(|(labels, _)| !self.is_ignored(labels))
                .collect())
        })
    }

    /// Returns for how long each server has scraped, unless that is long. Fails if it is too short to see any difference.
    pub(super) async fn ages(&self) -> anyhow::Result<[Option<Millis>; 2]> {
        let mut ages = [None; 2];
        for (side, result) in self
            .range("count(up)", self.before(MAX_AGE))
            .await
            .into_iter()
            .enumerate()
        {
            let n_steps = items(&result.context(SIDES[side])?[0]["values"]).len() as i64;
            let (needed, span) = (N_LASTING as i64 + 2, |n: i64| self.end - self.before(n));
            ensure!(
                n_steps == 0 || n_steps >= needed,
                "{} has just begun to scrape; compare again in {}",
                SIDES[side],
                format_duration(span(needed - n_steps))
            );
            ages[side] = (n_steps <= MAX_AGE).then(|| span(n_steps));
        }
        Ok(ages)
    }
}
