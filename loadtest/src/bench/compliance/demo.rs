//! The series that the compliance suite queries: three instances of PromLabs' demo service, as functions of time.
//!
//! Counters are reset regularly, and one series appears and disappears with staleness markers.
use model::Labels;
use xxhash_rust::xxh3::xxh3_64;

use crate::series::{Kind, Series, hash};

/// The upper bounds of the histograms' buckets.
const BOUNDS: [&str; 6] = ["0.01", "0.1", "0.5", "1", "2.5", "+Inf"];
/// The seconds after which a counter is reset.
const LIFE: f64 = 1700.0;

/// Returns the series of all instances.
pub(super) fn series() -> Vec<Series> {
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
            list.push(Series {
                labels,
                kind,
                seed,
                lifetime: Some(LIFE),
            });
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
        add("demo_num_cpus", &[], Kind::Constant(4.0));
        add("demo_disk_usage_bytes", &[], Kind::Bytes);
        add("demo_disk_total_bytes", &[], Kind::Constant(1e12));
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
        add("demo_is_holiday", &[], Kind::Flag);
        add("demo_items_shipped_total", &[], Kind::Events);
        for (method, path, status) in [
            ("GET", "/api/bar", "200"),
            ("GET", "/api/foo", "200"),
            ("GET", "/api/foo", "500"),
            ("POST", "/api/foo", "200"),
        ] {
            let labels = [("method", method), ("path", path), ("status", status)];
            let name = "demo_api_request_duration_seconds";
            let n_buckets = BOUNDS.len();
            for (index, le) in BOUNDS.into_iter().enumerate() {
                let labels = [&labels[..], &[("le", le)]].concat();
                add(
                    &format!("{name}_bucket"),
                    &labels,
                    Kind::Bucket { index, n_buckets },
                );
            }
            add(&format!("{name}_count"), &labels, Kind::Events);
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
        let of_it = |m: &&Series| matches!(m.kind, Kind::Intermittent);
        let values: Vec<_> = (0..40)
            .map(|i| list.iter().find(of_it).unwrap().value(f64::from(i) * 15.0))
            .collect();
        let markers = values.iter().flatten().filter(|v| v.is_nan()).count();
        assert_eq!((markers, values.iter().flatten().count()), (1, 21));
    }
}
