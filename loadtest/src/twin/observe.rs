//! Turns the answers of a system, and what its Alertmanager has received, into timelines.
use std::{collections::BTreeMap, ops::Range, time::Duration};

use serde_json::Value;

use super::{
    INTERVAL,
    system::System,
    timeline::{State, Timelines},
};

/// The metrics of the exporters whose values are compared. The others depend on the moment, and only have to be there.
const EXACT: [&str; 4] = ["up", "pushed", "probe_success", "probe_http_status_code"];
/// A series has a gap if its last sample is older than this many seconds: more than one sample is missing.
const MAX_AGE: f64 = 2.5 * INTERVAL;
/// The seconds between two points of the series.
const QUERY_STEP: f64 = 0.1 * INTERVAL;

/// Returns how many seconds the course of the thing `name` may differ because of phases: one interval for the scrape, one for the rules, and
/// the time of reloads and requests.
pub(super) fn tolerance(name: &str) -> f64 {
    let is_scraped = name.starts_with("series load") || name.starts_with("series up");
    INTERVAL * if is_scraped { 1.5 } else { 2.8 }
}

/// The series that are compared.
pub(super) struct Selection {
    selector: String,
    /// The query for their course.
    query: String,
}

impl Selection {
    /// All series of the lanes, except those that measure scrapes.
    pub(super) fn of_lanes() -> Self {
        let selector = r#"{lane!="", __name__!~"scrape_.*"}"#.to_owned();
        let query = selector.clone();
        Self { selector, query }
    }

    /// The series of a station, except those that depend on the moment. While its page is rejected, only those about the scrape count:
    /// Prometheus does not end the series before the error.
    pub(super) fn of_station(station: &str) -> Self {
        let of = |names: &str| format!(r#"{{station="{station}", __name__{names}}}"#);
        let selector = of(r#"!~"scrape_(duration_seconds|series_added)""#);
        let rejected = format!(
            "{} == 0 and {} > 0",
            of(r#"="up""#),
            of(r#"="scrape_samples_scraped""#)
        );
        let query = format!(
            "{selector} unless on () ({rejected}) or {}",
            of(r#"=~"up|scrape_samples_.*""#)
        );
        Self { selector, query }
    }
}

/// Converts Unix times to the seconds since the start of the script.
#[derive(Clone, Copy)]
pub(super) struct Start(pub(super) f64);

impl Start {
    pub(super) fn now(self) -> f64 {
        crate::now().as_seconds() - self.0
    }

    pub(super) async fn sleep_until(self, second: f64) {
        tokio::time::sleep(Duration::from_secs_f64((second - self.now()).max(0.0))).await;
    }

    fn parse(self, time: &Value) -> f64 {
        let time = chrono::DateTime::parse_from_rfc3339(time.as_str().unwrap_or_default());
        time.map_or(f64::NAN, |time| {
            time.timestamp_millis() as f64 / 1000.0 - self.0
        })
    }
}

pub(super) fn items(list: &Value) -> impl Iterator<Item = &Value> {
    list.as_array().into_iter().flatten()
}

/// Returns the rules of all groups in an answer of `/api/v1/rules`.
pub(super) fn all_rules(answer: &Value) -> impl Iterator<Item = &Value> {
    items(&answer["groups"])
        .filter(|group| group["name"] != super::backtest::NAME)
        .flat_map(|group| items(&group["rules"]))
}

/// Prints labels without the name of the metric and the external label.
fn text_of(labels: &Value) -> String {
    let labels: BTreeMap<_, _> = labels.as_object().into_iter().flatten().collect();
    let own = labels
        .iter()
        .filter(|(name, _)| !["__name__", "region"].contains(&name.as_str()));
    let pairs: Vec<_> = own.map(|(name, value)| format!("{name}={value}")).collect();
    format!("{{{}}}", pairs.join(", "))
}

/// Returns the rules and alerts in an answer of `/api/v1/rules`.
pub(super) fn rules(answer: &Value, start: Start) -> BTreeMap<String, State> {
    let mut states = BTreeMap::new();
    for rule in all_rules(answer) {
        let [query, hold, kept, error] =
            ["query", "duration", "keepFiringFor", "lastError"].map(|field| &rule[field]);
        let definition = format!(
            "{query} for {:?} kept {:?}, error {error}",
            hold.as_f64(),
            kept.as_f64()
        );
        let name = format!("rule {} {}", rule["name"], text_of(&rule["labels"]));
        states.insert(name, State::Text(definition));
        for alert in items(&rule["alerts"]) {
            let name = text_of(&alert["labels"]);
            // After a restart, an alert that keeps firing has the annotations of the current templates.
            let annotations = match &alert["keepFiringSince"] {
                Value::Null => text_of(&alert["annotations"]),
                _ => format!("kept, {}", alert["annotations"]["summary"]),
            };
            let (state, active_at) = (alert["state"].to_string(), start.parse(&alert["activeAt"]));
            states.insert(format!("state of {name}"), State::Text(state));
            states.insert(format!("activeAt of {name}"), State::Time(active_at));
            states.insert(format!("annotations of {name}"), State::Text(annotations));
        }
    }
    states
}

/// Returns the values of the selected series until the second `end`, with their ends and gaps. They may have gaps during `outages`.
pub(super) async fn series(
    system: &System,
    Selection { selector, query }: &Selection,
    start: Start,
    end: f64,
    outages: &[Range<f64>],
) -> anyhow::Result<Timelines> {
    let encoded =
        |query: &str| form_urlencoded::byte_serialize(query.as_bytes()).collect::<String>();
    let (from, to) = ((start.0 - 3.0 * INTERVAL).floor(), start.0 + end);
    let range = format!(
        "/api/v1/query_range?query={}&start={from}&end={to:.3}&step={QUERY_STEP}",
        encoded(query)
    );
    let raw = format!(
        "/api/v1/query?query={}&time={to:.3}",
        encoded(&format!("{selector}[1h]"))
    );
    let (range, raw) = (system.get(&range).await?, system.get(&raw).await?);
    let time = |point: &Value| point[0].as_f64().unwrap_or(f64::NAN) - start.0;
    let mut timelines = Timelines::default();
    for series in items(&range["result"]) {
        let metric = series["metric"]["__name__"].as_str().unwrap_or_default();
        let name = format!("series {metric}{}", text_of(&series["metric"]));
        let samples = items(&raw["result"]).filter(|other| other["metric"] == series["metric"]);
        let times: Vec<f64> = samples
            .flat_map(|series| items(&series["values"]))
            .map(time)
            .collect();
        let is_exact = series["metric"]["station"] != "exporters" || EXACT.contains(&metric);
        let mut previous = None;
        for point in items(&series["values"]) {
            let (at, value) = (time(point), point[1].as_str().unwrap_or_default());
            if let Some(previous) = previous.replace(at).filter(|p| at - p > 1.5 * QUERY_STEP) {
                timelines.set(&name, previous + QUERY_STEP, State::Absent);
            }
            let age = at
                - times
                    .iter()
                    .rfind(|sampled| **sampled <= at + 0.001)
                    .unwrap_or(&f64::MIN);
            // A gap that began before an outage goes on.
            let is_excused = outages.iter().any(|outage| {
                (outage.start..outage.end + MAX_AGE).contains(&at)
                    && at - age + MAX_AGE >= outage.start
            });
            let state = match metric {
                _ if age > MAX_AGE && !is_excused => State::Gap,
                "ALERTS_FOR_STATE" => State::Time(value.parse::<f64>()? + 0.5 - start.0),
                _ if is_exact => State::Text(value.to_owned()),
                _ => State::Text("present".to_owned()),
            };
            timelines.set(&name, at, state);
        }
        if let Some(last) = previous.filter(|last| end - last > 1.5 * QUERY_STEP) {
            timelines.set(&name, last + QUERY_STEP, State::Absent);
        }
    }
    Ok(timelines)
}

/// Returns which alerts fire at Alertmanager, and since when.
///
/// Prometheus lets the alerts of a removed rule expire. For it, `rules` are the timelines of its API, and an alert ends when it ends there.
pub(super) fn notifications(
    received: &[(f64, Value)],
    start: Start,
    rules: Option<&Timelines>,
) -> Timelines {
    let mut changes = BTreeMap::<String, Vec<(f64, State)>>::new();
    for (at, alert) in received {
        let at = at - start.0;
        let is_whole =
            alert["annotations"]["summary"].is_string() && alert["labels"]["region"] == "eu";
        let state = match start.parse(&alert["endsAt"]) > at {
            _ if !is_whole => State::Text(format!("incomplete: {alert}")),
            true => State::Time(start.parse(&alert["startsAt"])),
            false => State::Absent,
        };
        changes
            .entry(text_of(&alert["labels"]))
            .or_default()
            .push((at, state));
    }
    let mut timelines = Timelines::default();
    for (labels, mut changes) in changes {
        let listed = rules.map_or(&[][..], |rules| {
            rules.changes(&format!("state of {labels}"))
        });
        changes.extend(
            listed
                .iter()
                .filter(|(_, state)| *state == State::Absent)
                .cloned(),
        );
        changes.sort_by(|a, b| a.0.total_cmp(&b.0));
        // Alertmanager keeps the start of an alert that is sent again.
        changes.dedup_by(|a, b| matches!((&a.1, &b.1), (State::Time(_), State::Time(_))));
        for (at, state) in changes {
            timelines.set(&format!("notification of {labels}"), at, state);
        }
    }
    timelines
}

/// Returns what [`notifications`] would return if each alert that fires in the API, whose timelines are `rules`, had arrived.
pub(super) fn due_notifications(rules: &Timelines) -> Timelines {
    let (mut timelines, firing) = (Timelines::default(), State::Text(r#""firing""#.to_owned()));
    for name in rules.names() {
        let Some(labels) = name.strip_prefix("state of ") else {
            continue;
        };
        for (at, state) in rules.changes(name) {
            let sent = match state {
                State::Absent => State::Absent,
                _ if *state == firing => State::Time(*at),
                _ => continue,
            };
            timelines.set(&format!("notification of {labels}"), *at, sent);
        }
    }
    timelines
}
