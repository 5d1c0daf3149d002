//! The series of one pod of a web service, and how their values change from scrape to scrape.
use fastrand::Rng;
use model::Labels;

use crate::series::{PAGE_BYTES, Wave, fraction, hash};

/// The number of series of a pod.
pub(super) const N_SERIES: usize = 20;
/// The metric whose value is always 1.
pub(super) const CONSTANT: &str = "build_info";

/// The status codes with their shares of the requests.
const CODES: [(&str, f64); 4] = [("200", 0.95), ("400", 0.01), ("404", 0.038), ("500", 0.002)];
/// The buckets: the upper bound, the share of the requests above the previous bound, and their mean duration.
const BUCKETS: [(&str, f64, f64); 9] = [
    ("0.01", 0.2, 0.006),
    ("0.025", 0.3, 0.017),
    ("0.05", 0.25, 0.036),
    ("0.1", 0.15, 0.07),
    ("0.25", 0.07, 0.16),
    ("0.5", 0.02, 0.35),
    ("1.0", 0.007, 0.7),
    ("2.5", 0.0025, 1.6),
    ("+Inf", 0.0005, 4.0),
];
/// The metrics with one series, which follow the codes and the buckets.
const SINGLES: [&str; 7] = [
    "http_request_duration_seconds_sum",
    "http_request_duration_seconds_count",
    "process_cpu_seconds_total",
    "process_resident_memory_bytes",
    "go_goroutines",
    "cache_hit_ratio",
    CONSTANT,
];
const N_JOBS: u64 = 5;
const DAY_SECONDS: f64 = 86_400.0;
/// The mean time between two restarts of a container.
const RESTART_SECONDS: f64 = 5.0 * DAY_SECONDS;
const DAILY: Wave = Wave {
    period: DAY_SECONDS,
    phase: 0.0,
};

/// A pod, whose values depend only on its identity and the times of its scrapes.
pub(super) struct Pod {
    rng: Rng,
    /// The mean number of requests per second.
    traffic: f64,
    values: [f64; N_SERIES],
}

impl Pod {
    /// Creates the pod that is the successor number `generation` in the place `replica`, and returns it with its series.
    pub(super) fn new(replica: u64, generation: u64) -> (Self, Vec<Labels>) {
        let (seed, job) = (hash([replica, generation]), replica % N_JOBS);
        let [_, a, b, c] = (replica as u32).to_be_bytes();
        let instance = format!("10.{}.{b}.{c}:8080", a.wrapping_add(generation as u8));
        let series = |name: &str, own: Option<(&'static str, &str)>| {
            let mut labels = vec![
                ("__name__", name.to_owned()),
                ("job", format!("service-{job}")),
                ("instance", instance.clone()),
                ("namespace", format!("team-{}", job % 3)),
                ("node", format!("node-{}", seed % 30)),
                ("pod", format!("service-{job}-{:010x}", seed >> 24)),
            ];
            labels.extend(own.map(|(name, value)| (name, value.to_owned())));
            Labels::from_pairs(labels)
        };
        let codes = CODES.map(|(code, _)| series("http_requests_total", Some(("code", code))));
        let bucket = "http_request_duration_seconds_bucket";
        let buckets = BUCKETS.map(|(le, ..)| series(bucket, Some(("le", le))));
        let singles = SINGLES.map(|name| series(name, None));
        let pod = Self {
            rng: Rng::with_seed(seed),
            traffic: 10_f64.powf(3.0 * fraction(hash([replica]), 0) - 1.0),
            values: [0.0; N_SERIES],
        };
        (pod, [&codes[..], &buckets, &singles].concat())
    }

    /// Returns the values at the Unix time `at`, which is `seconds` after the previous scrape.
    pub(super) fn scrape(&mut self, at: f64, seconds: f64) -> [f64; N_SERIES] {
        let has_restarted = self.rng.f64() < seconds / RESTART_SECONDS;
        let mut values = if has_restarted {
            [0.0; N_SERIES]
        } else {
            self.values
        };
        let load = DAILY.gauge(1.0, 0.5, at) * (0.9 + 0.2 * self.rng.f64());
        let expected = self.traffic * load * seconds;
        let [
            ok,
            bad,
            missing,
            failed,
            buckets @ ..,
            sum,
            count,
            cpu,
            memory,
            goroutines,
            hit_ratio,
            constant,
        ] = &mut values;

        let mut n_requests = 0.0;
        for (bucket, (_, share, duration)) in buckets.iter_mut().zip(BUCKETS) {
            let n = self.count(expected * share);
            n_requests += n;
            *bucket += n_requests;
            *sum += n * duration * (0.8 + 0.4 * self.rng.f64());
        }
        *count += n_requests;
        let mut n_ok = n_requests;
        for (counter, (_, share)) in [bad, missing, failed].into_iter().zip(&CODES[1..]) {
            let n = self.count(n_requests * share).min(n_ok);
            *counter += n;
            n_ok -= n;
        }
        *ok += n_ok;

        let busy = (0.002 * seconds + 0.003 * n_requests) * (0.8 + 0.4 * self.rng.f64());
        *cpu = ((*cpu + busy) * 100.0).round() / 100.0;
        let usual = 5e7 + 2e6 * self.traffic * load;
        let drifted = *memory + 0.1 * (usual - *memory) + 0.02 * usual * (self.rng.f64() - 0.5);
        *memory = (drifted / PAGE_BYTES).round() * PAGE_BYTES;
        *goroutines = 20.0 + self.count(self.traffic * load);
        *hit_ratio = (900.0 + 50.0 * self.rng.f64()).round() / 1000.0;
        *constant = 1.0;
        self.values = values;
        values
    }

    /// Returns a random number of events with about the mean and the variance of a Poisson distribution.
    fn count(&mut self, mean: f64) -> f64 {
        if mean < 1.0 {
            return f64::from(self.rng.f64() < mean);
        }
        let deviation = (6.0 * mean).sqrt() * (self.rng.f64() - self.rng.f64());
        (mean + deviation).round().max(0.0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn counters_agree_with_each_other_and_rarely_reset() {
        let (mut pod, series) = Pod::new(3, 0);
        assert_eq!(series.len(), N_SERIES);
        let scrapes = (0..30 * 96).map(|i| pod.scrape(f64::from(i) * 900.0, 900.0));
        let scrapes = Vec::from_iter(scrapes);
        for values in &scrapes {
            assert!(values[4..13].is_sorted(), "{values:?}");
            assert_eq!([values[..4].iter().sum(), values[12]], [values[14]; 2]);
        }
        let has_reset = |pair: &&[[f64; N_SERIES]]| (0..16).any(|i| pair[1][i] < pair[0][i]);
        let n_resets = scrapes.windows(2).filter(has_reset).count();
        assert!((1..20).contains(&n_resets), "{n_resets} resets in 30 days");
    }
}
