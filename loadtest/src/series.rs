//! Generates the values of synthetic series. The same seed and time always give the same value.
//!
//! A workload chooses names, labels and magnitudes. It lists its [`Series`], or applies the [`curve`]s while it writes a page.
mod curve;

use model::{Labels, STALE_NAN};

pub(crate) use self::curve::{Wave, bucket_share, fraction, hash, noise};

/// The age of counters at time zero, in seconds, so that none seems to start there.
const UPTIME: f64 = 86_400.0;
/// The size of a page of memory.
pub(crate) const PAGE_BYTES: f64 = 4096.0;

/// The behaviour of the values of a series.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Kind {
    /// A counter of 0.1 to 1,000 events per second.
    Events,
    /// Those events of the same seed that fall into a cumulative bucket. The last bucket has all.
    Bucket {
        index: usize,
        n_buckets: usize,
    },
    /// A counter of seconds with full precision.
    Seconds,
    /// A gauge in whole pages of memory.
    Bytes,
    /// A gauge with full precision.
    Level,
    Constant(f64),
    /// A time that is updated every three minutes.
    LastSuccess,
    /// 1 for five minutes, then a staleness marker for 15 s, and no samples for the rest of ten minutes.
    Intermittent,
    /// Randomly 0 or 1.
    Flag,
}

/// A series whose values are a function of its seed and the time.
#[derive(Clone, Debug)]
pub(crate) struct Series {
    pub(crate) labels: Labels,
    pub(crate) kind: Kind,
    pub(crate) seed: u64,
    /// The seconds between two resets of a counter.
    pub(crate) lifetime: Option<f64>,
}

impl Series {
    /// Returns the value at `seconds`, or `None` if there is no sample.
    pub(crate) fn value(&self, seconds: f64) -> Option<f64> {
        let seed = self.seed;
        let wave = Wave::from_seed(seed);
        let size = fraction(seed, 0);
        let uptime = match self.lifetime {
            Some(lifetime) => (seconds + fraction(seed, 16) * lifetime) % lifetime,
            None => UPTIME + seconds,
        };
        let events = || wave.counter(10_f64.powf(size * 4.0 - 1.0), uptime).floor();
        Some(match self.kind {
            Kind::Bucket { index, n_buckets } if index + 1 < n_buckets => {
                (events() * bucket_share(seed, index, n_buckets)).floor()
            }
            Kind::Events | Kind::Bucket { .. } => events(),
            Kind::Seconds => wave.counter(0.01 + size, uptime),
            Kind::Bytes => {
                let load = wave.gauge(1.0, 0.3, seconds) + 0.05 * noise(seed, seconds / 60.0);
                (1e6 * (1.0 + 400.0 * size) * load / PAGE_BYTES).floor() * PAGE_BYTES
            }
            Kind::Level => {
                100.0 * size * (wave.gauge(1.0, 0.5, seconds) + 0.1 * noise(seed, seconds))
            }
            Kind::Constant(value) => value,
            Kind::LastSuccess => (seconds / 180.0).floor() * 180.0 + noise(seed, seconds),
            Kind::Intermittent => match (seconds % 600.0) as u64 {
                0..300 => 1.0,
                300..315 => STALE_NAN,
                _ => return None,
            },
            Kind::Flag => f64::from(noise(seed, seconds) < 0.3),
        })
    }
}
