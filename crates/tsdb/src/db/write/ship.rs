//! Rows on their way to another database.
//!
//! A row travels as its log record, with the ordinals of the sender. The labels of a series are sent once, with its first row. The
//! receiver translates the ordinals to its own, and asks for all labels again if it cannot.
use std::sync::Arc;

use model::{GroupKey, Labels, RowHeader, Timestamp};
use parking_lot::Mutex;

use super::append::AppendOutcome;
use crate::{
    db::Tsdb,
    dictionary,
    error::TsdbError,
    group::Group,
    recent_rows::Origin,
    record,
    row::{DictionaryId, Ordinal, PackedRow, RowValues},
};

/// A row that waits to be sent.
#[derive(Debug)]
pub struct OutgoingRow {
    /// The group whose dictionary has the labels.
    pub(crate) group: Arc<Mutex<Group>>,
    pub(crate) header: RowHeader,
    pub(crate) values: PackedRow,
    pub(crate) is_stored: bool,
}

/// A row as one receiver needs it.
#[derive(Clone, Debug)]
pub struct EncodedRow {
    /// The slot of the row.
    pub slot: Timestamp,
    /// The log record.
    pub record: Vec<u8>,
    /// The series of the row that were not sent to this receiver before.
    pub new_ordinals: Vec<u32>,
    /// Their labels, as a chunk of a dictionary. Empty if there are none.
    pub new_labels: Vec<u8>,
    /// Whether the sender has stored the row. A relay has not.
    pub is_stored: bool,
}

/// The series of one group whose labels were sent to one receiver.
#[derive(Debug, Default)]
pub struct SentSeries {
    dictionary: DictionaryId,
    /// By ordinal.
    is_sent: Vec<bool>,
}

/// The series of one group whose labels were received from one sender.
#[derive(Debug, Default)]
pub struct ReceivedSeries {
    theirs: DictionaryId,
    ours: DictionaryId,
    /// Our ordinal for each of theirs, or [`UNKNOWN`].
    ordinals: Vec<Ordinal>,
}

const UNKNOWN: Ordinal = Ordinal(u32::MAX);

impl OutgoingRow {
    /// Returns the approximate size in memory.
    pub fn n_bytes(&self) -> usize {
        self.values.n_bytes()
    }

    /// Encodes the row with the labels that are not in `sent`, and adds them to it. Returns `None` if they have left memory.
    pub fn encode(&self, sent: &mut SentSeries) -> Option<EncodedRow> {
        let (values, id) = (&self.values, self.values.dictionary());
        if std::mem::replace(&mut sent.dictionary, id) != id {
            sent.is_sent = Vec::new();
        }
        let is_sent = &mut sent.is_sent;
        is_sent.resize(is_sent.len().max(values.n_ordinals()), false);
        let is_new = |index: &usize| !is_sent[*index] && values.has(*index);
        let new_ordinals: Vec<u32> = (0..values.n_ordinals())
            .filter(is_new)
            .map(|i| i as u32)
            .collect();
        let mut new_labels = Vec::new();
        if !new_ordinals.is_empty() {
            let group = self.group.lock();
            let dictionary = group.dictionary(id)?;
            let labels = new_ordinals.iter().map(|o| dictionary.labels(Ordinal(*o)));
            let labels = labels.collect::<Option<Vec<_>>>()?;
            drop(group);
            new_labels = dictionary::encode(&labels);
            new_ordinals
                .iter()
                .for_each(|o| is_sent[*o as usize] = true);
        }
        Some(EncodedRow {
            slot: self.header.slot,
            record: record::encode(&self.header, values),
            new_ordinals,
            new_labels,
            is_stored: self.is_stored,
        })
    }
}

impl Tsdb {
    /// Like [`Tsdb::append`], but returns a copy of the row, to send it to other databases.
    ///
    /// # Errors
    /// As [`Tsdb::append`].
    pub fn append_outgoing(
        &self,
        group: GroupKey,
        header: RowHeader,
        values: &RowValues,
    ) -> Result<OutgoingRow, TsdbError> {
        let values = PackedRow::pack(values);
        let outcome = self.append_packed(group, header, values.clone(), Origin::Original)?;
        Ok(OutgoingRow {
            group: self.head.group_or_new(group),
            header,
            values,
            is_stored: outcome != AppendOutcome::Ignored,
        })
    }

    /// Appends a row that another database has encoded, and returns the number of its samples. `on_new` gets the series that memory lacks.
    ///
    /// # Errors
    /// [`TsdbError::ReplacedDictionary`] if the sender must encode the row again with all labels; [`TsdbError::Corrupt`] if it cannot
    /// be decoded; the errors of [`Tsdb::append`].
    pub fn append_shipped(
        &self,
        group: GroupKey,
        row: &EncodedRow,
        received: &mut ReceivedSeries,
        on_new: Option<&dyn Fn(&Labels)>,
    ) -> Result<usize, TsdbError> {
        let corrupt = |source| TsdbError::corrupt("shipped rows", format!("group {group}"), source);
        let (header, theirs) = record::decode(row.slot, &row.record).map_err(corrupt)?;
        let (dictionary, ordinals) = (theirs.dictionary(), &mut received.ordinals);
        if std::mem::replace(&mut received.theirs, dictionary) != dictionary {
            *ordinals = Vec::new();
        }
        ordinals.resize(ordinals.len().max(theirs.n_ordinals()), UNKNOWN);
        if !row.new_ordinals.is_empty() {
            let labels = dictionary::decode(&row.new_labels).map_err(corrupt)?;
            let defined = match on_new {
                None => self.define(group, &labels),
                Some(on_new) => self.define_admitted(group, &labels, |labels, is_in_memory| {
                    if !is_in_memory {
                        on_new(labels);
                    }
                    true
                }),
            };
            if std::mem::replace(&mut received.ours, defined.dictionary) != defined.dictionary {
                ordinals.fill(UNKNOWN);
            }
            for (new, ours) in row.new_ordinals.iter().zip(defined.ordinals) {
                if let Some(entry) = ordinals.get_mut(*new as usize) {
                    *entry = ours;
                }
            }
        }
        let ours = received.translate(theirs);
        let ours = ours.ok_or(TsdbError::ReplacedDictionary { group, dictionary })?;
        let n_samples = ours.len();
        let origin = if row.is_stored {
            Origin::Copy
        } else {
            Origin::Original
        };
        self.append_packed(group, header, ours, origin)?;
        Ok(n_samples)
    }
}

impl ReceivedSeries {
    /// Returns `theirs` with our ordinals, or `None` if it has an unknown series.
    fn translate(&self, theirs: PackedRow) -> Option<PackedRow> {
        // Replicas that have seen the same pages have the same ordinals.
        if self.ordinals.iter().zip(0..).all(|(ours, i)| ours.0 == i) {
            return Some(theirs.with_dictionary(self.ours));
        }
        let (values, mut ours) = (theirs.to_values(), RowValues::new(self.ours));
        for index in theirs.ordinals() {
            let ordinal = Some(self.ordinals[index]).filter(|ordinal| *ordinal != UNKNOWN)?;
            ours.copy_from(ordinal, &values, Ordinal(index as u32));
        }
        Some(PackedRow::pack(&ours))
    }
}

#[cfg(test)]
mod tests {
    use model::{Histogram, TimeRange};
    use proptest::prelude::*;
    use store::MemoryStore;

    use super::*;
    use crate::{
        SeriesOrdinals,
        db::tests::{GROUP, at, head, open, select, series},
    };

    /// Returns a row with every kind of sample.
    fn values(defined: &SeriesOrdinals, slot: i64) -> RowValues {
        let mut row = RowValues::new(defined.dictionary);
        for (ordinal, i) in defined.ordinals.iter().zip(0..) {
            let (sum, time) = ((slot + i) as f64, (i == 2).then(|| at(slot - 1)));
            if i == 1 {
                let histogram = Histogram {
                    sum,
                    reset_hint: model::ResetHint::Gauge,
                    ..Histogram::default()
                };
                row.set_histogram(*ordinal, histogram.into(), time);
                row.set_start(*ordinal, at(1));
            } else {
                row.set(*ordinal, sum, time);
            }
        }
        row
    }

    fn page(pods: std::ops::Range<u32>) -> Vec<Labels> {
        pods.map(|pod| series("a", &pod.to_string())).collect()
    }

    /// Appends a row as a scraper does.
    fn scrape(db: &Tsdb, labels: &[Labels], slot: i64) -> OutgoingRow {
        let row = values(&db.define(GROUP, labels), slot);
        db.append_outgoing(GROUP, head(slot), &row).unwrap()
    }

    #[test]
    fn labels_are_sent_once() {
        let (db, mut sent) = (open(&MemoryStore::new(), 0), SentSeries::default());
        let mut new = |pods, slot| {
            scrape(&db, &page(pods), slot)
                .encode(&mut sent)
                .unwrap()
                .new_ordinals
        };
        assert_eq!(new(0..2, 10), [0, 1]);
        assert_eq!(new(0..2, 20), [0; 0]);
        assert_eq!(new(1..3, 30), [2]);
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(16))]

        #[test]
        fn a_receiver_has_the_same_rows_despite_churn_lost_rows_and_restarts(
            scrapes in prop::collection::vec((0..4_u32, 0..6_u8), 1..12),
            is_relayed: bool,
        ) {
            let (sender, store) = (open(&MemoryStore::new(), 0), MemoryStore::new());
            let (relay, mut receiver) = (sender.relay_group(GROUP), open(&store, 0));
            let (mut sent, mut received) = Default::default();
            for ((first, event), slot) in scrapes.into_iter().zip((10..).step_by(10)) {
                let labels = page(first * 100..first * 100 + 150);
                let mut row = scrape(&sender, &labels, slot);
                if is_relayed {
                    let values = values(&relay.define_admitted(&labels, |_, _| true), slot);
                    row = relay.outgoing(head(slot), &values).unwrap();
                }
                let encoded = row.encode(&mut sent).unwrap();
                match event {
                    0 => {
                        scrape(&receiver, &labels, slot);
                        continue;
                    }
                    1 => (receiver, received) = (open(&store, 0), Default::default()),
                    2 => drop(receiver.flush_all(|group| group.rows.len()).unwrap()),
                    _ => {}
                }
                if let Err(error) = receiver.append_shipped(GROUP, &encoded, &mut received, None) {
                    prop_assert!(matches!(error, TsdbError::ReplacedDictionary { .. }), "{error}");
                    sent = SentSeries::default();
                    receiver.append_shipped(GROUP, &row.encode(&mut sent).unwrap(), &mut received, None).unwrap();
                }
            }
            let [ours, theirs] = [&receiver, &sender].map(|db| {
                let mut slice = select(db, &[], TimeRange::ALL).remove(0);
                slice.series.sort_by(|a, b| a.labels.cmp(&b.labels));
                slice
            });
            prop_assert!(ours == theirs);
        }
    }
}
