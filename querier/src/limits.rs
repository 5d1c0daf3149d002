//! The limits of remote read, search and notifications.
use clap::Args;

const DEFAULT: ApiLimits = ApiLimits {
    read_samples: 50_000_000,
    concurrent_reads: 10,
    read_frame_bytes: 1 << 20,
    search_results: 10_000,
    subscribers: 16,
};

/// The limits of some endpoints, under Prometheus' flags.
#[derive(Clone, Copy, Debug, Args)]
pub struct ApiLimits {
    /// A query of remote read fails if it asks for more samples than this, and not for chunks. 0 sets no limit.
    #[arg(long = "storage.remote.read-sample-limit", env = "PLEIADES_STORAGE_REMOTE_READ_SAMPLE_LIMIT", default_value_t = DEFAULT.read_samples, value_parser = count)]
    pub(crate) read_samples: usize,
    /// How many requests of remote read run at once. Further ones wait. 0 sets no limit.
    #[arg(long = "storage.remote.read-concurrent-limit", env = "PLEIADES_STORAGE_REMOTE_READ_CONCURRENT_LIMIT", default_value_t = DEFAULT.concurrent_reads, value_parser = count)]
    pub(crate) concurrent_reads: usize,
    /// The size in bytes at which remote read ends a frame of chunks.
    #[arg(long = "storage.remote.read-max-bytes-in-frame", env = "PLEIADES_STORAGE_REMOTE_READ_MAX_BYTES_IN_FRAME", default_value_t = DEFAULT.read_frame_bytes, value_parser = count)]
    pub(crate) read_frame_bytes: usize,
    /// The most results that a search may ask for. 0 sets no limit.
    #[arg(long = "web.search.max-limit", env = "PLEIADES_WEB_SEARCH_MAX_LIMIT", default_value_t = DEFAULT.search_results, value_parser = count)]
    pub(crate) search_results: usize,
    /// How many clients may follow /api/v1/notifications/live.
    #[arg(long = "web.max-notifications-subscribers", env = "PLEIADES_WEB_MAX_NOTIFICATIONS_SUBSCRIBERS", default_value_t = DEFAULT.subscribers, value_parser = count)]
    pub(crate) subscribers: usize,
}

impl Default for ApiLimits {
    fn default() -> Self {
        DEFAULT
    }
}

/// Prometheus writes one of its defaults as `5e7`.
fn count(text: &str) -> Result<usize, std::num::ParseFloatError> {
    text.parse().map(|number: f64| number as u32 as usize)
}
