//! The selections that queries have pinned.
use std::{
    collections::BTreeMap,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
};

use parking_lot::Mutex;
use prometheus_client::metrics::gauge::Gauge;
use promql::{Check, EvalError};
use runtime::{AllocationCounter, Canceled, RequestMemory};
use tsdb::PinnedSelection;

use crate::serve::Serving;

/// The selections of one query.
pub(super) struct Pin {
    pub(super) selections: Vec<PinnedSelection>,
    pub(super) memory: QueryMemory,
}

/// The memory of one query, which has the limit of its querier, too.
pub(super) struct QueryMemory {
    pub(super) used: RequestMemory,
    pub(super) max_bytes: u64,
}

impl QueryMemory {
    /// Runs `work` with a check that fails once it is `canceled` or has allocated too much.
    pub(super) fn limit<T>(&self, canceled: &Canceled, work: impl FnOnce(&Check<'_>) -> T) -> T {
        let allocations = AllocationCounter::start(&self.used);
        work(&|n_bytes| {
            if canceled.get() {
                Err(EvalError::Canceled)
            } else if allocations.check(n_bytes) && self.used.n_bytes() <= self.max_bytes {
                Ok(())
            } else {
                Err(EvalError::TooMuchMemory)
            }
        })
    }
}

/// The pins by their IDs.
pub(super) struct Pins {
    by_id: Mutex<BTreeMap<u64, Arc<Pin>>>,
    next_id: AtomicU64,
    n_open: Gauge,
}

/// Removes a pin when it is dropped.
pub(super) struct PinGuard {
    pins: Arc<Pins>,
    pub(super) id: u64,
}

impl Pins {
    pub(super) fn new(serving: &Serving) -> Arc<Self> {
        Arc::new(Self {
            by_id: Mutex::default(),
            // A querier may still use the IDs of the previous process.
            next_id: AtomicU64::new(serving.node.now().as_millis().cast_unsigned() << 20),
            n_open: serving.metrics.open_selects.clone(),
        })
    }

    pub(super) fn insert(self: &Arc<Self>, pin: Pin) -> PinGuard {
        let id = self.next_id.fetch_add(1, Ordering::Relaxed);
        self.by_id.lock().insert(id, Arc::new(pin));
        self.n_open.inc();
        PinGuard {
            pins: Arc::clone(self),
            id,
        }
    }

    pub(super) fn get(&self, id: u64) -> Option<Arc<Pin>> {
        self.by_id.lock().get(&id).cloned()
    }
}

impl Drop for PinGuard {
    fn drop(&mut self) {
        // Freed after the lock is released.
        let _pin = self.pins.by_id.lock().remove(&self.id);
        self.pins.n_open.dec();
    }
}
