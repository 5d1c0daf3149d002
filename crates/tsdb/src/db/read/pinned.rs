//! Selections whose groups are summarized first, and read later if the caller needs them.
mod absences;
mod content;
mod copies;
mod floats;
mod open_group;
mod prefetch;
mod sheets;
mod sliding;
mod stored_digest;

use std::{
    borrow::Cow,
    collections::BTreeSet,
    sync::{Arc, OnceLock},
};

use foldhash::fast::RandomState;
use indexmap::IndexMap;
use model::{
    GroupContent, GroupKey, GroupSlice, GroupSummary, InstanceHash, LabelSetHash, Millis,
    SummaryOptions, TimeRange, Windows,
};
use parking_lot::{Mutex, MutexGuard};
use roaring::RoaringBitmap;
use smallvec::SmallVec;

use self::sheets::Sheets;
pub use self::{copies::Copies, floats::FloatReader, open_group::OpenGroup};
use super::{
    group::{GroupRead, Needs},
    select::{GroupSelection, ReadView, Selection},
    series_labels::SeriesLabels,
    small_queries::MAX_RANGE,
    store_reader::{ReadPurpose, StoreReader},
};
use crate::{
    db::{Tsdb, state::head::Head},
    dictionary::Dictionary,
    error::TsdbError,
    group::Group,
    pushed::{PushedGroup, digest},
    row::DictionaryId,
    thin::is_exact,
};

/// The samples of a longer range are read again after their digest, since those of all groups may not fit into memory.
const MAX_KEPT_RANGE: Millis = Millis::from_seconds(6 * 3600);
/// Reading more scraped groups than this in a batch saves as much as a second call costs.
const MAX_SMALL_TARGETS: usize = 16;

/// The series that a selection has found. Its groups can be read in any order, repeatedly and from any thread.
///
/// A read of a scraped group returns the rows that its summary described. Only [`Self::read_intact`] skips damaged data.
#[derive(Debug)]
pub struct PinnedSelection {
    db: Tsdb,
    selector: String,
    groups: PinnedGroups,
    sheets: Sheets,
    range: TimeRange,
    view: ReadView,
}

/// The groups of a selection, ascending. A query looks each one up several times.
type PinnedGroups = IndexMap<GroupKey, PinnedGroup, RandomState>;

#[derive(Debug)]
struct PinnedGroup {
    series: GroupSelection,
    n_series: u64,
    /// A scraped group that was in memory. One that is created later has only dictionaries which the selection does not know.
    head: Option<Arc<Mutex<Group>>>,
    /// The same for a pushed group.
    pushed: Option<Arc<Mutex<PushedGroup>>>,
    /// Set for a pushed group if only volumes have selected series. Its other parts then do not matter.
    is_only_sealed: bool,
    /// The samples of a pushed group, which were read for its summary.
    slice: OnceLock<Box<GroupSlice>>,
}

impl Selection {
    /// Removes and returns the errors of damaged indexes and of lost data, so that [`Self::pin`] succeeds.
    pub fn take_damage(&mut self) -> Vec<TsdbError> {
        std::mem::take(&mut self.errors)
    }

    /// Keeps the selected series for later reads.
    ///
    /// # Errors
    /// If an index is damaged, or selected data is lost.
    pub fn pin(mut self) -> Result<PinnedSelection, TsdbError> {
        if let Some(error) = self.errors.pop() {
            return Err(error);
        }
        let sheets = Sheets::new(&self.db, self.sealed, self.range);
        let pin = |(key, series): (GroupKey, GroupSelection)| {
            let group = PinnedGroup {
                n_series: series.values().map(RoaringBitmap::len).sum(),
                is_only_sealed: key.is_pushed() && sheets.cover(&series),
                series,
                head: None,
                pushed: None,
                slice: OnceLock::new(),
            };
            (key, group)
        };
        let mut groups: PinnedGroups = self.groups.map(pin).collect();
        find_heads(&self.db.head, &mut groups);
        Ok(PinnedSelection {
            db: self.db,
            selector: self.selector,
            groups,
            sheets,
            range: self.range,
            view: self.view,
        })
    }
}

/// Gives the `groups` that are in memory their heads.
fn find_heads(head: &Head, groups: &mut PinnedGroups) {
    let scraped = head.groups.read();
    for (key, group) in groups.iter_mut().filter(|(key, _)| !key.is_pushed()) {
        group.head = scraped.get(key).cloned();
    }
    drop(scraped);

    let pushed = head.pushed_groups.read();
    for (key, group) in groups.iter_mut().filter(|(key, _)| key.is_pushed()) {
        group.pushed = pushed.get(key).cloned();
    }
}

impl PinnedGroup {
    /// Locks a pushed group, if its head may have selected series.
    fn lock_pushed(&self) -> Option<MutexGuard<'_, PushedGroup>> {
        let pushed = self.pushed.as_ref().filter(|_| !self.is_only_sealed);
        pushed.map(|group| group.lock())
    }

    fn running_digest(&self, range: TimeRange) -> Option<u64> {
        let group = self.pushed.as_ref()?.lock();
        // Nobody keeps the digest of an evicted group up to date.
        group.digest.of(range).filter(|_| !group.evicted)
    }

    /// Calls `visit` with each dictionary that is in memory.
    fn for_each_dictionary(&self, visit: impl FnMut(&Dictionary)) {
        if let Some(head) = &self.head {
            head.lock().dictionaries.iter().for_each(visit);
        } else if let Some(group) = self.lock_pushed() {
            (group.pages.iter().map(|page| &page.dictionary)).for_each(visit);
        }
    }
}

impl PinnedSelection {
    /// Iterates over the groups with selected series, ascending.
    pub fn groups(&self) -> impl Iterator<Item = GroupKey> {
        self.groups.keys().copied()
    }

    /// Returns true if the range is short, and at most `max_series` series of a few targets are selected.
    pub fn is_small(&self, max_series: u64) -> bool {
        let n_series = self.groups.values().map(|group| group.n_series);
        let targets = self.groups().filter(|key| !key.is_pushed());
        self.range.end() - self.range.start() <= MAX_RANGE
            && targets.count() <= MAX_SMALL_TARGETS
            && n_series.sum::<u64>() <= max_series
    }

    /// Returns the number of selected series of a group.
    pub fn n_series(&self, key: GroupKey) -> u64 {
        self.groups.get(&key).map_or(0, |group| group.n_series)
    }

    /// Returns the summary of a group, or `None` if it certainly has no selected sample.
    ///
    /// Reads only the row headers of a scraped group. Reads the samples of a pushed group without a running digest, and keeps those of a short range for
    /// [`Self::read`].
    ///
    /// # Errors
    /// An error of the store, or damaged data.
    pub fn summarize(
        &self,
        key: GroupKey,
        options: SummaryOptions,
    ) -> Result<Option<GroupSummary>, TsdbError> {
        let Some(group) = self.groups.get(&key) else {
            return Ok(None);
        };
        // Indexes also list series that begin after the range or end before it. Their instances would keep other groups from being aggregated.
        // `row_runs` makes this check itself.
        let has_runs = !key.is_pushed() && !options.without_content;
        if options.with_instances
            && !has_runs
            && !self.intact(key, |reader| self.may_have_samples(key, group, reader))?
        {
            return Ok(None);
        }
        let content = if has_runs {
            let runs = self.intact(key, |reader| self.row_runs(key, group, reader))?;
            (!runs.is_empty()).then_some(GroupContent::Rows(runs))
        } else if options.without_content {
            Some(GroupContent::Rows(Vec::new()))
        } else if options.with_running_digests
            && let Some(digest) = group.running_digest(self.range)
        {
            (digest != 0).then_some(GroupContent::RunningDigest(digest))
        } else if options.with_running_digests
            && let Some(digest) =
                self.intact(key, |reader| self.stored_digest(key, group, reader))?
        {
            (digest != 0).then_some(GroupContent::RunningDigest(digest))
        } else if self.range.end() - self.range.start() > MAX_KEPT_RANGE {
            self.read(key)?
                .map(|slice| GroupContent::Digest(digest::of_slice(&slice)))
        } else {
            let slice = self
                .read(key)?
                .map(|slice| group.slice.get_or_init(|| Box::new(slice.into_owned())));
            slice.map(|slice| GroupContent::Digest(digest::of_slice(slice)))
        };
        let Some(content) = content else {
            return Ok(None);
        };
        let instances = options
            .with_instances
            .then(|| self.intact(key, |reader| self.instances(key, group, reader)));
        let mut label_sets = Vec::new();
        if options.with_label_sets {
            let labels = self.intact(key, |reader| {
                reader.series_labels(key, &group.series, self.range)
            })?;
            label_sets.extend(labels.into_sets().map(|labels| LabelSetHash::of(&labels)));
        }
        Ok(Some(GroupSummary {
            label_sets,
            groupings: Vec::new(),
            group: key,
            n_series: group.n_series,
            instances: instances.transpose()?.unwrap_or_default(),
            content,
        }))
    }

    /// Returns the [`GroupSummary::groupings`] of a group by the labels `names`, or none if the labels of some series are not found.
    ///
    /// # Errors
    /// An error of the store, or damaged data.
    pub fn groupings(
        &self,
        key: GroupKey,
        names: &[String],
    ) -> Result<Vec<LabelSetHash>, TsdbError> {
        let Some(PinnedGroup { series, .. }) = self.groups.get(&key) else {
            return Ok(Vec::new());
        };
        let mut labels = SeriesLabels::default();
        let needed = Vec::from_iter(names.iter().map(String::as_str));
        self.db.head.for_each_dictionary(key, |dictionary| {
            if let Some(ordinals) = series.get(&dictionary.id) {
                labels.insert(dictionary, ordinals, Some(&needed));
            }
        });
        for (id, ordinals) in series {
            self.intact(key, |reader| {
                reader.add_labels(key, *id, ordinals, self.range, &mut labels)
            })?;
        }
        if !labels.has_all(series) {
            return Ok(Vec::new());
        }
        let hashes = labels
            .into_sets()
            .map(|labels| LabelSetHash::of_some(&labels, names));
        Ok(Vec::from_iter(BTreeSet::from_iter(hashes)))
    }

    /// Returns a group as [`Tsdb::select`](crate::Tsdb::select) does. A scraped group without a selected sample keeps its rows, which may
    /// supersede those of another replica.
    ///
    /// # Errors
    /// An error of the store, or damaged data.
    pub fn read(&self, key: GroupKey) -> Result<Option<Cow<'_, GroupSlice>>, TsdbError> {
        let Some(PinnedGroup { series, slice, .. }) = self.groups.get(&key) else {
            return Ok(None);
        };
        if let Some(slice) = slice.get() {
            return Ok(Some(Cow::Borrowed(slice)));
        }
        let slice = self.intact(key, |reader| {
            reader.read_group(key, series, self.range, &self.view)
        })?;
        Ok(slice.map(Cow::Owned))
    }

    /// Like [`Self::read`], but leaves out samples that `windows` do not need one by one, and may divide the series of a pushed group among
    /// several slices. These must not be merged with another replica.
    ///
    /// # Errors
    /// An error of the store, or damaged data.
    pub fn read_only_copy(
        &self,
        key: GroupKey,
        windows: Option<Windows>,
    ) -> Result<Vec<GroupSlice>, TsdbError> {
        if let Some(group) = self
            .groups
            .get(&key)
            .filter(|group| group.slice.get().is_none())
        {
            if let Some(slices) = self.read_sliding(key, windows)? {
                return Ok(slices);
            }
            let needs = Needs {
                windows,
                ..Needs::default()
            };
            let slices = self.intact(key, |reader| {
                self.begin(key, &group.series, needs, reader)?
                    .into_slices(windows.as_ref(), reader)
            })?;
            if slices.iter().all(is_exact) {
                return Ok(slices);
            }
        }
        let whole = self.read(key)?.filter(|slice| !slice.series.is_empty());
        Ok(whole.into_iter().map(Cow::into_owned).collect())
    }

    /// Returns what is intact of a group, and adds the errors of the rest to `errors`.
    pub fn read_intact(&self, key: GroupKey, errors: &mut Vec<TsdbError>) -> Option<GroupSlice> {
        let series = &self.groups.get(&key)?.series;
        let reader = self.db.reader(ReadPurpose::Query);
        let read = reader.read_group(key, series, self.range, &self.view);
        errors.extend(reader.take_skipped_of(key));
        let read = self.require_isolated(key).and(read);
        let intact = read
            .map_err(|error| errors.push(error.for_group(key)))
            .ok()?;
        intact.filter(|slice| !slice.series.is_empty())
    }

    /// Returns the result of `read`, unless it skips damaged data of the group `key`.
    fn intact<T>(
        &self,
        key: GroupKey,
        read: impl FnOnce(&StoreReader<'_>) -> Result<T, TsdbError>,
    ) -> Result<T, TsdbError> {
        let reader = self.db.reader(ReadPurpose::Query);
        let result = read(&reader);
        reader
            .require_intact()
            .and(self.require_isolated(key))
            .map_err(|error| error.for_group(key))
            .and(result)
    }

    /// Fails if what was just read of the group `key` may differ from what it had when the query began.
    fn require_isolated(&self, key: GroupKey) -> Result<(), TsdbError> {
        let head = self.groups.get(&key).and_then(|group| group.head.as_ref());
        if self.view.is_cut(self.range)
            || head.is_some_and(|head| self.view.is_overtaken_in(&head.lock()))
        {
            return Err(TsdbError::Overtaken);
        }
        Ok(())
    }

    fn begin<'p>(
        &'p self,
        key: GroupKey,
        series: &'p GroupSelection,
        needs: Needs<'_>,
        reader: &StoreReader<'_>,
    ) -> Result<GroupRead<'p>, TsdbError> {
        GroupRead::begin(reader, key, series, self.range, needs, &self.view)
    }

    /// Returns the instances of the selected series, ascending.
    fn instances(
        &self,
        key: GroupKey,
        group: &PinnedGroup,
        reader: &StoreReader<'_>,
    ) -> Result<Vec<InstanceHash>, TsdbError> {
        let (mut instances, mut in_memory) = (Vec::new(), SmallVec::<[DictionaryId; 4]>::new());
        let series = &group.series;
        group.for_each_dictionary(|dictionary| {
            if let Some(ordinals) = series.get(&dictionary.id) {
                dictionary.instances(ordinals.iter(), &mut instances);
                in_memory.push(dictionary.id);
            }
        });
        for (id, ordinals) in series.iter().filter(|(id, _)| !in_memory.contains(id)) {
            match self.sheets.group(&self.db, *id, key) {
                Some(sealed) => instances.extend(sealed.instances()),
                None => instances.extend(reader.stored_instances(key, *id, ordinals, self.range)?),
            }
        }
        instances.sort_unstable();
        instances.dedup();
        Ok(instances)
    }
}
