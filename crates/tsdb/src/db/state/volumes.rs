//! The volumes of a database. A reader keeps the set with which it began, and what a new volume replaces stays until those readers end.
use std::{
    collections::BTreeMap,
    sync::{Arc, OnceLock, Weak},
};

use model::{DynSort as _, GroupKey, TimeRange};
use parking_lot::RwLock;
use store::Store;

use crate::{
    codec::{open, seal},
    error::TsdbError,
    keys::{MARK, META},
    row::DictionaryId,
    volume::Volume,
};

const VERSION: u8 = 1;
/// The key of the list of groups in the family of a volume.
const GROUPS_KEY: [u8; 1] = [MARK];

/// A volume that is complete.
#[derive(Debug)]
pub(crate) struct OpenVolume {
    pub(crate) volume: Volume,
    pub(crate) family: String,
    groups: OnceLock<Option<Vec<GroupKey>>>,
}

impl OpenVolume {
    fn new(volume: Volume) -> Arc<Self> {
        Arc::new(Self {
            volume,
            family: volume.family(),
            groups: OnceLock::new(),
        })
    }

    /// Returns the groups with blocks, ascending, unless their list cannot be read.
    pub(crate) fn groups(&self, store: &dyn Store) -> Option<&[GroupKey]> {
        let groups = self.groups.get_or_init(|| {
            let stored = store.get_once(&self.family, &GROUPS_KEY).ok()??;
            let (keys, _) = open(&stored, VERSION).ok()?.as_chunks();
            Some(
                keys.iter()
                    .map(|key| GroupKey(u64::from_le_bytes(*key)))
                    .collect(),
            )
        });
        groups.as_deref()
    }

    /// Returns false if the volume certainly has no block of `group`. Over a long range, that holds for most volumes of a pod.
    pub(crate) fn may_have(&self, store: &dyn Store, group: GroupKey) -> bool {
        self.groups(store)
            .is_none_or(|groups| groups.binary_search(&group).is_ok())
    }
}

/// Returns the entry that lists the `groups` of a volume, which ascend.
pub(crate) fn groups_entry(groups: &[GroupKey]) -> store::Entry {
    let keys = groups.iter().flat_map(|group| group.0.to_le_bytes());
    let body = [VERSION].into_iter().chain(keys);
    (GROUPS_KEY.to_vec(), seal(body.collect()))
}

/// Returns the key in [`META`] that marks `volume` as incomplete.
pub(crate) fn sealing_key(volume: Volume) -> String {
    format!("sealing {}", volume.family())
}

/// The volumes at one moment, oldest first.
#[derive(Clone, Debug, Default)]
pub(crate) struct Shelf(Arc<Vec<Arc<OpenVolume>>>);

impl Shelf {
    pub(crate) fn iter(&self) -> impl DoubleEndedIterator<Item = Volume> {
        self.0.iter().map(|open| open.volume)
    }

    /// Returns the volumes that may have rows with slots in `range`.
    pub(crate) fn with_slots_in(&self, range: TimeRange) -> impl Iterator<Item = &Arc<OpenVolume>> {
        let is_before = |open: &Arc<OpenVolume>| open.volume.range().end() < range.start();
        let later = self.0[self.0.partition_point(is_before)..].iter();
        later.take_while(move |open| open.volume.range().overlaps(range))
    }

    /// Returns the volumes that `is_kept` accepts. The caller must keep this shelf as long as the new one.
    pub(crate) fn filter(&self, is_kept: impl Fn(Volume) -> bool) -> Self {
        let kept = self.0.iter().filter(|open| is_kept(open.volume));
        Self(Arc::new(kept.cloned().collect()))
    }

    /// Returns the volume that contains `day`.
    pub(crate) fn of_day(&self, day: i64) -> Option<Volume> {
        let index = self.0.partition_point(|open| open.volume.days().end <= day);
        let volume = self.0.get(index)?.volume;
        volume.days().contains(&day).then_some(volume)
    }
}

/// All volumes in the store.
#[derive(Debug)]
pub(crate) struct Volumes(RwLock<State>);

#[derive(Debug, Default)]
struct State {
    current: Shelf,
    /// The shelves that were current before. Readers may still have them.
    earlier: Vec<Weak<Vec<Arc<OpenVolume>>>>,
    /// Also the volumes that are incomplete or replaced.
    stored: BTreeMap<DictionaryId, Volume>,
}

impl Volumes {
    /// Finds the volumes among `families`.
    pub(crate) fn load(store: &dyn Store, families: &[String]) -> Result<Self, TsdbError> {
        let volumes = Self(RwLock::default());
        let stored = families.iter().filter_map(|name| Volume::of_family(name));
        stored.for_each(|volume| volumes.add_stored(volume));
        for volume in volumes.stored() {
            if store.get(META, sealing_key(volume).as_bytes())?.is_none() {
                volumes.publish(volume);
            }
        }
        Ok(volumes)
    }

    /// Returns the current volumes. A reader must get them before it looks at any other data.
    pub(crate) fn shelf(&self) -> Shelf {
        self.0.read().current.clone()
    }

    /// Returns the volume whose dictionaries have the ID `dictionary`.
    pub(crate) fn with_dictionary(&self, dictionary: DictionaryId) -> Option<Volume> {
        self.0.read().stored.get(&dictionary).copied()
    }

    /// Returns all volumes that have a family, in the order of their creation.
    pub(crate) fn stored(&self) -> Vec<Volume> {
        self.0.read().stored.values().copied().collect()
    }

    /// Records that `volume` has a family.
    pub(crate) fn add_stored(&self, volume: Volume) {
        self.0.write().stored.insert(volume.dictionary, volume);
    }

    /// Shows `volume` to new readers, in place of the others in its days.
    pub(crate) fn publish(&self, volume: Volume) {
        self.change(|shelf| {
            shelf.retain(|open| !open.volume.range().overlaps(volume.range()));
            shelf.push(OpenVolume::new(volume));
            shelf.dyn_sort_by_key(|open| open.volume);
        });
    }

    /// Records that `volume` is being dropped.
    pub(crate) fn withdraw(&self, volume: Volume) {
        if self.shelf().iter().any(|other| other == volume) {
            self.change(|shelf| shelf.retain(|open| open.volume != volume));
        }
    }

    /// Records that `volume` has no family any more.
    pub(crate) fn remove_stored(&self, volume: Volume) {
        self.0.write().stored.remove(&volume.dictionary);
    }

    /// Returns true if all readers have the current shelf.
    pub(crate) fn are_settled(&self) -> bool {
        let earlier = &mut self.0.write().earlier;
        earlier.retain(|shelf| shelf.strong_count() > 0);
        earlier.is_empty()
    }

    fn change(&self, change: impl FnOnce(&mut Vec<Arc<OpenVolume>>)) {
        let mut state = self.0.write();
        let mut volumes = Vec::clone(&state.current.0);
        change(&mut volumes);
        let Shelf(earlier) = std::mem::replace(&mut state.current, Shelf(Arc::new(volumes)));
        state.earlier.push(Arc::downgrade(&earlier));
    }
}
