//! Access to stored entries that keeps track of damage.
use std::cell::RefCell;

use model::{GroupKey, TimeRange};
use store::{Borrowed, KeyRange, Scan, StoreError};

use crate::{
    db::{Tsdb, state::damage::unless_corrupt},
    error::TsdbError,
};

/// Why data is read. Maintenance reads everything once and must not displace the data of queries from the cache.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ReadPurpose {
    Query,
    Maintenance,
}

/// One read of stored data. A damaged entry is skipped, reported to the database, and remembered for the caller.
#[derive(Debug)]
pub(crate) struct StoreReader<'d> {
    pub(super) db: &'d Tsdb,
    pub(super) purpose: ReadPurpose,
    skipped: RefCell<Vec<TsdbError>>,
}

impl Tsdb {
    pub(crate) fn reader(&self, purpose: ReadPurpose) -> StoreReader<'_> {
        StoreReader {
            db: self,
            purpose,
            skipped: RefCell::default(),
        }
    }
}

impl StoreReader<'_> {
    pub(crate) fn n_skipped(&self) -> usize {
        self.skipped.borrow().len()
    }

    /// Returns the errors of the entries that were skipped since the last call.
    pub(crate) fn take_skipped(&self) -> Vec<TsdbError> {
        self.skipped.take()
    }

    /// Like [`Self::take_skipped`], for entries that belong to `group`.
    pub(crate) fn take_skipped_of(&self, group: GroupKey) -> impl Iterator<Item = TsdbError> {
        self.take_skipped()
            .into_iter()
            .map(move |error| error.for_group(group))
    }

    /// Fails if an entry was skipped.
    pub(crate) fn require_intact(&self) -> Result<(), TsdbError> {
        self.take_skipped().pop().map_or(Ok(()), Err)
    }

    pub(crate) fn skip(&self, error: TsdbError) {
        self.db.damage.report(&error);
        self.skipped.borrow_mut().push(error);
    }

    /// Skips an entry that the rows of `group` in `slots` need, and has them repaired. After their repair, the entry no longer counts.
    pub(super) fn skip_rows(&self, group: GroupKey, slots: TimeRange, error: TsdbError) {
        if self.db.damage.note(Some(group), slots) {
            self.skip(error);
        }
    }

    /// Returns what was read, or `None` after skipping it as corrupt.
    pub(crate) fn or_skip<T>(
        &self,
        read: Result<T, impl Into<TsdbError>>,
    ) -> Result<Option<T>, TsdbError> {
        Ok(unless_corrupt(read)?.map_err(|error| self.skip(error)).ok())
    }

    pub(super) fn scan(&self, family: &str, range: KeyRange) -> Result<Scan<'_>, StoreError> {
        match self.purpose {
            ReadPurpose::Query => self.db.store.scan(family, range),
            ReadPurpose::Maintenance => self.db.store.scan_once(family, range),
        }
    }

    /// Like [`Self::get`], for a large entry of which a query needs little.
    pub(super) fn get_borrowed(
        &self,
        family: &str,
        key: &[u8],
    ) -> Result<Option<Borrowed<'_>>, StoreError> {
        match self.purpose {
            ReadPurpose::Query => self.db.store.get_borrowed(family, key),
            ReadPurpose::Maintenance => {
                Ok(self.get(family, key)?.map(|value| Box::new(value) as _))
            }
        }
    }

    pub(super) fn get(&self, family: &str, key: &[u8]) -> Result<Option<Vec<u8>>, StoreError> {
        match self.purpose {
            ReadPurpose::Query => self.db.store.get(family, key),
            ReadPurpose::Maintenance => self.db.store.get_once(family, key),
        }
    }
}
