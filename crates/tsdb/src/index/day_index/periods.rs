//! The periods of two hours in which the series of an index have rows.
use std::collections::{BTreeMap, HashMap};

use model::{GroupKey, TimeRange};
use roaring::RoaringBitmap;
use store::Entry;
use xxhash_rust::xxh3::xxh3_64;

use super::{PERIOD, SeriesRun, SeriesSet, seal_ids};
use crate::{
    keys::{FamilyKind, Key},
    row::DictionaryId,
};

/// Series with the periods of two hours in which they have rows.
#[derive(Debug, Default)]
pub(crate) struct PresentSeries(BTreeMap<(i64, i64), SeriesSet>);

impl PresentSeries {
    /// Adds series of a dictionary whose rows lie within `slots`.
    pub(crate) fn add(
        &mut self,
        dictionary: (GroupKey, DictionaryId),
        slots: TimeRange,
        ordinals: impl IntoIterator<Item = u32>,
    ) {
        let period = |slot| FamilyKind::Segments.span_at(slot);
        let series = self.0.entry((period(slots.start()), period(slots.end())));
        let series = series.or_default().entry(dictionary);
        series.or_default().extend(ordinals);
    }

    /// Adds series whose samples are all deleted. Selections find them, but label queries, which go by periods, do not.
    pub(crate) fn add_deleted(
        &mut self,
        dictionary: (GroupKey, DictionaryId),
        ordinals: impl IntoIterator<Item = u32>,
    ) {
        const NO_PERIODS: (i64, i64) = (1, 0);
        for ordinal in ordinals {
            let series = self.0.entry(NO_PERIODS).or_default();
            series.entry(dictionary).or_default().insert(ordinal);
        }
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Returns the largest number of series in one dictionary.
    pub(crate) fn largest(&self) -> usize {
        self.all()
            .values()
            .map(|ordinals| ordinals.len() as usize)
            .max()
            .unwrap_or(0)
    }

    pub(super) fn all(&self) -> SeriesSet {
        let mut all = SeriesSet::new();
        for (dictionary, ordinals) in self.0.values().flatten() {
            *all.entry(*dictionary).or_default() |= ordinals;
        }
        all
    }

    /// Returns the entries that list the series by period. `runs` has their IDs.
    pub(super) fn entries(&self, runs: &[SeriesRun]) -> impl Iterator<Item = Entry> {
        let mut by_dictionary: HashMap<_, Vec<&SeriesRun>> = HashMap::new();
        for run in runs {
            let runs = by_dictionary.entry((run.group, run.dictionary));
            runs.or_default().push(run);
        }
        let mut by_period: BTreeMap<i64, RoaringBitmap> = BTreeMap::new();
        for ((first, last), series) in &self.0 {
            let mut ids = RoaringBitmap::new();
            for (dictionary, ordinals) in series {
                for run in by_dictionary.get(dictionary).into_iter().flatten() {
                    let id = |ordinal| run.first + run.ordinals.rank(ordinal) as u32 - 1;
                    ids.extend((ordinals & &run.ordinals).into_iter().map(id));
                }
            }
            (*first..=*last).for_each(|period| *by_period.entry(period).or_default() |= &ids);
        }
        by_period.into_iter().map(|(period, mut ids)| {
            ids.optimize();
            let (key, ids) = (period_key(period), seal_ids(&ids));
            (key.u64(xxh3_64(&ids)).bytes(), ids)
        })
    }
}

pub(super) fn period_key(period: i64) -> Key {
    Key::tag(PERIOD).time(FamilyKind::Segments.start(period))
}
