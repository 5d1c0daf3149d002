//! The values and timestamps of a series as functions of the time. Pages and the history share them.
use std::{f64::consts::TAU, ops::Range};

use model::{Millis, Timestamp};

use crate::series::{Wave, hash, noise};

/// Counters that belong to no pod are reset at multiples of this time.
const MAX_AGE: Millis = Millis::from_seconds(365 * 86_400);
/// How often cAdvisor looks at a container on average, in milliseconds.
const HOUSEKEEPING: i64 = 10_000;
/// With jitter, a value is that of a random moment in the current period of this many seconds. Counters therefore never fall.
const JITTER_SECONDS: f64 = 10.0;

/// The shape of the values of a series.
#[derive(Clone, Copy, Debug)]
pub(super) enum Curve {
    Constant(f64),
    /// A whole number that moves slowly between half of `max` and `max`.
    Gauge {
        max: f64,
    },
    /// A counter that grows by between half of `max_rate` and `max_rate` per second.
    Counter {
        max_rate: f64,
    },
    /// A `share` of one event per second. The buckets of a histogram have one `seed`, so that they stay cumulative.
    Events {
        share: f64,
        seed: u64,
    },
    /// A random number between two others, which is whole if both are.
    Between(f64, f64),
}

/// The source of the samples of one series.
#[derive(Clone, Debug)]
pub(super) struct Signal {
    pub(super) curve: Curve,
    pub(super) seed: u64,
    /// Makes the values advance unevenly. The number distinguishes equal series of different targets.
    pub(super) jitter: Option<u64>,
    /// The life of the pod to which the series belongs.
    pub(super) life: Option<Range<Timestamp>>,
    /// The source of explicit timestamps.
    pub(super) housekeeping: Option<Housekeeping>,
}

impl Signal {
    pub(super) const fn new(curve: Curve) -> Self {
        Self {
            curve,
            seed: 0,
            jitter: None,
            life: None,
            housekeeping: None,
        }
    }

    pub(super) fn value(&self, at: Timestamp) -> f64 {
        let size = (self.seed % 1000) as f64 / 1000.0;
        match self.curve {
            Curve::Constant(value) => value,
            Curve::Gauge { max } => {
                let wave = Wave {
                    period: 600.0 * TAU,
                    phase: 7.0 * size,
                };
                wave.gauge(0.75 * max, 1.0 / 3.0, self.age(self.seed, at))
                    .round()
            }
            Curve::Counter { max_rate } => {
                let total = self.age(self.seed, at) * max_rate * (1.0 + size) / 2.0;
                (total * 100.0).floor() / 100.0
            }
            Curve::Events { share, seed } => (self.age(seed, at) * share).floor(),
            Curve::Between(a, b) => {
                let value = a + (b - a) * noise(self.seed, at.as_seconds());
                if a.fract() == 0.0 && b.fract() == 0.0 {
                    value.round()
                } else {
                    value
                }
            }
        }
    }

    /// Returns the seconds since counters were zero.
    fn age(&self, seed: u64, at: Timestamp) -> f64 {
        let started = self
            .life
            .as_ref()
            .map_or(at.floor(MAX_AGE), |life| life.start);
        let age = (at - started).as_seconds();
        self.jitter.map_or(age, |target| {
            let period = (age / JITTER_SECONDS).floor();
            (period + noise(seed ^ target, period)) * JITTER_SECONDS
        })
    }
}

/// The times at which cAdvisor looks at a container.
#[derive(Clone, Copy, Debug)]
pub(super) struct Housekeeping {
    pub(super) started: Timestamp,
    /// The seed of a random delay within each period.
    pub(super) jitter: Option<u64>,
}

impl Housekeeping {
    /// The most by which a timestamp precedes its scrape.
    pub(super) const MAX_LAG: Millis = Millis::new(2 * HOUSEKEEPING);

    /// Returns the timestamp that a scrape at `at` gets.
    pub(super) fn last(self, at: Timestamp) -> Timestamp {
        let time_in = |period: i64| {
            let random = self.jitter.map_or(0, |seed| hash([seed, period as u64]));
            self.started
                + Millis::new(period * HOUSEKEEPING + (random % HOUSEKEEPING as u64) as i64)
        };
        let period = (at - self.started).as_millis() / HOUSEKEEPING;
        match time_in(period) {
            // Pleiades takes a timestamp that equals the time of its scrape for none, and would end the series sooner.
            time if time < at || (time == at && self.jitter.is_none()) => time,
            _ => time_in(period - 1).max(self.started),
        }
    }
}
