//! Keeps downloaded ranges of packs in files, up to a size. Packs never change, and their pages have checksums, so nothing is synced.
use std::{
    collections::BTreeMap,
    fs::{self, File},
    io,
    ops::Range,
    os::unix::fs::FileExt as _,
    path::PathBuf,
};

use parking_lot::Mutex;

use crate::PackName;

/// The space that a file takes at least.
const MIN_BYTES: u64 = 4096;

/// A directory of ranges. The one that was used longest ago goes first. All methods block.
#[derive(Debug)]
pub struct Cache {
    folder: PathBuf,
    max_bytes: u64,
    index: Mutex<Index>,
}

/// A pack, and the start and the end of a range.
type Key = (PackName, u64, u64);

#[derive(Debug, Default)]
struct Index {
    /// For each range, the number of its file and of its last use.
    entries: BTreeMap<Key, (u64, u64)>,
    by_use: BTreeMap<u64, Key>,
    n_bytes: u64,
    last_number: u64,
}

impl Index {
    fn next_number(&mut self) -> u64 {
        self.last_number += 1;
        self.last_number
    }

    fn insert(&mut self, key: Key, file: u64) {
        let used = self.next_number();
        self.entries.insert(key, (file, used));
        self.by_use.insert(used, key);
        self.n_bytes += (key.2 - key.1).max(MIN_BYTES);
    }

    /// Returns the number of its file.
    fn remove(&mut self, key: Key) -> Option<u64> {
        let (file, used) = self.entries.remove(&key)?;
        self.by_use.remove(&used);
        self.n_bytes -= (key.2 - key.1).max(MIN_BYTES);
        Some(file)
    }

    /// Iterates over the ranges of `pack` that begin at `last_start` or before it, the last one first.
    fn of_pack(&self, pack: PackName, last_start: u64) -> impl Iterator<Item = Key> {
        let keys = self
            .entries
            .range((pack, 0, 0)..=(pack, last_start, u64::MAX));
        keys.rev().map(|(key, _)| *key)
    }
}

impl Cache {
    /// Begins empty: removes what is in `folder`.
    ///
    /// # Errors
    /// The directory cannot be written.
    pub fn open(folder: PathBuf, max_bytes: u64) -> io::Result<Self> {
        if folder.exists() {
            fs::remove_dir_all(&folder)?;
        }
        fs::create_dir_all(&folder)?;
        Ok(Self {
            folder,
            max_bytes,
            index: Mutex::default(),
        })
    }

    /// Returns the size of all ranges.
    pub fn n_bytes(&self) -> u64 {
        self.index.lock().n_bytes
    }

    /// Returns `range` of `pack`, if a cached range contains it.
    pub(crate) fn get(&self, pack: PackName, range: &Range<u64>) -> Option<Vec<u8>> {
        let (key, file) = {
            let mut index = self.index.lock();
            let key = index
                .of_pack(pack, range.start)
                .find(|key| key.2 >= range.end)?;
            let file = index.remove(key)?;
            index.insert(key, file);
            (key, file)
        };
        let mut bytes = vec![0; (range.end - range.start) as usize];
        let read = File::open(self.path(file))
            .and_then(|file| file.read_exact_at(&mut bytes, range.start - key.1));
        if read.is_err() {
            self.delete([key]);
        }
        read.ok().map(|()| bytes)
    }

    /// Adds the `bytes` of `pack` from `start` on, unless the disk fails or they would displace a quarter of the cache.
    pub(crate) fn put(&self, pack: PackName, start: u64, bytes: &[u8]) {
        let key = (pack, start, start + bytes.len() as u64);
        if (key.2 - key.1).max(MIN_BYTES) > self.max_bytes / 4 {
            return;
        }
        let file = self.index.lock().next_number();
        let mut unused = vec![file];
        if fs::write(self.path(file), bytes).is_ok() {
            let mut index = self.index.lock();
            unused = Vec::from_iter(index.remove(key));
            index.insert(key, file);
            while index.n_bytes > self.max_bytes
                && let Some(oldest) = index.by_use.values().next().copied()
            {
                unused.extend(index.remove(oldest));
            }
        }
        self.remove_files(unused);
    }

    /// Removes all ranges of `pack`. Returns true if there were any.
    pub(crate) fn forget(&self, pack: PackName) -> bool {
        let keys = Vec::from_iter(self.index.lock().of_pack(pack, u64::MAX));
        self.delete(keys.iter().copied());
        !keys.is_empty()
    }

    fn delete(&self, keys: impl IntoIterator<Item = Key>) {
        let files = keys
            .into_iter()
            .filter_map(|key| self.index.lock().remove(key));
        self.remove_files(files.collect());
    }

    fn remove_files(&self, files: Vec<u64>) {
        for file in files {
            // The next start removes what is left.
            let _ = fs::remove_file(self.path(file));
        }
    }

    fn path(&self, file: u64) -> PathBuf {
        self.folder.join(file.to_string())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parts_of_ranges_are_found_and_the_least_recently_used_one_goes() {
        let folder = tempfile::tempdir().unwrap();
        let cache = Cache::open(folder.path().join("cache"), 40_000).unwrap();
        let pack = "2026-01-01/day_0000-ffff_0000000000000001".parse().unwrap();
        let bytes = Vec::from_iter((0..60_000_u32).map(|i| (i % 251) as u8));
        let get = |start: usize, end: usize| {
            let found = cache.get(pack, &(start as u64..end as u64));
            found
                .inspect(|found| assert_eq!(found, &bytes[start..end]))
                .is_some()
        };
        for start in [0, 10_000, 20_000, 30_000] {
            cache.put(pack, start as u64, &bytes[start..start + 10_000]);
        }
        assert!(get(5, 900) && !get(9000, 11_000));
        cache.put(pack, 40_000, &bytes[40_000..50_000]);
        cache.put(pack, 0, &bytes);
        assert!(get(0, 10_000) && !get(10_000, 10_001) && get(49_000, 50_000));
        let n_files = || fs::read_dir(folder.path().join("cache")).unwrap().count();
        assert_eq!((n_files(), cache.n_bytes()), (4, 40_000));
        assert!(cache.forget(pack) && !get(0, 1));
        assert_eq!((n_files(), cache.n_bytes()), (0, 0));
    }
}
