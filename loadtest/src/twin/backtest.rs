//! A group that only Pleiades has, and that is never edited. After a trial, its backtest must have the firings that the ruler has recorded.
use std::collections::BTreeSet;

use serde_json::{Value, json};

use super::{
    intervals,
    observe::{Start, items},
    system::System,
    timeline::Difference,
};

/// The name of the group and of its alerts.
pub(super) const NAME: &str = "Steady";
/// The evaluation interval in milliseconds.
const INTERVAL: i64 = (super::INTERVAL * 1e3) as i64;
/// The milliseconds for which one evaluation can change the firings of the alerts on scraped series: their `for` or `keep_firing_for`, and one interval.
const MEMORY: i64 = (3 + 1) * INTERVAL;

/// The start and the end in milliseconds, and the labels.
type Firing = (i64, i64, String);

/// Returns the group, whose recording rule has results from the millisecond `since` on.
pub(super) fn group(since: i64) -> Value {
    let sum =
        format!("sum(load{{lane!=''}}) + time() % 18 and vector(time()) > {since} / 1000 - 1");
    // Without `lane`, the series are not compared with those of Prometheus.
    let alert = |expr: &str, hold: u32, kept: u32, note: &str| json!({"alert": NAME, "expr": expr, "for": intervals(hold), "keep_firing_for": intervals(kept), "labels": {"lane": "", "note": note}});
    json!({"name": NAME, "interval": format!("{INTERVAL}ms"), "rules": [
        {"record": "steady:sum", "expr": sum},
        alert("load{lane!=''} > 0", 2, 0, "{{ $labels.lane }} has {{ $value }}"),
        alert("up{lane!=''} == 0", 0, 3, "{{ $labels.lane }} is down"),
        alert("steady:sum > avg_over_time(steady:sum[6s])", 3, 1, "it rises"),
    ]})
}

fn millis(seconds: &Value) -> i64 {
    (seconds.as_f64().unwrap_or_default() * 1e3).round() as i64
}

/// Returns the number of firings up to the second `end`, and those that differ.
pub(super) async fn compare(
    system: &System,
    start: Start,
    end: f64,
) -> anyhow::Result<(usize, Vec<Difference>)> {
    let [first, last] = [start.0, start.0 + end].map(|seconds| seconds as i64 * 1000);
    let ask = async |path: &str, name: &str, value: String| {
        let value = String::from_iter(form_urlencoded::byte_serialize(value.as_bytes()));
        system
            .get(&format!(
                "/api/v1/{path}?start={}&end={}&{name}={value}",
                first / 1000,
                last / 1000
            ))
            .await
    };

    // A ruler waits for the first scrapes, while a backtest also evaluates the times at which only some targets had samples.
    let sums = ask("query", "query", "steady:sum[1h]".to_owned()).await?;
    let first_evaluation = &sums["result"][0]["values"][0][0];
    anyhow::ensure!(
        first_evaluation.is_number(),
        "the ruler has not recorded steady:sum"
    );
    // An alert with both `for` and `keep_firing_for` can remember an earlier beginning for ever, so it gets the ruler's history.
    let replayed_group = group(millis(first_evaluation));
    let comparable = first.max(millis(first_evaluation) + MEMORY);
    let firing = |labels: &Value, from: i64, to: i64| -> Firing {
        (
            from.max(comparable),
            to.min(last),
            format!("{} {}", labels["note"], labels["series"]),
        )
    };

    let (mut recorded, mut replayed) = (BTreeSet::new(), BTreeSet::new());
    for series in items(
        &ask(
            "query",
            "query",
            format!("ALERTS{{alertname='{NAME}', alertstate='firing'}}[1h]"),
        )
        .await?["result"],
    ) {
        let times = Vec::from_iter(items(&series["values"]).map(|point| millis(&point[0])));
        recorded.extend(
            times
                .chunk_by(|a, b| a + INTERVAL == *b)
                .map(|run| firing(&series["metric"], run[0], run[run.len() - 1] + INTERVAL)),
        );
    }
    for one in
        items(&ask("rules/backtest", "rules%5B%5D", replayed_group.to_string()).await?["rules"])
            .flat_map(|rule| items(&rule["firings"]))
    {
        replayed.insert(firing(
            &one["labels"],
            millis(&one["start"]),
            millis(&one["start"]) + millis(&one["seconds"]),
        ));
    }
    for all in [&mut recorded, &mut replayed] {
        all.retain(|(from, to, _)| from < to);
    }
    let describe = |one @ (from, to, labels): &Firing| Difference {
        at: *from as f64 / 1e3 - start.0,
        courses: Vec::new(),
        name: format!(
            "{labels} fires for {} ms only in the {}",
            to - from,
            if recorded.contains(one) {
                "ruler"
            } else {
                "backtest"
            }
        ),
    };
    Ok((
        recorded.len(),
        recorded
            .symmetric_difference(&replayed)
            .map(describe)
            .collect(),
    ))
}
