//! Whether the disk accepts new rows.
use std::{
    sync::atomic::{AtomicBool, Ordering},
    time::Duration,
};

use model::protocol::PUSH_ATTEMPT;
use parking_lot::Mutex;
use tokio::time::Instant;
use tsdb::{ErrorKind, TsdbError};

/// How long after a failed write the disk counts as failing. While it is full, at least a sync fails each second. A single failure
/// does not cost the lease.
const RECOVERY: Duration = Duration::from_secs(6);
/// How long the store may take to write again by itself. RocksDB looks for new space every 5 s.
pub(crate) const PATIENCE: Duration = Duration::from_secs(8);

/// Returns true if `error` means that the disk is full or fails.
pub(crate) fn is_disk_error(error: &TsdbError) -> bool {
    matches!(error.kind(), ErrorKind::Limit | ErrorKind::Unavailable)
}

/// Whether the disk accepts new rows.
#[derive(Debug, Default)]
pub(crate) struct DiskState {
    failures: Mutex<Option<Failures>>,
    /// The start of the periodic sync that is in progress.
    sync_started: Mutex<Option<Instant>>,
    /// Whether the last maintenance lacked space. That shows a full disk while rows still fit into the preallocated log.
    is_maintenance_full: AtomicBool,
    /// Whether the disk was full at the start, so that this process writes nothing.
    is_read_only: bool,
}

/// Failures of writes that followed each other within [`RECOVERY`].
#[derive(Clone, Copy, Debug)]
struct Failures {
    first: Instant,
    last: Instant,
    /// Whether the last one was due to a full disk.
    is_full: bool,
}

impl DiskState {
    pub(super) fn new(is_read_only: bool) -> Self {
        Self {
            is_read_only,
            ..Self::default()
        }
    }

    pub(crate) fn is_read_only(&self) -> bool {
        self.is_read_only
    }

    /// Records the result of a maintenance run.
    pub(super) fn record_maintenance<T>(&self, result: &Result<T, TsdbError>) {
        let is_full = result
            .as_ref()
            .is_err_and(|error| error.kind() == ErrorKind::Limit);
        self.is_maintenance_full.store(is_full, Ordering::Relaxed);
    }

    /// Returns true if writes fail for lack of space.
    pub(crate) fn is_full(&self) -> bool {
        self.is_read_only
            || self.is_maintenance_full.load(Ordering::Relaxed)
            || self.recent().is_some_and(|failures| failures.is_full)
    }

    /// Records the result of writing rows.
    pub(crate) fn record<T>(&self, written: &Result<T, TsdbError>) {
        if let Some(error) = written.as_ref().err().filter(|error| is_disk_error(error)) {
            let (last, is_full) = (Instant::now(), error.kind() == ErrorKind::Limit);
            let first = self.recent().map_or(last, |failures| failures.first);
            *self.failures.lock() = Some(Failures {
                first,
                last,
                is_full,
            });
        }
    }

    fn recent(&self) -> Option<Failures> {
        let failures = *self.failures.lock();
        failures.filter(|failures| failures.last.elapsed() < RECOVERY)
    }

    /// Returns true if writes have failed for longer than the store needs to recover by itself, and still do.
    pub(crate) fn keeps_failing(&self) -> bool {
        self.is_read_only
            || self
                .recent()
                .is_some_and(|f| f.last - f.first >= PATIENCE && f.last.elapsed() < PATIENCE / 4)
    }

    /// Returns true if writes keep failing although the disk is not full. A full one must not block the rollout that mends it.
    pub(crate) fn is_broken(&self) -> bool {
        self.recent()
            .is_some_and(|f| f.last - f.first >= PATIENCE && !f.is_full)
    }

    /// Returns true if the disk is full or fails otherwise.
    pub(crate) fn is_failing(&self) -> bool {
        self.is_read_only || self.recent().is_some() || self.is_stalled()
    }

    /// Runs a periodic `sync`, and records its result.
    pub(crate) async fn watch(
        &self,
        sync: impl Future<Output = Result<(), TsdbError>>,
    ) -> Result<(), TsdbError> {
        *self.sync_started.lock() = Some(Instant::now());
        let result = sync.await;
        *self.sync_started.lock() = None;
        self.record(&result);
        result
    }

    /// Returns true while a sync takes longer than a writer waits for a push.
    pub(crate) fn is_stalled(&self) -> bool {
        let started = *self.sync_started.lock();
        started.is_some_and(|started| started.elapsed() > PUSH_ATTEMPT)
    }
}

#[cfg(test)]
mod tests {
    use tokio::time::sleep;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_disk_fails_while_a_sync_hangs() {
        let disk = DiskState::default();
        let sync = async {
            sleep(PUSH_ATTEMPT / 2).await;
            assert!(!disk.is_failing());
            sleep(PUSH_ATTEMPT).await;
            assert!(disk.is_failing());
            Ok(())
        };
        disk.watch(sync).await.unwrap();
        assert!(!disk.is_failing());
    }
}
