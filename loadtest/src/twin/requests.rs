//! Counts the requests that each target gets, and has the targets that more requests would harm.
use std::{collections::BTreeMap, net::SocketAddr};

use serde_json::{Value, json};

use super::{INTERVAL, installation::Event, observe::Start, script::Script, timeline::Difference};

/// The shortest interval at which one ingester scrapes for all replicas, in seconds.
const SHARED_INTERVAL: f64 = 5.0;
/// The seconds of a collection of the serial exporter: usually, and after a hiccup.
const COLLECTION: f64 = 3.0;
const HICCUP: f64 = 7.0;

/// The Unix times of the requests for each path, of both systems.
pub(super) type Requests = BTreeMap<String, [Vec<f64>; 2]>;

/// An exporter that collects under a lock, and finishes even if its client has left.
#[derive(Debug, Default)]
pub(super) struct SerialExporter {
    free_at: f64,
    n_hiccups: u32,
}

impl SerialExporter {
    /// Returns after how many seconds a request at `now` is answered. There have been `n_hiccups` so far.
    pub(super) fn collect(&mut self, now: f64, n_hiccups: u32) -> f64 {
        let has_hiccup = std::mem::replace(&mut self.n_hiccups, n_hiccups) < n_hiccups;
        self.free_at = self.free_at.max(now) + if has_hiccup { HICCUP } else { COLLECTION };
        self.free_at - now
    }
}

/// Returns the job of a serial, a hanging and a failing target on the mock at `address`.
pub(super) fn job(address: SocketAddr) -> Value {
    let groups = ["serial", "hanging", "failing"].map(|kind| json!({"targets": [address], "labels": {"kind": kind, "__metrics_path__": format!("/fragile/{kind}")}}));
    let interval = format!("{SHARED_INTERVAL}s");
    json!({"job_name": "fragile", "scrape_interval": interval, "scrape_timeout": interval, "static_configs": groups})
}

/// Returns the targets that Pleiades has asked too often or too rarely up to the second `end`.
pub(super) fn differences(
    requests: &Requests,
    script: &Script,
    start: Start,
    end: f64,
) -> Vec<Difference> {
    let loses_ingester = script.events.iter().any(|(_, event)| matches!(event, Event::Kill { members, .. } if members[0].starts_with("ingester")));
    let difference = |(path, times): (&String, &[Vec<f64>; 2])| {
        let [theirs, ours] = times.each_ref().map(|times| {
            times
                .iter()
                .filter(|at| (start.0..start.0 + end).contains(at))
                .count()
        });
        let allowed = if path.starts_with("/fragile") {
            // Phases differ, and a takeover or a return repeats a slot. Prometheus also drifts while a target hangs.
            theirs.saturating_sub(2)..=theirs + 2 + 2 * usize::from(loses_ingester)
        } else {
            // Each replica and stand-in scrapes at such an interval, and an edit may change the phase.
            let n_scrapers = 1 + usize::from(script.is_cluster) + usize::from(loses_ingester);
            0..=n_scrapers * ((end / INTERVAL) as usize + script.n_steps)
        };
        (!allowed.contains(&ours)).then(|| Difference {
            at: end,
            name: format!("{path} got {ours} requests from Pleiades and {theirs} from Prometheus"),
            courses: Vec::new(),
        })
    };
    requests.iter().filter_map(difference).collect()
}
