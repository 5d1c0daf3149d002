//! Settings of the storage that the configuration can change at runtime: retention, and the window for late samples.
use std::{sync::atomic::Ordering, time::Duration};

use model::{Millis, Timestamp};
use tokio::time::Instant;
use tracing::{info, warn};
use tsdb::{DelayedDeletion, Retention};

use super::Storage;

/// How often a delayed deletion is logged.
const LOG_INTERVAL: Duration = Duration::from_secs(3600);

/// Returns the retention to apply: the configuration has precedence over the flags, as in Prometheus.
fn effective(flags: Retention, configured: &config::Retention) -> Retention {
    let size = u64::try_from(configured.size.0).unwrap_or_default();
    let time = Some(configured.time).filter(|time| *time > Millis::ZERO);
    Retention {
        time: time.or(flags.time),
        bytes: Some(size).filter(|size| *size > 0).or(flags.bytes),
    }
}

/// Applies the `storage` section of a configuration. `flags` apply if the section sets no retention.
pub(crate) fn configure_retention(
    storage: &Storage,
    flags: Retention,
    configured: &config::Storage,
) {
    let window = configured.out_of_order_time_window;
    storage.db.set_out_of_order_window(window);
    if configured.retention.percentage > 0.0 {
        warn!("storage.tsdb.retention.percentage is not supported and is ignored");
    }
    set_retention(storage, effective(flags, &configured.retention));
}

/// Sets the retention of the database.
fn set_retention(storage: &Storage, retention: Retention) {
    if retention != storage.db.retention() {
        let time = retention.time.map(model::format_duration);
        let time = time.as_deref().unwrap_or("unlimited");
        info!(time, bytes = retention.bytes, "retention changed");
        storage.db.set_retention(retention);
    }
    let seconds = retention.time.map_or(0.0, Millis::as_seconds);
    let bytes = i64::try_from(retention.bytes.unwrap_or_default()).unwrap_or(i64::MAX);
    storage.metrics.retention_seconds.set(seconds);
    storage.metrics.retention_bytes.set(bytes);
    storage.knows_retention.store(true, Ordering::Release);
}

impl Storage {
    /// Returns the retention, once a configuration has set it.
    pub(crate) fn retention(&self) -> Option<Retention> {
        (self.knows_retention.load(Ordering::Acquire)).then(|| self.db.retention())
    }
}

/// Tells users of a delayed deletion, in metrics and in the log.
#[derive(Default)]
pub(super) struct Announcer {
    logged_at: Option<Instant>,
}

impl Announcer {
    pub(super) fn announce(
        &mut self,
        storage: &Storage,
        delayed: Option<&DelayedDeletion>,
        now: Timestamp,
    ) {
        let metrics = &storage.metrics;
        let Some(DelayedDeletion { samples, left }) = delayed else {
            metrics.delayed_seconds.set(0.0);
            metrics.deletion_time.set(0.0);
            if self.logged_at.take().is_some() {
                info!(first_kept = %utc(storage.db.first_kept()), "no deletion is delayed any more");
            }
            return;
        };
        metrics
            .delayed_seconds
            .set((samples.end - samples.start).as_seconds());
        metrics.deletion_time.set((now + *left).as_seconds());
        if self.logged_at.is_none_or(|at| at.elapsed() >= LOG_INTERVAL) {
            self.logged_at = Some(Instant::now());
            warn!(
                from = %utc(samples.start),
                until = %utc(samples.end),
                at = %utc(now + *left),
                "retention will delete more than a day of samples: check the retention and the clock, or go ahead with --storage.tsdb.retention.delay=0s"
            );
        }
    }
}

pub(crate) fn utc(time: Timestamp) -> impl std::fmt::Display {
    let time = chrono::DateTime::from_timestamp_millis(time.as_millis());
    time.unwrap_or_default().format("%Y-%m-%dT%H:%M:%SZ")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_configuration_has_precedence_over_the_flags() {
        let flags = Retention {
            time: Some(Millis::from_seconds(10)),
            bytes: None,
        };
        let configured = |time, size| config::Retention {
            time: Millis::from_seconds(time),
            size: config::Bytes(size),
            percentage: 0.0,
        };
        assert_eq!(effective(flags, &configured(0, 0)), flags);
        let both = Retention {
            time: Some(Millis::from_seconds(7)),
            bytes: Some(9),
        };
        assert_eq!(effective(flags, &configured(7, 9)), both);
    }
}
