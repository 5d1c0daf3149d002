//! The map by label sets on which aggregations, joins and merges are built.
use std::hash::BuildHasher as _;

use foldhash::quality::FixedState;
use hashbrown::{HashTable, hash_table};
use model::{BufferedLabels, Labels, LabelsBuffer, METRIC_NAME};

use crate::ast::Grouping;

/// Values by label set, in the order of their insertion. Each set is hashed once.
#[derive(Debug)]
pub(super) struct LabelMap<T> {
    /// The hash and the index of each entry.
    table: HashTable<(u64, usize)>,
    entries: Vec<(Labels, T)>,
}

/// A label set that becomes a [`Labels`] only if it is inserted.
pub(super) trait Key {
    fn encoded(&self) -> &str;
    fn into_labels(self) -> Labels;
}

impl Key for Labels {
    fn encoded(&self) -> &str {
        self.as_encoded()
    }
    fn into_labels(self) -> Labels {
        self
    }
}

impl Key for BufferedLabels<'_> {
    fn encoded(&self) -> &str {
        self.as_encoded()
    }
    fn into_labels(self) -> Labels {
        self.to_labels()
    }
}

impl<T> Default for LabelMap<T> {
    fn default() -> Self {
        Self {
            table: HashTable::new(),
            entries: Vec::new(),
        }
    }
}

impl<T> LabelMap<T> {
    pub(super) const fn len(&self) -> usize {
        self.entries.len()
    }

    pub(super) fn get(&mut self, key: &impl Key) -> Option<&mut T> {
        let is_same = |(_, i): &(u64, usize)| self.entries[*i].0.as_encoded() == key.encoded();
        let (_, index) = *self.table.find(hash(key), is_same)?;
        Some(&mut self.entries[index].1)
    }

    #[inline]
    pub(super) fn get_or_insert_with(&mut self, key: impl Key, new: impl FnOnce() -> T) -> &mut T {
        let hash = hash(&key);
        let is_same = |(other, i): &(u64, usize)| {
            *other == hash && self.entries[*i].0.as_encoded() == key.encoded()
        };
        let index = match self.table.entry(hash, is_same, |(hash, _)| *hash) {
            hash_table::Entry::Occupied(found) => found.get().1,
            hash_table::Entry::Vacant(place) => {
                place.insert((hash, self.entries.len()));
                self.entries.push((key.into_labels(), new()));
                self.entries.len() - 1
            }
        };
        &mut self.entries[index].1
    }

    pub(super) fn values(&self) -> impl Iterator<Item = &T> {
        self.entries.iter().map(|(_, value)| value)
    }

    pub(super) fn values_mut(&mut self) -> impl Iterator<Item = &mut T> {
        self.entries.iter_mut().map(|(_, value)| value)
    }

    /// Returns the entries in the order of their insertion.
    pub(super) fn into_entries(self) -> Vec<(Labels, T)> {
        self.entries
    }
}

fn hash(key: &impl Key) -> u64 {
    FixedState::default().hash_one(key.encoded())
}

/// Returns the labels of the group that a series with `labels` belongs to.
pub(super) fn group_key<'b>(
    grouping: &Grouping,
    labels: &Labels,
    buffer: &'b mut LabelsBuffer,
) -> BufferedLabels<'b> {
    let is_in = |names: &[String], name: &str| {
        // Most names of the same length differ in their first byte, which saves a call of memcmp.
        let start = |name: &str| (name.len(), name.bytes().next());
        names
            .iter()
            .any(|other| start(other) == start(name) && other == name)
    };
    match grouping {
        Grouping::By(names) => buffer.filter(labels, names.len(), |name| is_in(names, name)),
        Grouping::Without(names) => buffer.filter(labels, usize::MAX, |name| {
            name != METRIC_NAME && !is_in(names, name)
        }),
    }
}
