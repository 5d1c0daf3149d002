//! Appending scraped rows: one log record per row, and a copy in the head.
use std::sync::{Arc, atomic::Ordering::Relaxed};

use model::{GroupKey, Labels, ResetHint, RowHeader, Timestamp, histogram::reset_hint_after};
use store::Batch;

use super::dormant::wake;
use crate::{
    db::{Tsdb, explicit_times, state::commit::Change},
    dictionary::PendingLabels,
    error::TsdbError,
    group::{Group, HeadRow, Placement},
    keys::{DATA, FamilyKind, Key},
    recent_rows::Origin,
    record,
    row::{DictionaryId, Ordinal, PackedRow, RowValues},
};

/// The ordinals of series in the current dictionary of their group.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SeriesOrdinals {
    /// The current dictionary. If it changed, the caller must discard the ordinals that it knows.
    pub dictionary: DictionaryId,
    /// One ordinal for each label set of the request.
    pub ordinals: Vec<Ordinal>,
}

/// The number of new series after which queries and other targets get the lock of the index.
const INDEXED_AT_ONCE: usize = 1 << 15;

/// What [`Tsdb::append`] did with a row.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AppendOutcome {
    /// The row was appended as the newest of its group.
    Stored,
    /// The row replaced the row of the same slot.
    Replaced,
    /// The row was ignored, since the existing row of its slot is as good or better.
    Ignored,
}

/// Calls `define` with the series that `admit` accepts.
pub(crate) fn define_admitted(
    group: &mut Group,
    labels: &[Labels],
    mut admit: impl FnMut(&Labels, bool) -> bool,
    define: impl FnOnce(&mut Group, &[Labels]) -> SeriesOrdinals,
) -> SeriesOrdinals {
    let exists = |labels: &Labels| {
        let mut dictionaries = group.dictionaries.iter().rev();
        dictionaries.any(|dictionary| dictionary.find(labels).is_some())
    };
    let found = labels.iter().zip(group.current().find_all(labels));
    let of_known = Vec::from_iter(
        found.map(|(l, found)| (found.is_some() || exists(l)).then(|| admit(l, true))),
    );
    let is_admitted = Vec::from_iter(
        labels
            .iter()
            .zip(of_known)
            .map(|(l, verdict)| verdict.unwrap_or_else(|| admit(l, false))),
    );
    if is_admitted.iter().all(|is_admitted| *is_admitted) {
        return define(group, labels);
    }
    let admitted = labels.iter().zip(&is_admitted).filter(|(_, is)| **is);
    let admitted: Vec<Labels> = admitted.map(|(labels, _)| labels.clone()).collect();
    let defined = define(group, &admitted);
    let mut assigned = defined.ordinals.into_iter();
    let ordinals = is_admitted.into_iter().map(|is_admitted| {
        if is_admitted {
            assigned
                .next()
                .expect("each admitted series has an ordinal")
        } else {
            Ordinal::REJECTED
        }
    });
    SeriesOrdinals {
        dictionary: defined.dictionary,
        ordinals: ordinals.collect(),
    }
}

/// A row whose record is in a batch that is not written yet.
struct StagedRow {
    row: HeadRow,
    /// The index of the row that it replaces; `None` if it is the newest.
    replaces: Option<usize>,
    /// The labels that the batch stores for the row.
    labels: Option<PendingLabels>,
}

impl Tsdb {
    /// Returns the ordinals of `labels` in the current dictionary of `group`, which gets the series that it lacks.
    ///
    /// If there are new series and most of the dictionary is unused, a new dictionary replaces it. The caller then sees
    /// another [`SeriesOrdinals::dictionary`] and must define all its series again. New series become durable with the
    /// next row.
    pub fn define(&self, group: GroupKey, labels: &[Labels]) -> SeriesOrdinals {
        self.with_group(group, |group| self.define_in(group, labels))
    }

    /// Like [`Tsdb::define`], but calls `admit` for each series, and tells it whether that is in memory. Those in memory come first.
    /// Series that are not admitted get [`Ordinal::REJECTED`](crate::Ordinal::REJECTED).
    pub fn define_admitted(
        &self,
        group: GroupKey,
        labels: &[Labels],
        admit: impl FnMut(&Labels, bool) -> bool,
    ) -> SeriesOrdinals {
        self.with_group(group, |group| {
            define_admitted(group, labels, admit, |group, labels| {
                self.define_in(group, labels)
            })
        })
    }

    /// Appends one row to `group`: writes its record, which is durable after [`Tsdb::sync`], and keeps a copy in the
    /// head.
    ///
    /// # Errors
    /// [`TsdbError::ReplacedDictionary`] if the ordinals of `values` do not belong to the group's current dictionary;
    /// [`TsdbError::OutOfOrder`] and [`TsdbError::OutOfBounds`] if the row's slot is not accepted; an error of the
    /// store. In all cases the head is unchanged.
    pub fn append(
        &self,
        group: GroupKey,
        header: RowHeader,
        values: &RowValues,
    ) -> Result<AppendOutcome, TsdbError> {
        self.append_packed(group, header, PackedRow::pack(values), Origin::Original)
    }

    pub(crate) fn append_packed(
        &self,
        group: GroupKey,
        header: RowHeader,
        values: PackedRow,
        origin: Origin,
    ) -> Result<AppendOutcome, TsdbError> {
        self.with_group(group, |group| self.append_to(group, header, values, origin))
    }

    /// Calls `f` with the group `key` under its lock. Creates the group if it is not in memory.
    fn with_group<T>(&self, key: GroupKey, f: impl FnOnce(&mut Group) -> T) -> T {
        loop {
            let group = self.head.group_or_new(key);
            let mut group = group.lock();
            // The group may have been evicted between the look-up and the lock.
            if !group.evicted {
                return f(&mut group);
            }
        }
    }

    fn define_in(&self, group: &mut Group, labels: &[Labels]) -> SeriesOrdinals {
        self.tombstones.define(|may_add| {
            let next_id = || self.head.dictionary_ids.lock().allocate();
            let ordinals = group.define(labels, may_add, next_id);
            let (key, dictionary) = (group.key, group.current_mut());
            while dictionary.series_ids.len() < dictionary.len() {
                let mut index = self.head.index.write();
                index.add_next(key, dictionary, INDEXED_AT_ONCE);
                parking_lot::RwLockWriteGuard::unlock_fair(index);
            }
            SeriesOrdinals {
                dictionary: dictionary.id,
                ordinals,
            }
        })
    }

    /// Appends one row to `group` with a write batch of its own.
    fn append_to(
        &self,
        group: &mut Group,
        header: RowHeader,
        values: PackedRow,
        origin: Origin,
    ) -> Result<AppendOutcome, TsdbError> {
        self.leave_future(group, &header)?;
        let mut batch = Batch::new();
        let staged = self.stage_row(group, header, values, &mut batch);
        let staged = staged.inspect_err(|_| {
            self.counters.rejected_rows.fetch_add(1, Relaxed);
        })?;
        let Some(staged) = staged else {
            return Ok(AppendOutcome::Ignored);
        };

        let oldest = staged.row.values.oldest_time();
        let (generation, mut is_written) = (staged.row.generation, false);
        let outcome = self.commit(&Change::Scraped { header, oldest }, batch, |batch| {
            self.families.write(batch)?;
            is_written = true;
            Ok(self.insert_row(group, staged, origin))
        });
        if !is_written {
            self.head.generations.lock().remove(generation, 1);
        }
        outcome
    }

    /// Checks a row and puts its record into `batch`. Returns `None` if the existing row of its slot is as good or
    /// better.
    ///
    /// The caller writes the batch and then calls [`Self::insert_row`], all under the lock of `group`. One batch may
    /// contain rows of many groups, but only one of each.
    fn stage_row(
        &self,
        group: &Group,
        header: RowHeader,
        values: PackedRow,
        batch: &mut Batch,
    ) -> Result<Option<StagedRow>, TsdbError> {
        let dictionary = group.current();
        let is_replaced =
            values.dictionary() != dictionary.id || values.n_ordinals() > dictionary.len();
        if is_replaced && !values.is_empty() {
            return Err(TsdbError::ReplacedDictionary {
                group: group.key,
                dictionary: values.dictionary(),
            });
        }
        self.times.check_slot(group.key, &header)?;
        let replaces = match group.placement(&header)? {
            Placement::Append => None,
            Placement::Replace(index) => Some(index),
            Placement::Ignore => return Ok(None),
        };
        let values = if values.is_empty() {
            // An empty row may come with any dictionary, even before the group has one.
            PackedRow::empty(dictionary.id)
        } else {
            let mut values = self.drop_distant_samples(&header, values);
            if replaces.is_none() {
                set_reset_hints(&mut values, group);
            }
            values
        };
        let generation = self.head.generations.lock().add(1);
        let key = Key::tag(DATA).group(group.key).time(header.slot).bytes();
        let record = record::encode(&header, &values);
        batch.put(&FamilyKind::Rows.family(generation), key, record);
        let day = FamilyKind::Series.span_at(header.slot);
        let labels = (!dictionary.is_stored(day)).then(|| dictionary.store(group.key, day, batch));
        let row = HeadRow::new(header, generation, values);
        Ok(Some(StagedRow {
            row,
            replaces,
            labels,
        }))
    }

    /// Drops and counts the samples whose explicit timestamp is too far from the slot of their row.
    fn drop_distant_samples(&self, header: &RowHeader, values: PackedRow) -> PackedRow {
        let accepted = explicit_times(header.slot);
        let is_distant = |time: Option<Timestamp>| time.is_some_and(|t| !accepted.contains(t));
        let is_distant_at = |index| is_distant(values.explicit_time(index));
        if !values.has_times() || !values.ordinals().any(is_distant_at) {
            return values;
        }
        let values = values.to_values();
        let mut kept = RowValues::new(values.dictionary());
        for (ordinal, _, time) in values.iter() {
            if is_distant(time) {
                self.counters.samples_out_of_window.fetch_add(1, Relaxed);
            } else {
                kept.copy_from(ordinal, &values, ordinal);
            }
        }
        PackedRow::pack(&kept)
    }

    /// Inserts a row into the head after its record was written.
    fn insert_row(&self, group: &mut Group, staged: StagedRow, origin: Origin) -> AppendOutcome {
        let StagedRow {
            mut row,
            replaces,
            labels,
        } = staged;
        if let Some(labels) = labels {
            group.current_mut().confirm_stored(labels);
        }
        wake(&self.head, group.current_mut(), |ordinal| {
            row.values.has(ordinal)
        });
        self.counters.rows.fetch_add(1, Relaxed);
        let n_samples = row.values.len() as u64;
        self.counters.samples.fetch_add(n_samples, Relaxed);

        let mut readers = self.head.readers.lock();
        row.version = readers.next_version();
        let has_readers = readers.seen_by_all() < row.version;
        drop(readers);

        if let Some(index) = replaces {
            let replaced = group.replace(index, row);
            self.head.generations.lock().remove(replaced.generation, 1);
            group.rows[index].replaced = has_readers.then(|| Arc::new(replaced));
            return AppendOutcome::Replaced;
        }
        group.push(row, origin);
        if group.rows.len() == group.flush_threshold {
            self.head.flush_queue.lock().push(group.key);
        }
        AppendOutcome::Stored
    }
}

/// Sets the reset hint of each histogram in a new row by comparing it with the one in the newest row of `group`.
fn set_reset_hints(values: &mut PackedRow, group: &Group) {
    let previous = group.rows.last().map(|row| &row.values);
    let previous = previous.filter(|row| row.dictionary() == values.dictionary());
    for (ordinal, histogram) in values.histograms_mut() {
        let hint = match histogram.reset_hint {
            hint @ (ResetHint::Gauge | ResetHint::Reset) => hint,
            // The target does not know which histogram is stored before this one.
            ResetHint::Unknown | ResetHint::NotReset => previous
                .and_then(|row| row.histogram(Ordinal(ordinal)))
                .map_or(ResetHint::Unknown, |previous| {
                    reset_hint_after(histogram, previous)
                }),
        };
        if hint != histogram.reset_hint {
            *histogram = Arc::clone(histogram).with_hint(hint);
        }
    }
}
