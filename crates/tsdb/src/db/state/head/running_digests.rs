//! Invalidates the [running digests](crate::pushed::RunningDigest) of pushed groups when samples change in another way than by a push.
//!
//! A running digest counts each stored sample of a pushed group exactly once, or it is invalid. Whatever changes samples other
//! than an in-order push invalidates it first.
use std::sync::atomic::Ordering::SeqCst;

use model::{GroupKey, Timestamp};

use super::Head;
use crate::pushed::RunningDigest;

impl Head {
    /// Returns the digest for a group that is added to memory. The caller must hold the write lock of the pushed groups.
    pub(crate) fn new_running_digest(&self) -> RunningDigest {
        RunningDigest::after(Timestamp::from_millis(self.undigested_until.load(SeqCst)))
    }

    /// Records that groups that are not in memory may have samples up to `until`.
    pub(crate) fn note_undigested(&self, until: Timestamp) {
        self.undigested_until.fetch_max(until.as_millis(), SeqCst);
    }

    /// Invalidates the digests of one pushed group up to `until`.
    pub(in crate::db::state) fn invalidate_digest(&self, key: GroupKey, until: Timestamp) {
        // This comes first, so that it applies to a group that is created meanwhile.
        self.note_undigested(until);
        if let Some(group) = self.pushed_group(key) {
            group.lock().digest.invalidate_until(until);
        }
    }

    /// Invalidates the digests of all groups up to `until`.
    pub(in crate::db::state) fn invalidate_digests(&self, until: Timestamp) {
        self.note_undigested(until);
        for group in self.all_pushed_groups() {
            group.lock().digest.invalidate_until(until);
        }
    }
}
