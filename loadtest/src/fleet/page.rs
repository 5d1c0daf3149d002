//! The page of a target: a pure function of the shape of the fleet, the target and the time.
use exposition::SyntaxError;
use model::{Millis, Timestamp};

use super::{
    layout::{Metric, MetricFamily, families},
    number::{push_decimal, push_float, push_whole},
    replay::Replay,
    value::{BOUNDS, Kind, events, level, mean},
};
use crate::series::{bucket_share, hash};

/// The start of all counters of metrics that are not replaced: 2024-01-01T00:00:00Z.
pub(super) const EPOCH_MILLIS: i64 = 1_704_067_200_000;

/// The size and behaviour of a fleet.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Shape {
    /// The seed of all values.
    pub seed: u64,
    /// The number of targets.
    pub targets: usize,
    /// The number of series of each target.
    pub series: usize,
    /// The series churn.
    pub churn: Churn,
    /// The interval, above zero, to which timestamps on the page are rounded down. `None` writes no timestamps.
    pub explicit_grid: Option<Millis>,
}

/// Series churn: the replacement of series by new ones.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Churn {
    /// The fraction of series that are replaced, from 0 to 1.
    pub fraction: f64,
    /// The lifetime of such a series, above zero. Replacements are spread over time.
    pub every: Millis,
}

/// The targets of a fleet.
#[derive(Debug)]
pub struct Fleet {
    shape: Shape,
    content: Content,
}

/// The source of the pages.
#[derive(Debug)]
enum Content {
    /// Synthetic series, the same for each target.
    MetricFamilies(Vec<MetricFamily>),
    /// Recorded pages, assigned to the targets in turn.
    Recorded(Vec<Replay>),
}

impl Fleet {
    /// Creates a fleet with synthetic series.
    pub fn new(shape: Shape) -> Self {
        let families = families(shape.series, shape.churn.fraction);
        Self {
            shape,
            content: Content::MetricFamilies(families),
        }
    }

    /// Creates a fleet that replays `pages` in the text format, assigned to the targets in turn. The number of series in
    /// `shape` is ignored.
    ///
    /// # Errors
    /// The index of an invalid page with its syntax error.
    pub fn recorded(shape: Shape, pages: &[Vec<u8>]) -> Result<Self, (usize, SyntaxError)> {
        let read = |(i, page): (usize, &Vec<u8>)| Replay::read(page).map_err(|error| (i, error));
        let recorded = pages.iter().enumerate().map(read);
        Ok(Self {
            shape,
            content: Content::Recorded(recorded.collect::<Result<_, _>>()?),
        })
    }

    /// Returns the number of series of `target`.
    pub fn n_series(&self, target: usize) -> usize {
        match &self.content {
            Content::MetricFamilies(_) => self.shape.series,
            Content::Recorded(pages) => recorded_page(pages, target).map_or(0, Replay::n_series),
        }
    }

    /// Returns the shape of the fleet.
    pub fn shape(&self) -> &Shape {
        &self.shape
    }

    /// Appends the page of `target` at `now` in the text format 0.0.4.
    pub fn write_page(&self, target: usize, now: Timestamp, page: &mut Vec<u8>) {
        let (at, mut end) = (self.values_at(now), Vec::new());
        let families = match &self.content {
            Content::MetricFamilies(families) => families,
            Content::Recorded(pages) => {
                if let Some(recorded) = recorded_page(pages, target) {
                    recorded.write(hash([self.shape.seed, target as u64]), at, page);
                }
                return;
            }
        };
        if self.shape.explicit_grid.is_some() {
            end.extend_from_slice(format!(" {}", at.as_millis()).as_bytes());
        }
        end.push(b'\n');
        for family in families {
            page.extend_from_slice(&family.head);
            for metric in &family.metrics {
                let lifetime = self.lifetime(target as u64, metric, at);
                lifetime.write(family.kind, metric, &end, page);
            }
        }
    }

    /// Returns the time for which a page at `now` has values.
    pub fn values_at(&self, now: Timestamp) -> Timestamp {
        match self.shape.explicit_grid {
            Some(grid) => {
                let since = now.as_millis().rem_euclid(grid.as_millis());
                Timestamp::from_millis(now.as_millis() - since)
            }
            None => now,
        }
    }

    /// Returns the lifetime of `metric` that includes `at`.
    fn lifetime(&self, target: u64, metric: &Metric, at: Timestamp) -> Lifetime {
        let at = at.as_millis();
        let seed = hash([self.shape.seed, target, metric.number]);
        if !metric.churns {
            let elapsed = (at - EPOCH_MILLIS).max(0) as f64 / 1000.0;
            return Lifetime { seed, elapsed, at };
        }
        let every = self.shape.churn.every.as_millis();
        let phase = (seed % every as u64) as i64;
        let generation = (at - phase).div_euclid(every);
        Lifetime {
            seed: hash([seed, generation as u64]),
            elapsed: (at - phase).rem_euclid(every) as f64 / 1000.0,
            at,
        }
    }
}

/// Returns the page of `target`.
fn recorded_page(pages: &[Replay], target: usize) -> Option<&Replay> {
    pages.get(target.checked_rem(pages.len())?)
}

/// The lifetime of a metric, at one point in time.
struct Lifetime {
    /// The seed of the values.
    seed: u64,
    /// Seconds since the start.
    elapsed: f64,
    /// Milliseconds since the Unix epoch.
    at: i64,
}

impl Lifetime {
    /// Appends the lines of `metric`.
    fn write(&self, kind: Kind, metric: &Metric, end: &[u8], page: &mut Vec<u8>) {
        let seed = self.seed;
        let n_events = match kind {
            Kind::Counter | Kind::Seconds | Kind::Histogram => events(seed, self.elapsed),
            Kind::Level | Kind::Decimal | Kind::Noise | Kind::Constant => 0.0,
        };
        for (i, line) in metric.lines.iter().enumerate() {
            page.extend_from_slice(&line.before_pod);
            if metric.churns {
                push_whole(page, seed >> 24);
                page.extend_from_slice(&line.after_pod);
            }
            match kind {
                Kind::Histogram => push_histogram_value(page, seed, n_events.floor(), i),
                Kind::Counter => push_whole(page, n_events as u64),
                Kind::Constant => push_whole(page, seed % 100),
                Kind::Seconds => push_decimal(page, (n_events / 10.0) as u64, 2),
                Kind::Level => push_whole(page, self.level() as u64),
                Kind::Decimal => push_decimal(page, (self.level() * 10.0) as u64, 3),
                Kind::Noise => push_float(page, self.level() / 7.0),
            }
            page.extend_from_slice(end);
        }
    }

    /// Returns the value of a gauge.
    fn level(&self) -> f64 {
        level(self.seed, self.at as f64 / 1000.0)
    }
}

/// Appends the value of line `i` of a histogram with `n_events` observations.
fn push_histogram_value(page: &mut Vec<u8>, seed: u64, n_events: f64, i: usize) {
    match i.checked_sub(BOUNDS.len()) {
        None => push_whole(
            page,
            (n_events * bucket_share(seed, i, BOUNDS.len())) as u64,
        ),
        Some(1) => push_float(page, n_events * mean(seed)),
        // The `+Inf` bucket and the count.
        Some(_) => push_whole(page, n_events as u64),
    }
}

#[cfg(test)]
mod tests;
