//! The leases of the current leadership, and the time that the leader has observed.
use std::{collections::BTreeMap, sync::Arc, time::Duration};

use model::protocol::HEARTBEAT;
use parking_lot::Mutex;
use tokio::time::Instant;

use super::Leases;

/// A leader that no majority has called for this long is unreachable or was paused. The silence of members says nothing about them then.
const MAX_SILENCE: Duration = HEARTBEAT.saturating_mul(2);

/// The leases, shared with the gRPC service. Clones share one table.
#[derive(Clone)]
pub(crate) struct LeaseTable(Arc<Mutex<Table>>);

struct Table {
    leases: Leases,
    /// When each of the recent callers has last called.
    callers: BTreeMap<String, Instant>,
    /// When enough others have last called, or the leadership started.
    contacted_at: Instant,
    /// The observed time up to then.
    observed: Duration,
}

impl Table {
    fn new() -> Self {
        Self {
            leases: Leases::default(),
            callers: BTreeMap::new(),
            contacted_at: Instant::now(),
            observed: Duration::ZERO,
        }
    }

    fn silence(&self) -> Duration {
        self.contacted_at.elapsed()
    }

    fn now(&self) -> Duration {
        self.observed + self.silence().min(MAX_SILENCE)
    }
}

impl LeaseTable {
    /// Returns an empty table of a leadership that starts now.
    pub(crate) fn new() -> Self {
        Self(Arc::new(Mutex::new(Table::new())))
    }

    /// Clears the table, as if a new leadership started.
    pub(crate) fn clear(&self) {
        *self.0.lock() = Table::new();
    }

    /// Records that `caller` has reached this leader, which counts as reachable while `n_needed` different callers do.
    pub(crate) fn record_contact(&self, caller: &str, n_needed: usize) {
        let mut table = self.0.lock();
        if n_needed > 1 {
            table.callers.retain(|_, at| at.elapsed() < MAX_SILENCE);
            table.callers.insert(caller.to_owned(), Instant::now());
        }
        if n_needed <= table.callers.len().max(1) {
            (table.observed, table.contacted_at) = (table.now(), Instant::now());
        }
    }

    /// Returns true if no majority has called for so long that another discoverer should lead.
    pub(crate) fn is_unreachable(&self) -> bool {
        self.0.lock().silence() > MAX_SILENCE + HEARTBEAT
    }

    /// Calls `work` with the leases and the time that this leadership has observed.
    pub(crate) fn with<T>(&self, work: impl FnOnce(&mut Leases, Duration) -> T) -> T {
        let mut table = self.0.lock();
        let now = table.now();
        work(&mut table.leases, now)
    }
}

#[cfg(test)]
mod tests {
    use model::NodeId;
    use tokio::time::advance;

    use super::*;
    use crate::lease::{LeaseStatus, Load};

    #[tokio::test(start_paused = true)]
    async fn a_lease_expires_only_while_others_reach_the_leader() {
        let table = LeaseTable::new();
        table.with(|leases, now| leases.renew(NodeId(1), now, Load::default()));
        let state = || {
            (
                table.with(|leases, now| leases.status(NodeId(1), now)),
                table.is_unreachable(),
            )
        };
        advance(Duration::from_secs(3600)).await;
        assert_eq!(state(), (LeaseStatus::Valid, true));
        for expected in [LeaseStatus::Valid, LeaseStatus::Valid, LeaseStatus::Expired] {
            table.record_contact("b", 1);
            advance(HEARTBEAT).await;
            assert_eq!(state(), (expected, false));
        }
    }

    #[tokio::test(start_paused = true)]
    async fn one_caller_is_no_majority_of_five() {
        let table = LeaseTable::new();
        for _ in 0..4 {
            advance(HEARTBEAT).await;
            table.record_contact("b", 2);
        }
        assert!(table.is_unreachable());
        table.record_contact("c", 2);
        assert!(!table.is_unreachable());
    }
}
