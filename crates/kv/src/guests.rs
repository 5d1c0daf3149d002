//! Bounds the number of column families, since RocksDB takes time in proportion to it whenever it creates or drops one.
//!
//! The first few generations of a kind get a column family each. All others are guests in one column family of their kind, the host, where
//! their keys begin with a number. The default family maps their names to these numbers.
use std::collections::BTreeMap;

use rocksdb::AsColumnFamilyRef;
use store::{KeyRange, StoreError};

use crate::{db::Rocks, errors::failed, tuning::is_generation};

/// The number of generations of one kind that get a column family each. Recent data has fewer.
pub(crate) const MAX_OWN: usize = 6;
/// The prefix of the keys of guests in the default family; a name follows.
const GUEST: &str = "guest ";
const HOST_SUFFIX: &str = "-guests";

/// Returns the kind of a generation, such as `rows` for `rows-7`; `None` for other families.
pub(crate) fn kind_of(family: &str) -> Option<&str> {
    let (kind, _) = family.split_once('-')?;
    is_generation(family).then_some(kind)
}

/// Returns the column family that hosts `guest`.
pub(crate) fn host_of(guest: &str) -> String {
    format!("{}{HOST_SUFFIX}", kind_of(guest).unwrap_or_default())
}

pub(crate) fn is_host(column_family: &str) -> bool {
    column_family.ends_with(HOST_SUFFIX)
}

/// Returns the key of `guest` in the default family.
pub(crate) fn key_of(guest: &str) -> String {
    format!("{GUEST}{guest}")
}

/// Reads the prefixes of all guests.
pub(crate) fn load(rocks: &Rocks) -> Result<BTreeMap<String, Prefix>, StoreError> {
    let mut guests = BTreeMap::new();
    for entry in rocks.prefix_iterator(GUEST) {
        let (key, value) = entry.map_err(|e| failed("list the families", e))?;
        let Some(name) = key.strip_prefix(GUEST.as_bytes()) else {
            break;
        };
        if let Ok(number) = value[..].try_into() {
            let prefix = Prefix(Some(u32::from_be_bytes(number)));
            guests.insert(String::from_utf8_lossy(name).into_owned(), prefix);
        }
    }
    Ok(guests)
}

/// Returns the prefixes of the keys in a host, up to the first one that cannot be read.
pub(crate) fn prefixes_in(rocks: &Rocks, host: &impl AsColumnFamilyRef) -> Vec<Prefix> {
    let (mut keys, mut found) = (rocks.raw_iterator_cf(host), Vec::new());
    keys.seek_to_first();
    while let Some(number) = keys.key().and_then(<[u8]>::first_chunk) {
        let number = u32::from_be_bytes(*number);
        found.push(Prefix(Some(number)));
        let Some(next) = number.checked_add(1) else {
            break;
        };
        keys.seek(next.to_be_bytes());
    }
    found
}

/// What the keys of a family begin with in its column family: the number of a guest, or nothing.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Prefix(Option<u32>);

impl Prefix {
    /// Returns the prefix after `last`. Numbers are not reused soon, so that a reader of a dropped guest sees no other one.
    pub(crate) fn after(last: Self) -> Self {
        Self(Some(last.0.map_or(0, |number| number.wrapping_add(1))))
    }

    /// Returns `key` as it is stored.
    pub(crate) fn key(self, key: Vec<u8>) -> Vec<u8> {
        match self.0 {
            Some(number) => [&number.to_be_bytes(), &key[..]].concat(),
            None => key,
        }
    }

    /// Returns `range` as it is stored.
    pub(crate) fn range(self, range: KeyRange) -> KeyRange {
        let end = || KeyRange::prefix(&self.key(Vec::new())).to;
        KeyRange {
            from: self.key(range.from),
            to: range.to.map(|to| self.key(to)).or_else(end),
        }
    }

    /// Returns a stored key without the prefix.
    pub(crate) fn strip(self, mut key: Vec<u8>) -> Vec<u8> {
        if self.0.is_some() {
            key.drain(..size_of::<u32>());
        }
        key
    }
}
