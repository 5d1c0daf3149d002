//! Reads the small blocks of neighbouring groups with one scan. A `get` for each block would search all files of the day.
use std::sync::Arc;

use store::{KeyRange, Scan, Store};

use crate::{
    db::state::{
        families::head_cache::ListedBlock,
        stored_block::{BlockId, HEAD},
    },
    keys::DATA,
};

/// The most unwanted heads that a scan skips to reach a block. It also ends at any entry that is not a head, since chunks may be large.
const MAX_SKIPPED: usize = 32;
/// A further scan begins only if the earlier ones have found this many heads on average. Otherwise the query falls back to `get`.
const HEADS_PER_SCAN: usize = 16;

/// The open scans of a batch, one for each family. They only move forward, so they help if groups are read in the order of their keys.
#[derive(Default)]
pub(super) struct HeadScans<'s> {
    open: Vec<(Arc<str>, Scan<'s>)>,
    n_begun: usize,
    n_found: usize,
}

impl<'s> HeadScans<'s> {
    /// Returns the head of `block`, or `None` if the caller must `get` it from the store.
    ///
    /// `block` must be inline. A scan reads a snapshot, so its head might not match separate chunks that were rewritten later.
    pub(super) fn head(&mut self, store: &'s dyn Store, block: &ListedBlock) -> Option<Vec<u8>> {
        let key = block.id.key(HEAD).bytes();
        self.find(&block.family, &key).or_else(|| {
            self.begin(store, &block.family, &key)?;
            self.find(&block.family, &key)
        })
    }

    fn begin(&mut self, store: &'s dyn Store, family: &Arc<str>, key: &[u8]) -> Option<()> {
        if self.n_begun * HEADS_PER_SCAN > self.n_found {
            return None;
        }
        self.n_begun += 1;
        let scan = store.scan(family, KeyRange::between(key, [DATA + 1]));
        self.open.push((Arc::clone(family), scan.ok()?));
        Some(())
    }

    /// Moves the scan of `family` to `key`. Ends the scan if it does not get there.
    fn find(&mut self, family: &Arc<str>, key: &[u8]) -> Option<Vec<u8>> {
        let index = self.open.iter().position(|(other, _)| other == family)?;
        let found = (self.open[index].1.by_ref().take(MAX_SKIPPED + 1))
            .map_while(Result::ok)
            .take_while(|(other, _)| &other[..] <= key && BlockId::of_head(other).is_some())
            .find(|(other, _)| other == key);
        match found {
            Some(_) => self.n_found += 1,
            None => drop(self.open.swap_remove(index)),
        }
        found.map(|(_, head)| head)
    }
}

#[cfg(test)]
mod tests {
    use model::{GroupKey, Matcher, TimeRange, Timestamp};
    use store::MemoryStore;

    use crate::{
        Needs, RowValues, Tsdb,
        db::{
            read::store_reader::ReadPurpose,
            state::families::head_cache::Extent,
            tests::{at, head, open, series},
        },
        table::RowRange,
    };

    const STEP: i64 = 4 * 60_000;
    const N_BLOCKS: usize = 5;
    const N_ROWS: i64 = 30 * N_BLOCKS as i64;
    const N_PODS: u64 = 64;
    /// This pod has so many series that its blocks have chunks.
    const LARGE_POD: u64 = 20;

    fn value(pod: u64, metric: usize, row: i64) -> f64 {
        ((pod * 7919 + metric as u64 * 104_729 + row as u64).pow(2) % 1_000_003) as f64 / 7.0
    }

    /// Returns today's blocks of the pods, with a cache that has no room for their heads.
    fn pods(store: &MemoryStore) -> Tsdb {
        let db = open(store, N_ROWS * STEP);
        for pod in 0..N_PODS {
            let names = (0..if pod == LARGE_POD { 300 } else { 6 }).map(|i| format!("m{i}"));
            let labels = Vec::from_iter(names.map(|name| series(&name, &pod.to_string())));
            let defined = db.define(GroupKey::for_target(pod), &labels);
            for row in 0..N_ROWS {
                let mut values = RowValues::new(defined.dictionary);
                for (metric, ordinal) in defined.ordinals.iter().enumerate() {
                    values.set(*ordinal, value(pod, metric, row), None);
                }
                db.append(GroupKey::for_target(pod), head(row * STEP), &values)
                    .unwrap();
            }
        }
        db.compact(at((N_ROWS + 60) * STEP)).unwrap();

        let reader = db.reader(ReadPurpose::Query);
        let cursor = reader.cursor(GroupKey::for_target(0), RowRange::Times(TimeRange::ALL));
        let ballast = vec![cursor.listed("blocks-0").unwrap().next().unwrap(); 32];
        let extent = Extent {
            since: Timestamp::MIN,
            last_start: Timestamp::MAX,
        };
        for group in 0..1000 {
            let vacancy = db.families.head_cache.get("other", GroupKey(group), extent);
            vacancy.err().unwrap().fill(&ballast, None);
        }
        db.families
            .head_cache
            .invalidate("blocks-0", GroupKey::for_target(0));
        db
    }

    /// Checks the samples of `pods`. Returns the numbers of scans and of the heads that they have found.
    fn read(db: &Tsdb, pods: impl Iterator<Item = u64> + Clone) -> (usize, usize) {
        let range = TimeRange::between(at(0), at(N_ROWS * STEP));
        let selected = db.select(&[Matcher::equal("__name__", "m3")], range);
        let pinned = selected.unwrap().pin().unwrap();
        let mut last = (0, 0);
        // The first round lists the blocks, and has their heads at hand.
        for _ in 0..2 {
            let mut floats = pinned.floats(Needs::default());
            for pod in pods.clone() {
                let found = &floats.read(GroupKey::for_target(pod)).unwrap()[0].samples;
                let found = found.iter().map(|sample| (sample.at, sample.value));
                assert!(found.eq((0..N_ROWS).map(|row| (at(row * STEP), value(pod, 3, row)))));
            }
            let scans = &floats.block_reader.scans;
            last = (scans.n_begun, scans.n_found);
        }
        last
    }

    #[test]
    fn neighbours_share_a_scan_that_ends_at_a_large_pod() {
        let db = pods(&MemoryStore::new());
        assert_eq!(read(&db, 0..N_PODS), (2, (N_PODS as usize - 1) * N_BLOCKS));
        assert_eq!(read(&db, (30..N_PODS).step_by(3)), (1, 12 * N_BLOCKS));
    }

    #[test]
    fn distant_pods_and_those_out_of_order_get_look_ups() {
        let db = pods(&MemoryStore::new());
        assert_eq!(read(&db, (30..N_PODS).step_by(10)), (1, N_BLOCKS));
        assert_eq!(read(&db, (30..N_PODS).rev()), (1, N_BLOCKS));
    }
}
