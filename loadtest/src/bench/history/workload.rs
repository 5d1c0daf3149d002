//! The history as remote write requests: pods that are scraped at a fixed interval, and replaced when they have lived their time.
use std::{ops::Range, rc::Rc};

use anyhow::ensure;
use bytes::Bytes;
use harness::write_request;
use model::{Labels, Millis, STALE_NAN, Timestamp};

use super::{
    pod::{CONSTANT, N_SERIES, Pod},
    server::RETENTION_DAYS,
};
use crate::{
    duration,
    series::{fraction, hash},
};

/// The time that concurrent requests cover. Prometheus rejects samples that are an hour older than its newest one.
const ROUND: Millis = Millis::from_seconds(3600);
/// The number of samples in a request, unless one pod has more in a round.
const SAMPLES_PER_REQUEST: usize = 10_000;
/// One in this many scrapes is a few milliseconds late.
const LATE_EVERY: u64 = 50;

/// The size of the history.
#[derive(Clone, Debug, clap::Args)]
pub(super) struct WorkloadArgs {
    /// The number of days, which end now.
    #[arg(long, default_value_t = 30, value_parser = clap::value_parser!(u16).range(1..i64::from(RETENTION_DAYS)))]
    days: u16,
    /// The number of series at any time. Each pod has 20.
    #[arg(long, default_value_t = 400, value_parser = clap::value_parser!(u32).range(1..))]
    series: u32,
    /// The interval between samples, from 1s to 1h.
    #[arg(long, default_value = "30s", value_parser = duration)]
    interval: Millis,
    /// How long a pod lives until one with other labels replaces it. By default, pods live forever.
    #[arg(long, value_parser = duration)]
    churn: Option<Millis>,
}

/// A history, which is the same each time that it is generated.
pub(super) struct Workload {
    /// A time after the newest sample.
    pub(super) end: Timestamp,
    pub(super) interval: Millis,
    n_replicas: u64,
    /// The number of scrapes of each replica.
    n_scrapes: u64,
    /// The number of scrapes of each pod.
    lifetime: Option<u64>,
}

/// A place in a deployment, which one pod after the other takes.
struct Replica {
    number: u64,
    generation: u64,
    pod: Pod,
    series: Rc<[Labels]>,
}

/// Consecutive scrapes of one pod.
struct Scrapes {
    series: Rc<[Labels]>,
    /// The time in milliseconds and the values of each scrape.
    rows: Vec<(i64, [f64; N_SERIES])>,
}

impl Workload {
    pub(super) fn new(args: &WorkloadArgs, now: Timestamp) -> anyhow::Result<Self> {
        let interval = args.interval;
        ensure!(
            (Millis::from_seconds(1)..=ROUND).contains(&interval),
            "--interval must be from 1s to 1h"
        );
        ensure!(
            args.churn.is_none_or(|churn| churn >= interval),
            "--churn must be at least --interval"
        );
        let in_scrapes = |time: Millis| (time.as_millis() / interval.as_millis()) as u64;
        Ok(Self {
            end: Timestamp::from_millis(now.as_millis() / 60_000 * 60_000),
            interval,
            n_replicas: u64::from(args.series).div_ceil(N_SERIES as u64),
            n_scrapes: in_scrapes(Millis::from_seconds(i64::from(args.days) * 86_400)),
            lifetime: args.churn.map(in_scrapes),
        })
    }

    pub(super) fn span(&self) -> Millis {
        Millis::new(self.n_scrapes as i64 * self.interval.as_millis())
    }

    /// Returns the number of samples without staleness markers.
    pub(super) fn n_samples(&self) -> u64 {
        self.n_replicas * self.n_scrapes * N_SERIES as u64
    }

    /// Returns a query that counts the scrapes of all pods at [`Self::end`], and its result.
    pub(super) fn census(&self) -> (String, f64) {
        let seconds = (self.span() + self.interval).as_millis() / 1000;
        let text = format!("sum(count_over_time({CONSTANT}[{seconds}s]))");
        (text, (self.n_replicas * self.n_scrapes) as f64)
    }

    /// Returns the requests in the order of time. Those of one round have different series, and may be sent concurrently.
    pub(super) fn rounds(&self) -> impl Iterator<Item = Vec<Bytes>> {
        let per_round = (ROUND.as_millis() / self.interval.as_millis()) as usize;
        let per_request = (SAMPLES_PER_REQUEST / N_SERIES / per_round).max(1);
        let replicas = (0..self.n_replicas).map(|number| Replica::new(number, 0));
        let mut replicas = Vec::from_iter(replicas);
        (0..self.n_scrapes).step_by(per_round).map(move |first| {
            let scrapes = first..self.n_scrapes.min(first + per_round as u64);
            let requests = replicas.chunks_mut(per_request).map(|replicas| {
                let replicas = replicas.iter_mut();
                let scraped = replicas.flat_map(|replica| self.scrape(replica, scrapes.clone()));
                request(&Vec::from_iter(scraped))
            });
            requests.collect()
        })
    }

    /// Performs the `scrapes` of a replica. A pod that ends gets staleness markers.
    fn scrape(&self, replica: &mut Replica, scrapes: Range<u64>) -> Vec<Scrapes> {
        let (mut ended, mut rows) = (Vec::new(), Vec::new());
        for scrape in scrapes {
            let at = self.time_of(replica.number, scrape);
            let generation = self.generation_of(replica.number, scrape);
            if generation != replica.generation {
                rows.push((at.as_millis(), [STALE_NAN; N_SERIES]));
                ended.push(Scrapes {
                    series: Rc::clone(&replica.series),
                    rows: std::mem::take(&mut rows),
                });
                *replica = Replica::new(replica.number, generation);
            }
            let values = replica
                .pod
                .scrape(at.as_seconds(), self.interval.as_seconds());
            rows.push((at.as_millis(), values));
        }
        let series = Rc::clone(&replica.series);
        ended.push(Scrapes { series, rows });
        ended
    }

    /// Returns the time of a scrape. Each replica has its own offset in the interval, as targets of Prometheus do.
    fn time_of(&self, replica: u64, scrape: u64) -> Timestamp {
        let interval = self.interval.as_millis();
        let offset = (0.9 * interval as f64 * fraction(hash([replica]), 32)) as i64;
        let chance = hash([replica, scrape, 0]);
        let is_late = chance.is_multiple_of(LATE_EVERY);
        let delay = if is_late {
            3 + (chance >> 60) as i64
        } else {
            0
        };
        self.end - self.span() + Millis::new(scrape as i64 * interval + offset + delay)
    }

    /// Returns how many pods of a replica have ended until a scrape. The ends of all replicas are spread over a lifetime.
    fn generation_of(&self, replica: u64, scrape: u64) -> u64 {
        let age_at_start = |lifetime| lifetime * replica / self.n_replicas;
        self.lifetime
            .map_or(0, |lifetime| (scrape + age_at_start(lifetime)) / lifetime)
    }
}

impl Replica {
    fn new(number: u64, generation: u64) -> Self {
        let (pod, series) = Pod::new(number, generation);
        Self {
            number,
            generation,
            pod,
            series: series.into(),
        }
    }
}

fn request(scraped: &[Scrapes]) -> Bytes {
    write_request(scraped.iter().flat_map(|Scrapes { series, rows }| {
        series.iter().enumerate().map(move |(i, labels)| {
            (
                labels.clone(),
                rows.iter().map(move |(at, values)| (*at, values[i])),
            )
        })
    }))
}

#[cfg(test)]
mod tests {
    use model::is_stale_nan;

    use super::*;

    fn workload() -> Workload {
        let args = WorkloadArgs {
            days: 2,
            series: 40,
            interval: Millis::from_seconds(900),
            churn: Some(Millis::from_seconds(86_400)),
        };
        Workload::new(&args, Timestamp::from_millis(1_700_000_000_000)).unwrap()
    }

    #[test]
    fn pods_end_at_staggered_times_with_staleness_markers() {
        let workload = workload();
        for (number, lives) in [(0, &[96, 96][..]), (1, &[48, 96, 48])] {
            let pods = workload.scrape(&mut Replica::new(number, 0), 0..workload.n_scrapes);
            let n_live = |pod: &Scrapes| pod.rows.iter().filter(|row| row.1[0] >= 0.0).count();
            assert_eq!(Vec::from_iter(pods.iter().map(n_live)), lives);
            for pair in pods.windows(2) {
                let (at, markers) = pair[0].rows.last().unwrap();
                assert!(markers.iter().copied().all(is_stale_nan));
                assert_eq!(*at, pair[1].rows[0].0);
                assert_ne!(pair[0].series, pair[1].series);
            }
        }
    }

    #[test]
    fn each_system_gets_the_same_requests() {
        let workload = workload();
        assert_eq!(workload.rounds().count(), 48);
        assert!(workload.rounds().eq(workload.rounds()));
    }
}
