//! Remembers the series that were pushed recently, so that their labels need not be decoded and sent again.
use foldhash::HashMap;
use model::{Fingerprint, Millis, SeriesId, Timestamp};
use parking_lot::Mutex;

/// The number of parts, each with a lock of its own.
const N_PARTS: usize = 64;
/// A series that is no longer pushed is forgotten after two of these.
const GENERATION: Millis = Millis::from_seconds(600);
/// The memory of a series, which may be in both generations, in tables that may be half empty.
const BYTES_PER_SERIES: usize = 4 * size_of::<(Fingerprint, SeriesId)>();

/// The IDs of series by the fingerprint of their labels, as the sender has encoded them.
#[derive(Debug)]
pub(crate) struct SeriesCache {
    parts: Vec<Mutex<CacheStripe>>,
    /// The maximum number of series in one generation of a part.
    capacity: usize,
}

#[derive(Debug, Default)]
struct CacheStripe {
    current: HashMap<Fingerprint, SeriesId>,
    previous: HashMap<Fingerprint, SeriesId>,
    /// When the current generation began.
    since: Timestamp,
}

impl SeriesCache {
    /// Returns a cache of about `max_bytes`.
    pub(crate) fn new(max_bytes: usize) -> Self {
        Self {
            parts: (0..N_PARTS).map(|_| Mutex::default()).collect(),
            capacity: max_bytes / BYTES_PER_SERIES / N_PARTS,
        }
    }

    pub(super) fn get(&self, encoded: Fingerprint) -> Option<SeriesId> {
        let mut part = self.part(encoded).lock();
        if let Some(id) = part.current.get(&encoded) {
            return Some(*id);
        }
        let id = *part.previous.get(&encoded)?;
        part.insert(encoded, id, self.capacity);
        Some(id)
    }

    /// Adds a series unless the cache is full. Senders repeat their series in a cycle, so evicting others would end all hits.
    pub(super) fn insert(&self, encoded: Fingerprint, id: SeriesId, now: Timestamp) {
        let mut part = self.part(encoded).lock();
        if !(part.since - GENERATION..part.since + GENERATION).contains(&now) {
            part.previous = std::mem::take(&mut part.current);
            part.since = now;
        }
        part.insert(encoded, id, self.capacity);
    }

    fn part(&self, encoded: Fingerprint) -> &Mutex<CacheStripe> {
        &self.parts[encoded.0[0] as usize % N_PARTS]
    }
}

impl CacheStripe {
    fn insert(&mut self, encoded: Fingerprint, id: SeriesId, capacity: usize) {
        if self.current.len() < capacity {
            self.current.insert(encoded, id);
        }
    }
}

#[cfg(test)]
mod tests {
    use model::Labels;

    use super::*;

    #[test]
    fn a_full_cache_makes_room_only_when_series_are_no_longer_pushed() {
        let cache = SeriesCache::new(2 * BYTES_PER_SERIES * N_PARTS);
        let insert = |i, minute: i64| {
            let now = Timestamp::from_millis(minute * 60_000);
            cache.insert(Fingerprint([0, i]), SeriesId::of(&Labels::empty()), now);
        };
        let has = |i| cache.get(Fingerprint([0, i])).is_some();
        (0..3).for_each(|i| insert(i, 0));
        assert_eq!([0, 1, 2].map(has), [true, true, false]);
        insert(2, 10);
        assert!(has(0));
        insert(3, 20);
        assert_eq!([0, 1, 2, 3].map(has), [true, false, true, true]);
    }
}
