//! The selected series of one group, and the groups of a selection.
use std::{iter::Map, ops::Index, slice, sync::Arc};

use model::GroupKey;
use roaring::RoaringBitmap;
use smallvec::{SmallVec, smallvec};

use crate::{
    db::state::families::found_series::FoundSeries,
    row::DictionaryId,
    volume::{IndexId, Volume},
};

/// Some ordinals of a dictionary. Groups may share the bitmap.
type Entry = (DictionaryId, Arc<RoaringBitmap>);
type Entries<'s> = Map<slice::Iter<'s, Entry>, fn(&Entry) -> (&DictionaryId, &RoaringBitmap)>;

/// Ordinals by dictionary, ascending. A query has thousands of these, most of them with one dictionary.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct GroupSelection(SmallVec<[Entry; 2]>);

/// Collects the series that indexes have found.
#[derive(Debug, Default)]
pub(crate) struct Matches {
    all: Vec<(GroupKey, Entry)>,
    /// Those in each volume.
    pub(crate) sealed: Vec<(Volume, Arc<FoundSeries>)>,
}

impl Matches {
    pub(crate) fn add(&mut self, group: GroupKey, id: DictionaryId, ordinals: Arc<RoaringBitmap>) {
        self.all.push((group, (id, ordinals)));
    }

    pub(crate) fn add_all(&mut self, index: IndexId, found: Arc<FoundSeries>) {
        let all = found.series.iter();
        (self.all).extend(all.map(|((group, id), ordinals)| (*group, (*id, Arc::clone(ordinals)))));
        if let IndexId::Volume(volume) = index {
            self.sealed.push((volume, found));
        }
    }

    /// Iterates over the groups, in no order and with repetitions.
    pub(crate) fn keys(&self) -> impl Iterator<Item = GroupKey> {
        self.all.iter().map(|(group, _)| *group)
    }

    /// Returns each group with all its series, ascending.
    pub(crate) fn into_groups(mut self) -> Vec<(GroupKey, GroupSelection)> {
        // This sort merges the lists of stored indexes, which ascend already.
        self.all.sort_by_key(|(group, _)| *group);
        let mut groups = Vec::<(GroupKey, GroupSelection)>::with_capacity(self.all.len());
        for (group, (id, ordinals)) in self.all {
            match groups.last_mut() {
                Some((last, selection)) if *last == group => selection.add(id, ordinals),
                _ => groups.push((group, GroupSelection::of(id, ordinals))),
            }
        }
        groups
    }
}

impl GroupSelection {
    pub(crate) fn new() -> Self {
        Self::default()
    }

    /// Selects `ordinals` of the dictionary `id`.
    pub(crate) fn of(id: DictionaryId, ordinals: impl Into<Arc<RoaringBitmap>>) -> Self {
        Self(smallvec![(id, ordinals.into())])
    }

    fn add(&mut self, id: DictionaryId, ordinals: Arc<RoaringBitmap>) {
        match self.find(id) {
            Ok(index) if self.0[index].1.is_superset(&ordinals) => {}
            Ok(_) => *self.of_mut(id) |= &*ordinals,
            Err(index) => self.0.insert(index, (id, ordinals)),
        }
    }

    /// Returns the number of dictionaries.
    pub(crate) fn len(&self) -> usize {
        self.0.len()
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(crate) fn get(&self, id: &DictionaryId) -> Option<&RoaringBitmap> {
        Some(&self.0[self.find(*id).ok()?].1)
    }

    /// Returns the ordinals of the dictionary `id`, which is added if necessary.
    pub(crate) fn of_mut(&mut self, id: DictionaryId) -> &mut RoaringBitmap {
        let index = self.find(id).unwrap_or_else(|index| {
            self.0.insert(index, (id, Arc::default()));
            index
        });
        Arc::make_mut(&mut self.0[index].1)
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = (&DictionaryId, &RoaringBitmap)> + Clone {
        self.0.iter().map(|(id, ordinals)| (id, &**ordinals))
    }

    pub(crate) fn values(&self) -> impl Iterator<Item = &RoaringBitmap> {
        self.0.iter().map(|(_, ordinals)| &**ordinals)
    }

    fn find(&self, id: DictionaryId) -> Result<usize, usize> {
        self.0.binary_search_by_key(&id, |(id, _)| *id)
    }
}

impl<'s> IntoIterator for &'s GroupSelection {
    type Item = (&'s DictionaryId, &'s RoaringBitmap);
    type IntoIter = Entries<'s>;

    fn into_iter(self) -> Entries<'s> {
        self.0.iter().map(|(id, ordinals)| (id, ordinals))
    }
}

impl Index<&DictionaryId> for GroupSelection {
    type Output = RoaringBitmap;

    fn index(&self, id: &DictionaryId) -> &RoaringBitmap {
        self.get(id).expect("the dictionary is selected")
    }
}
