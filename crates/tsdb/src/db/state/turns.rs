//! Keeps sealing and transfers out of each other's way.
use model::Timestamp;
use parking_lot::{Mutex, MutexGuard};

use crate::db::Tsdb;

/// The upkeep of a group with this many series takes more than 100 MiB, mostly for its labels.
const LARGE_GROUP: usize = if cfg!(test) { 32 } else { 50_000 };

/// The work on large groups, and the transfers that are arriving.
#[derive(Debug, Default)]
pub(crate) struct Turns {
    large_group: Mutex<()>,
    /// The time at which each [`OpenTransfer`] began.
    open_transfers: Mutex<Vec<Timestamp>>,
}

impl Turns {
    /// If a group with `n_series` is large, waits until no other work on a large group runs. So their peaks of memory do not add up.
    pub(crate) fn for_group(&self, n_series: usize) -> Option<MutexGuard<'_, ()>> {
        (n_series >= LARGE_GROUP).then(|| self.large_group.lock())
    }

    /// Returns the time at which the oldest open transfer began.
    pub(crate) fn receiving_since(&self) -> Option<Timestamp> {
        self.open_transfers.lock().iter().copied().min()
    }
}

/// See [`Tsdb::open_transfer`].
#[derive(Debug)]
pub struct OpenTransfer {
    db: Tsdb,
    began: Timestamp,
}

impl Tsdb {
    /// Announces calls of [`Tsdb::receive`]. Until the result is dropped, the days that are written count as incomplete, so that
    /// a pause between two pieces does not begin their sealing.
    pub fn open_transfer(&self) -> OpenTransfer {
        let began = self.times.now();
        self.turns.open_transfers.lock().push(began);
        OpenTransfer {
            db: self.clone(),
            began,
        }
    }
}

impl Drop for OpenTransfer {
    fn drop(&mut self) {
        let mut all = self.db.turns.open_transfers.lock();
        if let Some(index) = all.iter().position(|began| *began == self.began) {
            all.swap_remove(index);
        }
    }
}
