//! Isolation: all selections of a query see the same scraped rows, whenever they begin and whenever their groups are read.
//!
//! | what happens after the query began | why the query does not see it |
//! |---|---|
//! | a row enters the head | the row has a later [`HeadVersion`] |
//! | a better row replaces another one | the new row keeps the replaced one |
//! | a transfer stores rows | its blocks are not among the [`KnownDictionaries`] |
//!
//! Segments have no versions, so routine flushes leave a row in the head until all open queries see it. Appends never wait.
//! A flush that cannot wait, as for cleaning tombstones, fails the reads of the queries that it has overtaken, and the querier repeats them.
//! So does the size limit when it drops a day of their range.
use std::sync::Arc;

use model::{Millis, Timestamp};

use crate::{
    db::{EXPLICIT_AFTER, Tsdb, state::head::dictionary_ids::KnownDictionaries},
    group::HeadVersion,
};

/// The scraped rows that a database had at one moment. Newer rows stay in memory until it and its selections are dropped.
#[derive(Clone, Debug)]
pub struct Isolation {
    pub(super) reader: Arc<OpenReader>,
    pub(super) dictionaries: KnownDictionaries,
}

/// A reader that is registered in the head.
#[derive(Debug)]
pub(super) struct OpenReader {
    pub(super) db: Tsdb,
    pub(super) version: HeadVersion,
    /// See [`Tsdb::dropped_until`].
    pub(super) dropped_until: Timestamp,
    /// The first slot from which on this process has stored all rows, and has lost none.
    pub(super) first_kept_slot: Timestamp,
}

impl Drop for OpenReader {
    fn drop(&mut self) {
        self.db.head.readers.lock().close(self.version);
    }
}

impl Isolation {
    /// Returns the time from which on the database has every scraped sample that it has ever stored, except for deleted ones.
    pub fn kept_since(&self) -> Timestamp {
        self.reader.first_kept_slot + EXPLICIT_AFTER
    }
}

impl Tsdb {
    /// Returns the scraped rows that exist now, for the selections of one query.
    pub fn isolate(&self) -> Isolation {
        // The version comes first, so that the dictionary of each visible row is known.
        let version = self.head.readers.lock().open();
        let lacking_until = self.times.lacking_until().max(self.damage.last_slot());
        Isolation {
            reader: Arc::new(OpenReader {
                db: self.clone(),
                version,
                dropped_until: self.times.dropped_until(),
                first_kept_slot: lacking_until + Millis::new(1),
            }),
            dictionaries: self.head.dictionary_ids.lock().known(),
        }
    }
}
