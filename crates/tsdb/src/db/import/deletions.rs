//! Deletions that the source of an import had not applied yet when it was read.
use model::{GroupKey, Labels, RowHeader, Timestamp};

use super::super::delete::Tombstones;
use crate::{table::Column, tombstone::delete_samples};

impl Tombstones {
    /// Deletes the samples of `columns` that the deletions after the one with the number `applied` cover.
    pub(super) fn delete_imported(
        &self,
        group: GroupKey,
        rows: &[RowHeader],
        columns: &mut [(Labels, Column)],
        applied: u64,
    ) {
        let deletions = self.deletions();
        for deletion in deletions.iter().filter(|d| d.number > applied) {
            let last_slot = if group.is_pushed() {
                Timestamp::MAX
            } else {
                deletion.committed
            };
            for (labels, column) in &mut *columns {
                if deletion.selects(labels) {
                    delete_samples(column, rows, deletion.range, last_slot);
                }
            }
        }
    }
}
