//! The series that the compliance suite queries: three instances of PromLabs' demo service, as functions of time.
//!
//! Counters are reset regularly, and one series appears and disappears with staleness markers.
use std::f64::consts::TAU;

use model::{Labels, STALE_NAN};
use xxhash_rust::xxh3::xxh3_64;

use crate::fleet::{fraction, hash};

/// The upper bounds of the histograms' buckets.
const BOUNDS: [&str; 6] = ["0.01", "0.1", "0.5", "1", "2.5", "+Inf"];
/// The seconds after which a counter is reset.
const LIFE: f64 = 1700.0;

/// The behaviour of the values of a series.
#[derive(Clone, Copy, Debug)]
enum Kind {
    /// A gauge in bytes.
    Bytes,
    /// A counter of seconds.
    Seconds,
    /// A counter of the events in the histogram bucket with this index.
    Bucket(usize),
    /// A constant.
    Fixed(f64),
    /// A Unix timestamp that is updated every three minutes.
    LastSuccess,
    /// 1 for five minutes, then a staleness marker and no samples for five minutes.
    Intermittent,
    /// Randomly 0 or 1.
    Holiday,
}

/// A series whose values are a function of time.
#[derive(Clone, Debug)]
pub(super) struct DemoSeries {
    pub(super) labels: Labels,
    kind: Kind,
    seed: u64,
}

impl DemoSeries {
    /// Returns the value at a Unix time, or `None` if there is no sample.
    pub(super) fn value(&self, seconds: f64) -> Option<f64> {
        let noise = fraction(hash([self.seed, seconds as u64]), 0);
        let phase = fraction(self.seed, 0) * TAU;
        let swing = (seconds / 900.0 * TAU + phase).sin();
        let uptime = (seconds + fraction(self.seed, 16) * LIFE) % LIFE;
        let counter = |rate: f64| rate * (uptime + 40.0 * (1.0 + swing));
        Some(match self.kind {
            Kind::Bytes => (2.1e8 * (1.5 + swing) + 1e6 * noise).floor(),
            Kind::Seconds => counter(0.1 + fraction(self.seed, 32)) + 0.01 * noise,
            Kind::Bucket(n) => (counter(3.0) * (n + 1) as f64).floor(),
            Kind::Fixed(value) => value,
            Kind::LastSuccess => (seconds / 180.0).floor() * 180.0 + noise,
            Kind::Intermittent => match (seconds % 600.0) as u64 {
                0..300 => 1.0,
                300..315 => STALE_NAN,
                _ => return None,
            },
            Kind::Holiday => f64::from(u8::from(noise < 0.3)),
        })
    }
}

/// Returns the series of all instances.
pub(super) fn series() -> Vec<DemoSeries> {
    let mut list = Vec::new();
    for instance in 0..3 {
        let mut add = |name: &str, more: &[(&'static str, &str)], kind| {
            // All series of a histogram share one seed.
            let family = more.iter().filter(|(name, _)| *name != "le");
            let family: Vec<_> = family.map(|(_, value)| *value).collect();
            let family = if more.is_empty() {
                name.to_owned()
            } else {
                family.join(" ")
            };
            let mut labels = vec![
                ("__name__", name.to_owned()),
                (
                    "instance",
                    format!("demo.promlabs.com:{}", 10_000 + instance),
                ),
                ("job", "demo".to_owned()),
            ];
            labels.extend(
                more.iter()
                    .map(|(name, value)| (*name, (*value).to_owned())),
            );
            let labels = Labels::from_pairs(labels);
            let seed = hash([instance, xxh3_64(family.as_bytes())]);
            list.push(DemoSeries { labels, kind, seed });
        };
        for kind in ["used", "free", "buffers", "cached"] {
            add("demo_memory_usage_bytes", &[("type", kind)], Kind::Bytes);
        }
        for mode in ["idle", "system", "user"] {
            add(
                "demo_cpu_usage_seconds_total",
                &[("mode", mode)],
                Kind::Seconds,
            );
        }
        add("demo_num_cpus", &[], Kind::Fixed(4.0));
        add("demo_disk_usage_bytes", &[], Kind::Bytes);
        add("demo_disk_total_bytes", &[], Kind::Fixed(1e12));
        add(
            "demo_batch_last_success_timestamp_seconds",
            &[],
            Kind::LastSuccess,
        );
        add(
            "demo_batch_last_run_timestamp_seconds",
            &[],
            Kind::LastSuccess,
        );
        add("demo_intermittent_metric", &[], Kind::Intermittent);
        add("demo_is_holiday", &[], Kind::Holiday);
        add("demo_items_shipped_total", &[], Kind::Bucket(0));
        for (method, path, status) in [
            ("GET", "/api/bar", "200"),
            ("GET", "/api/foo", "200"),
            ("GET", "/api/foo", "500"),
            ("POST", "/api/foo", "200"),
        ] {
            let labels = [("method", method), ("path", path), ("status", status)];
            let name = "demo_api_request_duration_seconds";
            for (n, le) in BOUNDS.into_iter().enumerate() {
                let labels = [&labels[..], &[("le", le)]].concat();
                add(&format!("{name}_bucket"), &labels, Kind::Bucket(n));
            }
            add(
                &format!("{name}_count"),
                &labels,
                Kind::Bucket(BOUNDS.len() - 1),
            );
            add(&format!("{name}_sum"), &labels, Kind::Seconds);
        }
    }
    list
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn series_are_unique() {
        let list = series();

        let distinct: std::collections::BTreeSet<_> = list.iter().map(|m| &m.labels).collect();
        assert_eq!(distinct.len(), list.len());
    }

    #[test]
    fn an_intermittent_series_ends_with_one_staleness_marker() {
        let list = series();
        let of_it = |m: &&DemoSeries| matches!(m.kind, Kind::Intermittent);
        let values: Vec<_> = (0..40)
            .map(|i| list.iter().find(of_it).unwrap().value(f64::from(i) * 15.0))
            .collect();
        let markers = values.iter().flatten().filter(|v| v.is_nan()).count();
        assert_eq!((markers, values.iter().flatten().count()), (1, 21));
    }
}
