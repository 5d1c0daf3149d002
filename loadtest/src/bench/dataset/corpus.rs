//! The series that dashboard queries select: typical metrics of a few services, as functions of instance and time.
//!
//! An instance has [`SERIES`] series: request counters by path, code and method, histograms by path, gauges by container
//! and queue, and CPU seconds. A quarter of them are gauges, and counters grow at changing rates.
use std::f64::consts::TAU;

use model::Labels;

use crate::fleet::{fraction, hash};

/// The number of series of an instance.
pub(super) const SERIES: usize = 1000;
/// The upper bounds of the histogram buckets.
pub(super) const BOUNDS: [&str; 12] = [
    "0.005", "0.01", "0.025", "0.05", "0.1", "0.25", "0.5", "1", "2.5", "5", "10", "+Inf",
];
/// The age of the counters at the first sample, in seconds, so that none seems to start at zero.
const SINCE_START: f64 = 86_400.0;
const PATHS: usize = 25;
const CODES: [&str; 4] = ["200", "404", "500", "503"];
const METHODS: [&str; 3] = ["GET", "POST", "PUT"];
const N_CONTAINERS: usize = 125;
const N_QUEUES: usize = 125;
const MODES: [&str; 9] = [
    "user", "system", "idle", "iowait", "irq", "softirq", "steal", "nice", "guest",
];
const N_CPUS: usize = 11;

/// The behaviour of the values of a series.
#[derive(Clone, Copy, Debug)]
enum Kind {
    /// A counter of events at a changing rate.
    Events,
    /// A counter of the events in the histogram bucket with this index.
    Bucket(usize),
    /// A counter of seconds with full precision.
    Seconds,
    /// A gauge in bytes.
    Bytes,
    /// A gauge with full precision.
    Level,
    /// Always 1.
    Info,
}

/// A series whose values are a function of its seed and the time.
#[derive(Clone, Debug)]
pub(super) struct SyntheticSeries {
    pub(super) labels: Labels,
    kind: Kind,
    seed: u64,
}

/// Returns the series of instance number `instance`.
pub(super) fn series(instance: usize) -> Vec<SyntheticSeries> {
    let mut list = Vec::with_capacity(SERIES);
    let mut add = |name: &str, more: &[(&'static str, String)], kind, seed: usize| {
        let mut labels = vec![
            ("__name__", name.to_owned()),
            ("job", format!("service-{}", instance % 5)),
            ("instance", format!("10.0.0.{instance}:8080")),
            ("namespace", format!("team-{}", instance % 3)),
            ("pod", format!("service-{}-{instance}", instance % 5)),
        ];
        labels.extend_from_slice(more);
        let labels = Labels::from_pairs(labels);
        list.push(SyntheticSeries {
            labels,
            kind,
            seed: hash([instance as u64, seed as u64]),
        });
    };
    for path in 0..PATHS {
        let label = ("path", format!("/api/v1/items/{path}"));
        for (c, code) in CODES.iter().enumerate() {
            for (m, method) in METHODS.iter().enumerate() {
                let more = [
                    label.clone(),
                    ("code", (*code).to_owned()),
                    ("method", (*method).to_owned()),
                ];
                let seed = (path * CODES.len() + c) * METHODS.len() + m;
                add("http_requests_total", &more, Kind::Events, seed);
            }
        }
        for (b, bound) in BOUNDS.iter().enumerate() {
            let more = [label.clone(), ("le", (*bound).to_owned())];
            let name = "http_request_duration_seconds_bucket";
            add(name, &more, Kind::Bucket(b), 1000 + path);
        }
        let (count, sum) = (
            "http_request_duration_seconds_count",
            "http_request_duration_seconds_sum",
        );
        let last = Kind::Bucket(BOUNDS.len() - 1);
        add(count, std::slice::from_ref(&label), last, 1000 + path);
        add(sum, &[label], Kind::Seconds, 1000 + path);
    }
    for i in 0..N_CONTAINERS {
        let label = [("container", format!("container-{i}"))];
        add("container_memory_bytes", &label, Kind::Bytes, 2000 + i);
    }
    for i in 0..N_QUEUES {
        let label = [("queue", format!("queue-{i}"))];
        add("queue_depth", &label, Kind::Level, 3000 + i);
    }
    for cpu in 0..N_CPUS {
        for (m, mode) in MODES.iter().enumerate() {
            let more = [("cpu", cpu.to_string()), ("mode", (*mode).to_owned())];
            let seed = 4000 + cpu * MODES.len() + m;
            add("cpu_seconds_total", &more, Kind::Seconds, seed);
        }
    }
    let version = [("version", format!("1.{}.0", instance % 4))];
    add("service_info", &version, Kind::Info, 5000);
    list
}

impl SyntheticSeries {
    /// Returns the value `seconds` after the first sample.
    pub(super) fn value(&self, seconds: f64) -> f64 {
        let seconds = SINCE_START + seconds;
        let part = |shift| fraction(self.seed, shift);
        let omega = TAU / (600.0 + part(32) * 3000.0);
        match self.kind {
            Kind::Events => self.events(seconds),
            Kind::Bucket(bound) => {
                let middle = part(8) * BOUNDS.len() as f64;
                let share = if bound + 1 == BOUNDS.len() {
                    1.0
                } else {
                    1.0 / (1.0 + (middle - bound as f64).exp())
                };
                (self.events(seconds) * share).floor()
            }
            Kind::Seconds => {
                let slope = 0.01 + part(0);
                slope
                    * (seconds
                        + (part(16).cos() - (omega * seconds + part(16)).cos()) / 2.0 / omega)
            }
            Kind::Bytes => {
                let noise = fraction(hash([self.seed, (seconds / 60.0) as u64]), 0);
                let size = 1e6 * (1.0 + 400.0 * part(0));
                (size * (1.0 + 0.3 * (omega * seconds).sin() + 0.05 * noise) / 4096.0).floor()
                    * 4096.0
            }
            Kind::Level => {
                let noise = fraction(hash([self.seed, seconds as u64]), 0);
                100.0 * part(0) * (1.0 + 0.5 * (omega * seconds).sin() + 0.1 * noise)
            }
            Kind::Info => 1.0,
        }
    }

    /// Returns the number of events after `seconds`.
    fn events(&self, seconds: f64) -> f64 {
        let (activity, phase) = (fraction(self.seed, 0), fraction(self.seed, 16) * TAU);
        let rate = 10_f64.powf(activity * 4.0 - 1.0);
        let omega = TAU / (600.0 + fraction(self.seed, 32) * 3000.0);
        // The integral of rate * (1 + sin(omega * t + phase) / 2).
        (rate * (seconds + (phase.cos() - (omega * seconds + phase).cos()) / (2.0 * omega))).floor()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_instance_has_a_thousand_series_and_its_counters_never_decrease() {
        let all_series = series(3);
        assert_eq!(all_series.len(), SERIES);
        let mut names: Vec<_> = all_series.iter().map(|m| &m.labels).collect();
        names.sort();
        names.dedup();
        assert_eq!(names.len(), SERIES);
        let counts =
            |m: &&SyntheticSeries| matches!(m.kind, Kind::Events | Kind::Bucket(_) | Kind::Seconds);
        for series in all_series.iter().filter(counts) {
            let values: Vec<f64> = (0..100)
                .map(|i| series.value(f64::from(i) * 15.0))
                .collect();
            assert!(values.is_sorted(), "{:?}", series.labels);
        }
    }
}
