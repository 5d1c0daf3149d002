//! Remembers that samples were imported from files. Replicas may lack them, whatever their coverage says.
use model::Timestamp;
use parking_lot::Mutex;
use store::{Batch, Store};

use super::{families::Families, history::COPIED};
use crate::{error::TsdbError, keys::META};

const KEY: &[u8] = b"unreplicated";

/// Reads the time that [`Tsdb::record_unreplicated`](super::Tsdb::record_unreplicated) has stored.
pub(super) fn load(store: &dyn Store) -> Result<Option<Timestamp>, TsdbError> {
    let decode = |bytes: Vec<u8>| bytes.try_into().map_or(i64::MAX, i64::from_be_bytes);
    Ok(store
        .get(META, KEY)?
        .map(decode)
        .map(Timestamp::from_millis))
}

/// Raises the `recorded` time to `until`.
pub(super) fn record(
    recorded: &Mutex<Option<Timestamp>>,
    families: &Families,
    until: Timestamp,
) -> Result<(), TsdbError> {
    let mut recorded = recorded.lock();
    let (until, mut batch) = (
        recorded.map_or(until, |earlier| earlier.max(until)),
        Batch::new(),
    );
    batch.put(META, KEY, until.as_millis().to_be_bytes());
    batch.delete(META, COPIED);
    families.write(batch)?;
    *recorded = Some(until);
    Ok(())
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
