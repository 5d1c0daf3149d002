//! The rows whose overflow is still being written. Such a row waits, since its overflow has earlier samples of its series.
use std::{collections::BTreeSet, sync::Arc};

use model::{GroupKey, Timestamp};
use parking_lot::Mutex;

/// The targets and slots of these rows.
#[derive(Clone, Default)]
pub(crate) struct OpenOverflow(Arc<Mutex<BTreeSet<(GroupKey, Timestamp)>>>);

/// Holds a row back until it is dropped.
pub(crate) struct HeldRow {
    all: OpenOverflow,
    row: (GroupKey, Timestamp),
}

impl OpenOverflow {
    pub(crate) fn hold(&self, target: GroupKey, slot: Timestamp) -> HeldRow {
        self.0.lock().insert((target, slot));
        HeldRow {
            all: self.clone(),
            row: (target, slot),
        }
    }

    pub(super) fn has(&self, target: GroupKey, slot: Timestamp) -> bool {
        self.0.lock().contains(&(target, slot))
    }
}

impl Drop for HeldRow {
    fn drop(&mut self) {
        self.all.0.lock().remove(&self.row);
    }
}
