//! The kinds and magnitudes of the fleet's values.
use crate::series::{Wave, fraction, noise};

/// The behaviour of the values of a family.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Kind {
    /// Counters of events. A third of them never changes.
    Counter,
    /// Counters of seconds with two decimals.
    Seconds,
    /// Integer gauges.
    Level,
    /// Gauges with three decimals.
    Decimal,
    /// Gauges with full precision.
    Noise,
    /// Gauges that never change.
    Constant,
    /// Histograms.
    Histogram,
}

impl Kind {
    /// Returns the type in the `# TYPE` line.
    pub(super) const fn type_name(self) -> &'static str {
        match self {
            Self::Counter | Self::Seconds => "counter",
            Self::Level | Self::Decimal | Self::Noise | Self::Constant => "gauge",
            Self::Histogram => "histogram",
        }
    }
}

/// The upper bounds of the buckets of each histogram, without `+Inf`.
pub(super) const BOUNDS: [&str; 11] = [
    "0.005", "0.01", "0.025", "0.05", "0.1", "0.25", "0.5", "1", "2.5", "5", "10",
];

/// The duration of a gust, in seconds. The rate of events is constant within a gust.
const GUST: f64 = 5.0;

/// Returns the number of events `elapsed` seconds after the start.
///
/// The rate oscillates by half of its mean, which is between 0.01 and 1000 events per second, and varies from gust to
/// gust.
pub(super) fn events(seed: u64, elapsed: f64) -> f64 {
    let activity = fraction(seed, 0);
    if activity < 0.35 {
        return (activity * 1000.0).floor();
    }
    let elapsed = gusty(seed, elapsed);
    let rate = 10_f64.powf((activity - 0.35) / 0.65 * 5.0 - 2.0);
    Wave::from_seed(seed).counter(rate, elapsed)
}

/// Distorts the elapsed time: in each [`GUST`], time passes at another speed between zero and twice the real one.
fn gusty(seed: u64, elapsed: f64) -> f64 {
    let gust = (elapsed / GUST).floor();
    let shift = |gust: f64| noise(seed, gust) * GUST;
    let (from, to) = (shift(gust), shift(gust + 1.0));
    elapsed + from + (to - from) * (elapsed / GUST - gust)
}

/// Returns the value of a gauge at a Unix time: a slow wave with a little noise every ten seconds, never negative.
pub(super) fn level(seed: u64, seconds: f64) -> f64 {
    let base = 10_f64.powf(fraction(seed, 0) * 5.0);
    let wave = Wave {
        period: 300.0 + fraction(seed, 32) * 7200.0,
        phase: 0.0,
    };
    wave.gauge(base, 0.8 * fraction(seed, 16), seconds) + noise(seed, seconds / 10.0) * base * 0.05
}

/// Returns the mean of a histogram's observations.
pub(super) fn mean(seed: u64) -> f64 {
    0.002 + fraction(seed, 24) * 3.0
}
