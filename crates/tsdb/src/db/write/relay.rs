//! A group whose rows are sent to other databases and not stored.
use std::sync::Arc;

use model::{GroupKey, Labels, RowHeader, Timestamp};
use parking_lot::Mutex;

use super::{
    append::{SeriesOrdinals, define_admitted},
    ship::OutgoingRow,
};
use crate::{
    db::Tsdb,
    error::TsdbError,
    group::{Group, HeadRow},
    recent_rows::Origin,
    row::{PackedRow, RowValues},
};

/// The dictionary of a group that no query sees. Clones share it.
#[derive(Clone, Debug)]
pub struct RelayGroup {
    db: Tsdb,
    group: Arc<Mutex<Group>>,
}

impl RelayGroup {
    /// Like [`Tsdb::define_admitted`].
    pub fn define_admitted(
        &self,
        labels: &[Labels],
        admit: impl FnMut(&Labels, bool) -> bool,
    ) -> SeriesOrdinals {
        define_admitted(&mut self.group.lock(), labels, admit, |group, labels| {
            let next_id = || self.db.head.dictionary_ids.lock().allocate();
            SeriesOrdinals {
                ordinals: group.define(labels, &|_, _, _| true, next_id),
                dictionary: group.current().id,
            }
        })
    }

    /// Like [`Tsdb::n_active_scraped`].
    pub fn n_active(&self, now: Timestamp) -> Option<u64> {
        self.group.lock().n_active(now)
    }

    /// Returns a row to send.
    ///
    /// # Errors
    /// [`TsdbError::ReplacedDictionary`] if the ordinals of `values` do not belong to the current dictionary.
    pub fn outgoing(
        &self,
        header: RowHeader,
        values: &RowValues,
    ) -> Result<OutgoingRow, TsdbError> {
        let mut group = self.group.lock();
        let dictionary = values.dictionary();
        if dictionary != group.current().id {
            return Err(TsdbError::ReplacedDictionary {
                group: group.key,
                dictionary,
            });
        }
        group.dictionaries.retain(|old| old.id == dictionary);
        let values = PackedRow::pack(values);
        // `Group::define` needs the last row to detect that most of the dictionary is unused.
        group.rows.clear();
        group.push(HeadRow::new(header, 0, values.clone()), Origin::Original);
        Ok(OutgoingRow {
            group: Arc::clone(&self.group),
            header,
            values,
            is_stored: false,
        })
    }
}

impl Tsdb {
    /// Returns a group outside of the database. The IDs of its dictionaries differ from all others.
    pub fn relay_group(&self, key: GroupKey) -> RelayGroup {
        let id = self.head.dictionary_ids.lock().allocate();
        let group = Arc::new(Mutex::new(Group::new(key, id, 1)));
        RelayGroup {
            db: self.clone(),
            group,
        }
    }
}
