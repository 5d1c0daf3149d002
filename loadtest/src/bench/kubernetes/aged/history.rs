//! The samples that scrapes and rules would have stored in any range of time.
use std::{iter::successors, ops::Range};

use model::{Labels, METRIC_NAME, Millis, STALE_NAN, Sample, Series, Timestamp};

use super::recorded::RecordedSeries;
use crate::bench::kubernetes::{
    cluster::Cluster,
    server::signals_by_target,
    signal::{Curve, Housekeeping, Signal},
};

/// The past of a cluster. Its samples do not depend on the ranges in which they are generated.
pub(super) struct History {
    pub(super) cluster: Cluster,
    pub(super) interval: Millis,
    pub(super) recorded: RecordedSeries,
}

/// A series, and the times at which it is scraped or recorded.
#[derive(Clone)]
pub(super) struct SeriesPlan {
    pub(super) labels: Labels,
    pub(super) signal: Signal,
    pub(super) is_recorded: bool,
    pub(super) interval: Millis,
    /// The distance of the slots from the multiples of the interval.
    pub(super) offset: Millis,
}

impl History {
    /// Returns each series that may have samples in `range` once. Those of a target are mostly adjacent.
    pub(super) fn plans(&self, range: &Range<Timestamp>) -> Vec<SeriesPlan> {
        // A pod that has just ended still gets its staleness markers.
        let mut at = range.start - self.interval.max(self.recorded.longest_interval());
        let mut plans = Vec::from_iter(self.plans_at(at));
        while at < range.end {
            at = at + self.cluster.pod_lifetime;
            plans.extend(self.plans_at(at).filter(|plan| {
                let life = plan.signal.life.as_ref();
                life.is_some_and(|life| life.start < range.end)
            }));
        }
        plans
    }

    fn plans_at(&self, at: Timestamp) -> impl Iterator<Item = SeriesPlan> {
        let interval = self.interval;
        let scraped = signals_by_target(self.cluster, at).flat_map(move |(target, mut signals)| {
            let offset = Millis::new((target.stable_hash() % interval.as_millis() as u64) as i64);
            let up = Labels::from_pairs([(METRIC_NAME, "up")]);
            signals.push((up, Signal::new(Curve::Constant(1.0))));
            signals.into_iter().map(move |(labels, signal)| SeriesPlan {
                labels: labels.with_defaults(&target),
                is_recorded: false,
                signal,
                interval,
                offset,
            })
        });
        scraped.chain(self.recorded.plans_at(self.cluster, at))
    }
}

impl SeriesPlan {
    /// Returns the first slot from `start` on.
    pub(super) fn first_slot(&self, start: Timestamp) -> Timestamp {
        (start - Millis::new(1) - self.offset).floor(self.interval) + self.offset + self.interval
    }

    /// Returns the samples with timestamps in `range`. As in Prometheus, a series with explicit timestamps gets no staleness marker.
    pub(super) fn generate(&self, range: &Range<Timestamp>) -> Series {
        let Self {
            signal, interval, ..
        } = self;
        let life = signal
            .life
            .clone()
            .unwrap_or(Timestamp::MIN..Timestamp::MAX);
        let mut slot = self.first_slot(range.start.max(life.start));
        let mut samples = Vec::new();
        while slot < life.end.min(range.end + Housekeeping::MAX_LAG) {
            let at = signal.housekeeping.map_or(slot, |times| times.last(slot));
            if range.contains(&at) {
                samples.push(Sample {
                    at,
                    value: signal.value(at),
                });
            }
            slot = slot + *interval;
        }
        samples.dedup_by_key(|sample| sample.at);
        if signal.housekeeping.is_none() && slot < range.end && life.contains(&(slot - *interval)) {
            samples.push(Sample {
                at: slot,
                value: STALE_NAN,
            });
        }
        Series::from_samples(self.labels.clone(), samples)
    }
}

/// Cuts `range` at the multiples of `length`.
pub(super) fn split(
    range: Range<Timestamp>,
    length: Millis,
) -> impl Iterator<Item = Range<Timestamp>> {
    let Range { start, end } = range;
    let from = move |at: Timestamp| (at < end).then(|| at..end.min(at.floor(length) + length));
    successors(from(start), move |last| from(last.end))
}
