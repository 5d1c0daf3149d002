//! The map by label sets on which aggregations, joins and merges are built.
use std::hash::BuildHasher as _;

use foldhash::quality::FixedState;
use hashbrown::HashTable;
use model::{BufferedLabels, Labels, LabelsBuffer, METRIC_NAME, sort_by_labels};

use crate::ast::Grouping;

/// Entries are in chunks of this many. None is copied when the map grows, and the next operator reuses the memory of those it has consumed.
const CHUNK_LEN: usize = 64;

/// Values by label set, in the order of their insertion. Each set is hashed once.
#[derive(Debug, educe::Educe)]
#[educe(Default(bound()))]
pub(super) struct LabelMap<T> {
    /// The hash and the index of each entry.
    table: HashTable<(u32, u32)>,
    chunks: Vec<Vec<(Labels, T)>>,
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

impl<T> LabelMap<T> {
    pub(super) fn len(&self) -> usize {
        self.table.len()
    }

    pub(super) fn get(&mut self, key: &impl Key) -> Option<&mut T> {
        let index = self.find(hash(key), key)?;
        Some(self.value(index))
    }

    #[inline]
    pub(super) fn get_or_insert_with(&mut self, key: impl Key, new: impl FnOnce() -> T) -> &mut T {
        let hash = hash(&key);
        let index = self.find(hash, &key).unwrap_or_else(|| {
            let index = self.len();
            self.table
                .insert_unique(widen(hash), (hash, index as u32), |(hash, _)| widen(*hash));
            if index.is_multiple_of(CHUNK_LEN) {
                self.chunks.push(Vec::with_capacity(CHUNK_LEN));
            }
            self.chunks[index / CHUNK_LEN].push((key.into_labels(), new()));
            index
        });
        self.value(index)
    }

    pub(super) fn values(&self) -> impl Iterator<Item = &T> {
        self.chunks.iter().flatten().map(|(_, value)| value)
    }

    pub(super) fn values_mut(&mut self) -> impl Iterator<Item = &mut T> {
        self.chunks.iter_mut().flatten().map(|(_, value)| value)
    }

    /// Returns the entries sorted by labels if `is_sorted`, and otherwise in the order of their insertion.
    pub(super) fn into_entries(self, is_sorted: bool) -> impl Iterator<Item = (Labels, T)> {
        let mut chunks = self.chunks;
        if is_sorted {
            chunks = vec![Vec::from_iter(chunks.into_iter().flatten())];
            sort_by_labels(&mut chunks[0], |(labels, _)| labels);
        }
        chunks.into_iter().flatten()
    }

    #[inline]
    fn find(&self, hash: u32, key: &impl Key) -> Option<usize> {
        let labels = |index: usize| &self.chunks[index / CHUNK_LEN][index % CHUNK_LEN].0;
        let is_same = |(other, index): &(u32, u32)| {
            *other == hash && labels(*index as usize).as_encoded() == key.encoded()
        };
        Some(self.table.find(widen(hash), is_same)?.1 as usize)
    }

    fn value(&mut self, index: usize) -> &mut T {
        &mut self.chunks[index / CHUNK_LEN][index % CHUNK_LEN].1
    }
}

fn hash(key: &impl Key) -> u32 {
    FixedState::default().hash_one(key.encoded()) as u32
}

/// The table uses the lowest and the highest bits of a hash.
fn widen(hash: u32) -> u64 {
    u64::from(hash) << 32 | u64::from(hash)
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
