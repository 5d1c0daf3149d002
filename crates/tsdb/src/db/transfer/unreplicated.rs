//! Remembers that samples were imported from files. Replicas may lack them, whatever their coverage says.
use model::Timestamp;
use store::{Batch, Store};

use super::history::COPIED;
use crate::{db::Tsdb, error::TsdbError, keys::META};

const KEY: &[u8] = b"unreplicated";

/// Reads the time that [`Tsdb::record_unreplicated`] has stored.
pub(crate) fn load_unreplicated(store: &dyn Store) -> Result<Option<Timestamp>, TsdbError> {
    let decode = |bytes: Vec<u8>| bytes.try_into().map_or(i64::MAX, i64::from_be_bytes);
    Ok(store
        .get(META, KEY)?
        .map(decode)
        .map(Timestamp::from_millis))
}

impl Tsdb {
    /// Records that this database alone has some samples up to `until`.
    ///
    /// # Errors
    /// An error of the store.
    pub fn record_unreplicated(&self, until: Timestamp) -> Result<(), TsdbError> {
        let mut recorded = self.unreplicated.lock();
        let (until, mut batch) = (
            recorded.map_or(until, |earlier| earlier.max(until)),
            Batch::new(),
        );
        batch.put(META, KEY, until.as_millis().to_be_bytes());
        batch.delete(META, COPIED);
        self.families.write(batch)?;
        *recorded = Some(until);
        Ok(())
    }

    /// Returns the time of the newest sample that this database alone has.
    pub fn unreplicated_until(&self) -> Option<Timestamp> {
        *self.unreplicated.lock()
    }
}

#[cfg(test)]
mod tests {
    use store::MemoryStore;

    use crate::db::tests::{at, open};

    #[test]
    fn the_newest_time_survives_a_restart() {
        let store = MemoryStore::new();
        let db = open(&store, 0);
        assert_eq!(db.unreplicated_until(), None);
        db.record_unreplicated(at(7)).unwrap();
        db.record_unreplicated(at(5)).unwrap();
        assert_eq!(open(&store, 0).unreplicated_until(), Some(at(7)));
    }
}
