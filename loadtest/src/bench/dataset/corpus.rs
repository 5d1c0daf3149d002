//! The series that dashboard queries select: typical metrics of a few services, as functions of instance and time.
//!
//! An instance has [`SERIES`] series: request counters by path, code and method, histograms by path, gauges by container
//! and queue, and CPU seconds. A quarter of them are gauges, and counters grow at changing rates.
use model::Labels;

use crate::series::{Kind, Series, hash};

/// The number of series of an instance.
pub(super) const SERIES: usize = 1000;
/// The upper bounds of the histogram buckets.
pub(super) const BOUNDS: [&str; 12] = [
    "0.005", "0.01", "0.025", "0.05", "0.1", "0.25", "0.5", "1", "2.5", "5", "10", "+Inf",
];
const PATHS: usize = 25;
const CODES: [&str; 4] = ["200", "404", "500", "503"];
const METHODS: [&str; 3] = ["GET", "POST", "PUT"];
const N_CONTAINERS: usize = 125;
const N_QUEUES: usize = 125;
const MODES: [&str; 9] = [
    "user", "system", "idle", "iowait", "irq", "softirq", "steal", "nice", "guest",
];
const N_CPUS: usize = 11;

/// Returns the series of instance number `instance`.
pub(super) fn series(instance: usize) -> Vec<Series> {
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
        list.push(Series {
            labels,
            kind,
            seed: hash([instance as u64, seed as u64]),
            lifetime: None,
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
        for (index, bound) in BOUNDS.iter().enumerate() {
            let more = [label.clone(), ("le", (*bound).to_owned())];
            let name = "http_request_duration_seconds_bucket";
            let n_buckets = BOUNDS.len();
            add(name, &more, Kind::Bucket { index, n_buckets }, 1000 + path);
        }
        let (count, sum) = (
            "http_request_duration_seconds_count",
            "http_request_duration_seconds_sum",
        );

        add(
            count,
            std::slice::from_ref(&label),
            Kind::Events,
            1000 + path,
        );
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
    add("service_info", &version, Kind::Constant(1.0), 5000);
    list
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
            |m: &&Series| matches!(m.kind, Kind::Events | Kind::Bucket { .. } | Kind::Seconds);
        for series in all_series.iter().filter(counts) {
            let values: Vec<f64> = (0..100)
                .map(|i| series.value(f64::from(i) * 15.0).unwrap())
                .collect();
            assert!(values.is_sorted(), "{:?}", series.labels);
        }
    }
}
