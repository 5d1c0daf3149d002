//! Verification: checks that every entry decodes and that the indexes list exactly the series that have data.
use std::collections::{BTreeMap, BTreeSet};

use model::{GroupKey, Labels, TimeRange};
use roaring::RoaringBitmap;
use store::KeyRange;

use crate::{
    block::BlockHead,
    codec::DecodeError,
    db::{
        Tsdb,
        read::{select::GroupSelection, series_labels::SeriesLabels, store_reader::ReadPurpose},
        state::damage::unless_corrupt,
    },
    error::TsdbError,
    index::{DayIndex, SeriesRef, SeriesSet},
    keys::{DATA, FamilyKind, KeyParts},
    pushed, record,
    row::{DictionaryId, Ordinal},
    volume::IndexId,
};

/// What [`Tsdb::verify`] checked and found.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct VerifyReport {
    /// The number of records in the log.
    pub n_rows: u64,
    /// The number of segments and blocks.
    pub n_blocks: u64,
    /// The number of columns in all segments and blocks.
    pub n_columns: u64,
    /// The number of series in the indexes of all days.
    pub n_indexed: u64,
    /// The number of series in memory.
    pub n_active: u64,
    /// A description of each problem.
    pub problems: Vec<String>,
}

impl VerifyReport {
    fn add_errors(&mut self, errors: &[TsdbError]) {
        self.problems.extend(errors.iter().map(TsdbError::chain));
    }

    fn add_error(&mut self, error: &TsdbError) {
        self.problems.push(error.chain());
    }
}

/// The series that an index must list, and those that it may list.
#[derive(Default)]
struct ExpectedSeries {
    required: SeriesSet,
    allowed: SeriesSet,
}

impl Tsdb {
    /// Returns descriptions of the damaged entries that were found since the last call.
    pub fn take_damage(&self) -> Vec<String> {
        self.damage.take_new()
    }

    /// Reads the whole database and checks its consistency. Nothing may be appended meanwhile.
    ///
    /// # Errors
    /// An error of the store. Corruption is not an error but part of the report.
    pub fn verify(&self) -> Result<VerifyReport, TsdbError> {
        let mut report = VerifyReport::default();
        for generation in self.families.spans(FamilyKind::Rows) {
            self.verify_rows(&FamilyKind::Rows.family(generation), &mut report)?;
        }
        let periods = self.families.spans(FamilyKind::Segments);
        let mut days: BTreeMap<i64, ExpectedSeries> = BTreeMap::new();
        for period in &periods {
            let day = days.entry(FamilyKind::Segments.day_of(*period));
            let family = FamilyKind::Segments.family(*period);
            self.verify_blocks(&family, |_| false, day.or_default(), &mut report)?;
        }
        // A compaction that a crash has interrupted is repeated from its segments, and then indexes its blocks.
        let is_indexed = |head: &BlockHead| {
            !periods.contains(&FamilyKind::Segments.span_at(head.slots().start()))
        };
        for day in self.families.spans(FamilyKind::Blocks) {
            let (family, expected) = (FamilyKind::Blocks.family(day), days.entry(day));
            self.verify_blocks(&family, is_indexed, expected.or_default(), &mut report)?;
        }
        let mut indexes = self.families.spans(FamilyKind::Index);
        indexes.extend(self.families.spans(FamilyKind::Blocks));
        for day in BTreeSet::from_iter(indexes) {
            let expected = days.remove(&day).unwrap_or_default();
            self.verify_index(IndexId::Day(day), &expected, &mut report)?;
        }
        for volume in self.families.volumes.shelf().iter() {
            let mut expected = ExpectedSeries::default();
            self.verify_blocks(&volume.family(), |_| true, &mut expected, &mut report)?;
            self.verify_index(IndexId::Volume(volume), &expected, &mut report)?;
        }
        self.verify_active_index(&mut report);
        let losses = self.damage.losses(TimeRange::ALL, |_| true);
        report.add_errors(&losses);
        Ok(report)
    }

    fn verify_rows(&self, family: &str, report: &mut VerifyReport) -> Result<(), TsdbError> {
        for entry in self.store.scan_once(family, KeyRange::prefix(&[DATA]))? {
            let Ok((key, value)) =
                unless_corrupt(entry)?.inspect_err(|error| report.add_error(error))
            else {
                continue;
            };
            report.n_rows += 1;
            if let Err(source) = decode_record(&key, &value) {
                let what = format!("the row {key:02x?}");
                report.add_error(&TsdbError::corrupt(family, what, source));
            }
        }
        Ok(())
    }

    /// Decodes all columns in a family of segments or blocks and checks that their labels are stored. Adds the series to
    /// `expected`, as required ones if `is_indexed` accepts their block.
    fn verify_blocks(
        &self,
        family: &str,
        is_indexed: impl Fn(&BlockHead) -> bool,
        expected: &mut ExpectedSeries,
        report: &mut VerifyReport,
    ) -> Result<(), TsdbError> {
        let mut series = SeriesSet::new();
        let reader = self.reader(ReadPurpose::Maintenance);
        for block in reader.all_blocks(family)? {
            let block = block?;
            let ordinals = block.ordinals();
            for batch in block.head.batches() {
                let (columns, errors) = reader.decode(&block, &batch)?;
                report.add_errors(&errors);
                report.n_columns += columns.len() as u64;
            }
            reader.check_summaries(&block)?;
            report.n_blocks += 1;
            let key = (block.id.group, block.id.dictionary);
            if is_indexed(&block.head) {
                *expected.required.entry(key).or_default() |= &ordinals;
            }
            *expected.allowed.entry(key).or_default() |= &ordinals;
            *series.entry(key).or_default() |= ordinals;
        }
        report.add_errors(&reader.take_skipped());
        for ((group, id), ordinals) in &series {
            let labels =
                self.stored_labels(*group, *id, ordinals, FamilyKind::range_of(family), report)?;
            let lacks_labels = |ordinal: &u32| labels.get(*id, Ordinal(*ordinal)).is_none();
            let n = ordinals.iter().filter(lacks_labels).count();
            if n > 0 {
                report.problems.push(format!(
                    "{n} series of dictionary {} of group {group} in the family {family} have no labels",
                    id.0
                ));
            }
        }
        Ok(())
    }

    /// Reads labels from the store even if their dictionary is in memory.
    fn stored_labels(
        &self,
        group: GroupKey,
        id: DictionaryId,
        ordinals: &RoaringBitmap,
        range: TimeRange,
        report: &mut VerifyReport,
    ) -> Result<SeriesLabels, TsdbError> {
        let reader = self.reader(ReadPurpose::Maintenance);
        let mut labels = SeriesLabels::default();
        if self.families.volumes.with_dictionary(id).is_some() {
            let selection = GroupSelection::of(id, ordinals.clone());
            reader.load_missing_labels(group, &selection, range, &mut labels)?;
        } else {
            // Unlike a query, this reads all chunks of the dictionary.
            labels.insert(&reader.load_dictionary(group, id, range)?, ordinals, None);
        }
        report.add_errors(&reader.take_skipped());
        Ok(labels)
    }

    /// Compares `index` with the `series` that are stored.
    fn verify_index(
        &self,
        index: IndexId,
        series: &ExpectedSeries,
        report: &mut VerifyReport,
    ) -> Result<(), TsdbError> {
        let family = index.family();
        let contents = match DayIndex::new(&*self.store, family.clone()).contents() {
            Ok(contents) => contents,
            Err(error) => {
                report.add_error(&error);
                return Ok(());
            }
        };
        report.n_indexed += contents.series.len() as u64;
        let mut indexed = SeriesSet::new();
        for series in contents.series.values() {
            let ordinals = indexed.entry((series.group, series.dictionary));
            ordinals.or_default().insert(series.ordinal.0);
        }
        let ordinals_in = |set: &SeriesSet, key| set.get(key).cloned().unwrap_or_default();
        for (key, ordinals) in &series.required {
            let n = (ordinals - ordinals_in(&indexed, key)).len();
            if n > 0 {
                let (group, dictionary) = key;
                report.problems.push(format!(
                    "{n} series of dictionary {} of group {group} have blocks but are not in the family {family}",
                    dictionary.0
                ));
            }
        }
        // The index of a day that was sealed is dropped after its rows.
        let shelf = self.families.volumes.shelf();
        let is_outlived = matches!(index, IndexId::Day(day) if shelf.of_day(day).is_some());
        let mut labels: BTreeMap<(GroupKey, DictionaryId), SeriesLabels> = BTreeMap::new();
        for (key, ordinals) in &indexed {
            let (group, dictionary) = *key;
            let n = (ordinals - ordinals_in(&series.allowed, key)).len();
            if n > 0 && !is_outlived {
                report.problems.push(format!(
                    "{n} series of dictionary {} of group {group} are in the family {family} but have no blocks",
                    dictionary.0
                ));
            }
            let range = index.range();
            let stored = self.stored_labels(group, dictionary, ordinals, range, report)?;
            labels.insert(*key, stored);
        }
        let mut expected: BTreeMap<(String, String), RoaringBitmap> = BTreeMap::new();
        for (id, series) in &contents.series {
            let labels = labels
                .get(&(series.group, series.dictionary))
                .and_then(|labels| labels.get(series.dictionary, series.ordinal));
            for (name, value) in labels.into_iter().flat_map(Labels::iter) {
                let ids = expected.entry((name.to_owned(), value.to_owned()));
                ids.or_default().insert(*id);
            }
        }
        let pairs: BTreeSet<_> = expected.keys().chain(contents.postings.keys()).collect();
        let is_wrong =
            |pair: &&&(String, String)| expected.get(**pair) != contents.postings.get(**pair);
        let n = pairs.iter().filter(is_wrong).count();
        if n > 0 {
            report.problems.push(format!(
                "{n} label pairs in the family {family} do not list exactly the series that have them"
            ));
        }
        Ok(())
    }

    /// Compares the active index with the dictionaries in memory.
    fn verify_active_index(&self, report: &mut VerifyReport) {
        let scraped: Vec<GroupKey> = self.head.groups.read().keys().copied().collect();
        let pushed: Vec<GroupKey> = self.head.pushed_groups.read().keys().copied().collect();
        let mut n_series = 0;
        for group in scraped.into_iter().chain(pushed) {
            self.head.for_each_dictionary(group, |dictionary| {
                let index = self.head.index.read();
                n_series += dictionary.len() as u64;
                for (ordinal, id) in (0..).zip(&dictionary.series_ids) {
                    let series = SeriesRef {
                        group,
                        dictionary: dictionary.id,
                        ordinal: Ordinal(ordinal),
                    };
                    if index.series(*id) != Some(series) {
                        report.problems.push(format!(
                            "the active index has another series than {ordinal} of dictionary {} of group {group}",
                            dictionary.id.0
                        ));
                    }
                }
            });
        }
        report.n_active = n_series;
        let n_indexed = self.head.index.read().len();
        if n_indexed != n_series {
            report.problems.push(format!(
                "the active index has {n_indexed} series, the dictionaries have {n_series}"
            ));
        }
    }
}

/// Decodes a log record as what its key says it is.
fn decode_record(key: &[u8], value: &[u8]) -> Result<(), DecodeError> {
    let mut parts = KeyParts(key);
    let (Some(_), Some(group), Some(slot)) = (parts.tag(), parts.group(), parts.time()) else {
        let (offset, what) = (0, "key is too short");
        return Err(DecodeError { offset, what });
    };
    if group.is_pushed() {
        pushed::record::decode(value).map(drop)
    } else {
        record::decode(slot, value).map(drop)
    }
}
