//! The metrics of one simulated process: daily waves, some noise, and the trouble of its workload.
use std::f64::consts::TAU;

use super::shop::{DAY, Fault, HOUR, Workload};

/// Takes the name, the labels and the value of a sample.
pub(super) type Emit<'e> = dyn FnMut(&str, &[(&str, &str)], f64) + 'e;

pub(super) const HISTOGRAM: &str = "http_request_duration_seconds";
const BOUNDS: [&str; 9] = [
    "0.01", "0.025", "0.05", "0.1", "0.25", "0.5", "1.0", "2.5", "+Inf",
];
/// A pod of the bad release has a series for each of this many orders.
const N_ORDERS: usize = 500;

/// A path that a process serves.
#[derive(Clone, Copy)]
pub(super) struct Route {
    pub(super) path: &'static str,
    /// Its share of the requests.
    pub(super) traffic: f64,
    /// How often its requests fail in good times, as a multiple of the mean.
    pub(super) failures: f64,
}

#[rustfmt::skip]
pub(super) const ROUTES: [Route; 3] = [
    Route { path: "/items", traffic: 0.6, failures: 0.5 },
    Route { path: "/cart",  traffic: 0.3, failures: 1.0 },
    Route { path: "/pay",   traffic: 0.1, failures: 4.0 },
];

/// A process that serves HTTP requests.
pub(super) struct Process {
    workload: Workload,
    seed: f64,
    pub(super) routes: [Route; 3],
    /// The paths of its requests to other services.
    paths: Vec<String>,
    /// The time up to which `totals` count.
    time: f64,
    /// The counters, in the order in which `sample` uses them.
    totals: Vec<f64>,
}

impl Process {
    pub(super) fn new(workload: Workload, number: usize) -> Self {
        let paths = if workload.fault == Fault::BadRelease {
            let orders = (81_000 + number * N_ORDERS..).take(N_ORDERS);
            orders.map(|id| format!("/orders/{id}")).collect()
        } else {
            vec!["/orders/:id".to_owned(), "/users/:id".to_owned()]
        };
        Self {
            workload,
            seed: number as f64,
            routes: ROUTES,
            paths,
            time: workload.since,
            totals: Vec::new(),
        }
    }

    /// Advances the counters to `time`, and emits all samples.
    #[rustfmt::skip]
    pub(super) fn sample(&mut self, time: f64, emit: &mut Emit<'_>) {
        let Workload { app, rate, latency, since, fault, .. } = self.workload;
        let elapsed = (time - self.time).max(0.0);
        self.time += elapsed;
        let mut n_counters = 0;
        let mut count = |per_second: f64| {
            n_counters += 1;
            self.totals.resize(self.totals.len().max(n_counters), 0.0);
            self.totals[n_counters - 1] += per_second * elapsed;
            self.totals[n_counters - 1]
        };
        let noise = |k: f64| {
            1.0 + 0.04 * (time / 97.0 + self.seed * k).sin() + 0.03 * (time / 41.0 + self.seed + k).sin() + 0.05 * (time / 1900.0 + rate).sin()
        };
        // From 0 for a healthy process to about 1.
        let trouble = match fault {
            Fault::BadRelease => noise(2.0) / (1.0 + ((since + 720.0 - time) / 130.0).exp()),
            Fault::Outage(peak) => 0.3 * (-((time - peak) / 900.0).powi(2)).exp(),
            _ => 0.0,
        };
        let requests = rate * (1.0 + 0.4 * ((time + 2.0 * HOUR) / DAY * TAU).cos()) * noise(1.0);
        let median = latency * noise(4.0) * (1.0 + 11.0 * trouble);
        let hundredths = |seconds: f64| (seconds * 100.0).round() / 100.0;

        for Route { path, traffic, failures } in self.routes {
            let failing = latency * 0.06 * noise(3.0) * failures + 0.11 * trouble;
            emit("http_requests_total", &[("code", "200"), ("route", path)], count(requests * traffic * (1.0 - failing)).round());
            emit("http_requests_total", &[("code", "500"), ("route", path)], count(requests * traffic * failing).round());
        }
        let mut n_observed = 0.0;
        let mut faster = 0.0;
        for bound in BOUNDS {
            let within = requests / (1.0 + (median / bound.parse::<f64>().expect("bounds are numbers")).powi(4));
            n_observed += count(within - faster).round();
            faster = within;
            emit("http_request_duration_seconds_bucket", &[("le", bound)], n_observed);
        }
        emit("http_request_duration_seconds_sum", &[], hundredths(count(requests * median)));
        emit("http_request_duration_seconds_count", &[], n_observed);
        emit("http_response_size_bytes_total", &[], count(requests * 4100.0 * noise(5.0)).round());
        emit("http_client_retries_total", &[], count(0.4 * noise(6.0) + 20.0 * trouble).round());
        for (i, path) in self.paths.iter().enumerate() {
            emit("http_client_requests_total", &[("path", path)], count(requests / self.paths.len() as f64 * noise(i as f64)).round());
        }
        emit("cache_hits_total", &[], count(requests * (0.9 - 0.5 * trouble)).round());
        emit("container_cpu_usage_seconds_total", &[("container", app)], hundredths(count(requests.sqrt() * 0.03 * (1.0 + 0.3 * trouble))));
        emit("container_memory_working_set_bytes", &[("container", app)], ((1.4e8 + rate * 3e5) * noise(7.0) * (1.0 + 1.8 * trouble)).round());
        emit("db_pool_connections_in_use", &[], (12.0 * noise(8.0) + 45.0 * trouble).min(50.0).round());
        emit("db_pool_wait_seconds", &[], ((1.2 * noise(11.0) + 420.0 * trouble) * 10.0).round() / 1e4);
        emit("go_goroutines", &[], (210.0 * noise(9.0) + 1400.0 * trouble).round());
        emit("process_open_fds", &[], (90.0 * noise(10.0)).round());
    }
}
