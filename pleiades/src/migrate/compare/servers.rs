//! Asks both servers the same.
use std::collections::BTreeMap;

use anyhow::{Context as _, ensure};
use futures::future::try_join;
use model::{Labels, Matcher, Millis, Timestamp, format_duration};
use serde_json::Value;

use super::{
    noise::{N_LASTING, N_STEPS, Track},
    sides::Both,
};
use crate::api::{self, Api, items, text};

/// For so many intervals back, the beginning of a server's samples is looked for.
const MAX_AGE: i64 = 200;

/// The result of a query at each step.
pub(super) type Tracks = BTreeMap<Labels, Track>;

/// The two servers, and the times at which they are compared.
pub(super) struct Servers {
    pub(super) apis: Both<Api>,
    pub(super) end: Timestamp,
    pub(super) step: Millis,
    pub(super) ignored: Vec<Vec<Matcher>>,
}

/// Returns the data of both servers at `path`.
pub(super) async fn get(apis: &Both<Api>, path: &str) -> anyhow::Result<Both<Value>> {
    let (prometheus, pleiades) =
        try_join(apis.prometheus.get(path), apis.pleiades.get(path)).await?;
    Ok(Both {
        prometheus,
        pleiades,
    })
}

/// Fails if the addresses are swapped, or are those of one process. Either would hide what Pleiades lacks.
pub(super) async fn check_roles(apis: &Both<Api>) -> anyhow::Result<()> {
    let build = apis.pleiades.get("status/buildinfo").await?;
    ensure!(
        text(&build["goVersion"]).is_empty(),
        "--url is not the address of Pleiades; that of Prometheus belongs in --against"
    );
    // A team may not see this status.
    if let Ok(both) = get(apis, "status/runtimeinfo").await {
        ensure!(
            both.prometheus["startTime"] != both.pleiades["startTime"],
            "--url and --against are addresses of the same server"
        );
    }
    Ok(())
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

    async fn range(&self, query: &str, start: Timestamp) -> Both<anyhow::Result<Value>> {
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
        Both::from_fn(|side| ask(&self.apis[side])).join().await
    }

    pub(super) async fn tracks(&self, query: &str) -> Both<anyhow::Result<Tracks>> {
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
    pub(super) async fn ages(&self) -> anyhow::Result<Both<Option<Millis>>> {
        self.range("count(up)", self.before(MAX_AGE))
            .await
            .try_map(|side, result| {
                let n_steps = items(&result.context(side)?[0]["values"]).len() as i64;
                let (needed, span) = (N_LASTING as i64 + 2, |n: i64| self.end - self.before(n));
                ensure!(
                    n_steps == 0 || n_steps >= needed,
                    "{side} has just begun to scrape; compare again in {}",
                    format_duration(span(needed - n_steps))
                );
                Ok((n_steps <= MAX_AGE).then(|| span(n_steps)))
            })
    }
}
