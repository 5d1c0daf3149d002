//! Exemplars: the newest of all series, up to a limit, in memory and in a family of the store.
//!
//! ```text
//! exemplars   number 8 -> version | series' labels | labels | value 8 | time | flags | checksum
//! ```
//!
//! Numbers increase by one. An exemplar beyond the limit evicts the oldest one, whatever its series. As in Prometheus,
//! an exemplar is rejected if it is older than the newest of its series or equal to it.
//!
//! Source: `CircularExemplarStorage` in Prometheus, `tsdb/exemplar.go`.
use std::{
    collections::{BTreeMap, HashMap, VecDeque},
    sync::Arc,
};

use model::{DynSort as _, Exemplar, Labels, Matcher, TimeRange, Timestamp};
use parking_lot::Mutex;
use store::{Batch, KeyRange, Store};

use crate::{
    codec::{DecodeError, Reader, open, put_bytes, put_uvarint, put_varint, seal},
    error::TsdbError,
};

const FAMILY: &str = "exemplars";
const VERSION: u8 = 1;
/// An exemplar is rejected if the names and values of its labels have more characters in total.
///
/// Source: `ExemplarMaxLabelSetLength` in Prometheus, `model/exemplar/exemplar.go`.
const MAX_LABELS_LENGTH: usize = 128;
/// The largest number of labels that is decoded. No label set has more.
const MAX_LABELS: usize = 1 << 16;
/// The exemplar had an explicit timestamp.
const TIMED: u8 = 1;

/// The exemplars of a store. All methods may be called from any thread.
#[derive(Debug)]
pub struct Exemplars {
    store: Arc<dyn Store>,
    ring: Mutex<Ring>,
}

#[derive(Debug, Default)]
struct Ring {
    max: usize,
    /// The number of the first entry; the numbers of the others follow.
    first: u64,
    entries: VecDeque<(Labels, Exemplar)>,
    newest: HashMap<Labels, Newest>,
}

/// The newest exemplar of a series.
#[derive(Debug)]
struct Newest {
    exemplar: Exemplar,
    n_exemplars: usize,
}

/// How many exemplars were stored and rejected, by reason.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ExemplarOutcome {
    /// Stored exemplars.
    pub n_stored: u64,
    /// Exemplars that equal the newest of their series.
    pub n_duplicates: u64,
    /// Exemplars that are older than the newest of their series.
    pub n_out_of_order: u64,
    /// Exemplars whose labels are too long.
    pub n_too_long: u64,
}

impl Exemplars {
    /// Opens the exemplars in `store` and keeps at most `max` of them. Skips entries that do not decode.
    ///
    /// # Errors
    /// An error of the store.
    pub fn open(store: Arc<dyn Store>, max: usize) -> Result<Self, TsdbError> {
        store.create_family(FAMILY)?;
        let mut ring = Ring {
            max: usize::MAX,
            ..Ring::default()
        };
        let (mut numbers, mut n_broken) = (Vec::new(), 0);
        for entry in store.scan(FAMILY, KeyRange::ALL)? {
            let (key, value) = entry?;
            n_broken += 1;
            if let (Ok(number), Ok((series, exemplar))) = (key.try_into(), decode(&value)) {
                n_broken -= 1;
                numbers.push(u64::from_be_bytes(number));
                ring.push(series, exemplar);
            }
        }
        // Numbers must be consecutive, but a skipped or lost entry leaves a gap.
        let next = numbers.last().map_or(0, |last| last + 1);
        let n_exemplars = ring.entries.len() as u64;
        ring.first = next - n_exemplars;
        let is_dense = numbers.first().is_none_or(|first| *first == ring.first);
        let exemplars = Self {
            store,
            ring: Mutex::new(ring),
        };
        if n_broken > 0 || !is_dense {
            exemplars.rewrite()?;
        }
        exemplars.resize(max)?;
        Ok(exemplars)
    }

    /// Sets the limit and deletes the oldest exemplars beyond it.
    ///
    /// # Errors
    /// An error of the store.
    pub fn resize(&self, max: usize) -> Result<(), TsdbError> {
        let mut ring = self.ring.lock();
        ring.max = max;
        let mut batch = Batch::new();
        ring.shrink(&mut batch);
        Ok(self.write(batch)?)
    }

    /// Stores exemplars, each with the labels of its series. They are durable after the next sync of the store.
    ///
    /// # Errors
    /// An error of the store; it is unspecified which exemplars are then stored.
    pub fn add(
        &self,
        now: Timestamp,
        exemplars: impl IntoIterator<Item = (Labels, Exemplar)>,
    ) -> Result<ExemplarOutcome, TsdbError> {
        self.add_observed(now, exemplars, |_, _| {})
    }

    /// Like [`Self::add`], and passes the exemplars that are not rejected to `on_stored`.
    ///
    /// # Errors
    /// As [`Self::add`].
    pub fn add_observed(
        &self,
        now: Timestamp,
        exemplars: impl IntoIterator<Item = (Labels, Exemplar)>,
        mut on_stored: impl FnMut(&Labels, &Exemplar),
    ) -> Result<ExemplarOutcome, TsdbError> {
        let mut ring = self.ring.lock();
        let (mut outcome, mut batch) = (ExemplarOutcome::default(), Batch::new());
        for (series, exemplar) in exemplars {
            if ring.max == 0 {
                break;
            }
            if length(&exemplar.labels) > MAX_LABELS_LENGTH {
                outcome.n_too_long += 1;
                continue;
            }
            match ring.newest.get(&series).map(|newest| &newest.exemplar) {
                Some(newest) if *newest == exemplar => outcome.n_duplicates += 1,
                // An exemplar from a clock that was ahead must not block its series.
                Some(newest)
                    if is_before(&exemplar, newest)
                        && (exemplar.at.is_ahead_of(now) || !newest.at.is_ahead_of(now)) =>
                {
                    outcome.n_out_of_order += 1
                }
                _ => {
                    let number = ring.first + ring.entries.len() as u64;
                    batch.put(FAMILY, number.to_be_bytes(), encode(&series, &exemplar));
                    on_stored(&series, &exemplar);
                    ring.push(series, exemplar);
                    outcome.n_stored += 1;
                    ring.shrink(&mut batch);
                }
            }
        }
        self.write(batch)?;
        Ok(outcome)
    }

    /// Returns the exemplars in `range` of the series that match all matchers of one of `selectors`: by series, oldest
    /// first.
    pub fn select(
        &self,
        selectors: &[Vec<Matcher>],
        range: TimeRange,
    ) -> BTreeMap<Labels, Vec<Exemplar>> {
        let ring = self.ring.lock();
        let is_wanted = |series: &&Labels| {
            let passes = |matchers: &Vec<Matcher>| Matcher::all_match(matchers, series);
            selectors.iter().any(passes)
        };
        let wanted = ring.newest.keys().filter(is_wanted);
        let mut found: BTreeMap<Labels, Vec<Exemplar>> =
            wanted.map(|series| (series.clone(), Vec::new())).collect();
        if !found.is_empty() {
            for (series, exemplar) in &ring.entries {
                if range.contains(exemplar.at)
                    && let Some(of_series) = found.get_mut(series)
                {
                    of_series.push(exemplar.clone());
                }
            }
        }
        found.retain(|_, exemplars| {
            exemplars.dyn_sort_by_key(|exemplar| exemplar.at);
            !exemplars.is_empty()
        });
        found
    }

    /// Returns the number of exemplars.
    pub fn len(&self) -> usize {
        self.ring.lock().entries.len()
    }

    /// Returns true if there are no exemplars.
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    fn write(&self, batch: Batch) -> Result<(), store::StoreError> {
        if batch.is_empty() {
            Ok(())
        } else {
            self.store.write(batch)
        }
    }

    /// Writes all exemplars again, with consecutive numbers.
    fn rewrite(&self) -> Result<(), TsdbError> {
        let ring = self.ring.lock();
        let mut batch = Batch::new();
        batch.delete_range(FAMILY, KeyRange::ALL);
        for (number, (series, exemplar)) in (ring.first..).zip(&ring.entries) {
            batch.put(FAMILY, number.to_be_bytes(), encode(series, exemplar));
        }
        Ok(self.store.write(batch)?)
    }
}

impl Ring {
    fn push(&mut self, series: Labels, exemplar: Exemplar) {
        let newest = self.newest.entry(series.clone());
        let newest = newest.or_insert_with(|| Newest {
            exemplar: exemplar.clone(),
            n_exemplars: 0,
        });
        newest.n_exemplars += 1;
        newest.exemplar = exemplar.clone();
        self.entries.push_back((series, exemplar));
    }

    /// Deletes the oldest exemplars beyond the limit.
    fn shrink(&mut self, batch: &mut Batch) {
        while self.entries.len() > self.max {
            let Some((series, _)) = self.entries.pop_front() else {
                return;
            };
            batch.delete(FAMILY, self.first.to_be_bytes());
            self.first += 1;
            if let Some(newest) = self.newest.get_mut(&series) {
                newest.n_exemplars -= 1;
                if newest.n_exemplars == 0 {
                    self.newest.remove(&series);
                }
            }
        }
    }
}

/// Returns true if `exemplar` comes before `newest`, ordered by time, value and labels.
fn is_before(exemplar: &Exemplar, newest: &Exemplar) -> bool {
    let by_value = exemplar.value.total_cmp(&newest.value);
    let order = exemplar.at.cmp(&newest.at).then(by_value);
    order
        .then_with(|| exemplar.labels.cmp(&newest.labels))
        .is_lt()
}

/// Returns the number of characters in all names and values.
fn length(labels: &Labels) -> usize {
    let length = |(name, value): (&str, &str)| name.chars().count() + value.chars().count();
    labels.iter().map(length).sum()
}

fn encode(series: &Labels, exemplar: &Exemplar) -> Vec<u8> {
    let mut body = vec![VERSION];
    for labels in [series, &exemplar.labels] {
        put_uvarint(&mut body, labels.len() as u64);
        for (name, value) in labels.iter() {
            put_bytes(&mut body, name.as_bytes());
            put_bytes(&mut body, value.as_bytes());
        }
    }
    body.extend_from_slice(&exemplar.value.to_bits().to_le_bytes());
    put_varint(&mut body, exemplar.at.as_millis());
    body.push(u8::from(exemplar.has_timestamp) * TIMED);
    seal(body)
}

fn decode(bytes: &[u8]) -> Result<(Labels, Exemplar), DecodeError> {
    let mut reader = Reader::new(open(bytes, VERSION)?);
    let series = read_labels(&mut reader)?;
    let exemplar = Exemplar {
        labels: read_labels(&mut reader)?,
        value: f64::from_bits(reader.u64_le()?),
        at: Timestamp::from_millis(reader.varint()?),
        has_timestamp: reader.u8()? & TIMED != 0,
    };
    reader.finish()?;
    Ok((series, exemplar))
}

fn read_labels(reader: &mut Reader<'_>) -> Result<Labels, DecodeError> {
    let n_labels = reader.count(MAX_LABELS)?;
    let mut pairs = Vec::new();
    for _ in 0..n_labels {
        pairs.push((reader.text()?, reader.text()?));
    }
    Ok(Labels::from_pairs(pairs))
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use store::MemoryStore;

    use crate::codec::hex;

    fn series(name: &str) -> Labels {
        Labels::from_pairs([("__name__", name)])
    }

    fn exemplar(id: &str, at: i64, value: f64) -> Exemplar {
        Exemplar {
            labels: Labels::from_pairs([("id", id)]),
            value,
            at: Timestamp::from_millis(at),
            has_timestamp: true,
        }
    }

    fn all() -> Vec<Vec<Matcher>> {
        vec![vec![]]
    }

    fn text(exemplars: &Exemplars) -> String {
        let found = exemplars.select(&all(), TimeRange::ALL);
        let of_series = |(series, list): (Labels, Vec<Exemplar>)| {
            let list = list
                .iter()
                .map(|e| format!("{}@{}", e.labels.value("id"), e.at.as_millis()));
            format!(
                "{}: {}\n",
                series.metric_name(),
                list.collect::<Vec<_>>().join(" ")
            )
        };
        found.into_iter().map(of_series).collect()
    }

    #[test]
    fn older_and_duplicate_exemplars_of_a_series_are_rejected() {
        let exemplars = Exemplars::open(Arc::new(MemoryStore::default()), 10).unwrap();
        let added = [
            ("a", exemplar("1", 10, 1.0)),
            ("a", exemplar("1", 10, 1.0)),
            ("a", exemplar("2", 9, 1.0)),
            ("a", exemplar("3", 10, 0.5)),
            ("b", exemplar("4", 9, 1.0)),
            ("a", exemplar("5", 10, 2.0)),
            ("a", exemplar(&"x".repeat(127), 11, 2.0)),
        ];
        let outcome = exemplars
            .add(
                Timestamp::default(),
                added.map(|(name, e)| (series(name), e)),
            )
            .unwrap();
        let expected = ExemplarOutcome {
            n_stored: 3,
            n_duplicates: 1,
            n_out_of_order: 2,
            n_too_long: 1,
        };
        assert_eq!(outcome, expected);
        assert_eq!(text(&exemplars), "a: 1@10 5@10\nb: 4@9\n");
        let untimed = |at| Exemplar {
            has_timestamp: false,
            ..exemplar("6", at, 3.0)
        };
        let added = [untimed(12), untimed(13)].map(|e| (series("a"), e));
        assert_eq!(
            exemplars
                .add(Timestamp::default(), added)
                .unwrap()
                .n_duplicates,
            1
        );
        let range = TimeRange::new(Timestamp::from_millis(10), Timestamp::from_millis(11)).unwrap();
        let b = vec![vec![Matcher::equal("__name__", "b")]];
        assert!(exemplars.select(&b, range).is_empty());
        assert_eq!(exemplars.select(&all(), range)[&series("a")].len(), 2);
    }

    #[test]
    fn the_oldest_is_evicted_and_the_others_survive_a_restart() {
        let store: Arc<dyn Store> = Arc::new(MemoryStore::default());
        let exemplars = Exemplars::open(Arc::clone(&store), 3).unwrap();
        for i in 0..5 {
            let name = ["a", "b"][i as usize % 2];
            exemplars
                .add(
                    Timestamp::default(),
                    [(series(name), exemplar("x", i, 1.0))],
                )
                .unwrap();
        }
        let expected = "a: x@2 x@4\nb: x@3\n";
        assert_eq!(text(&exemplars), expected);
        let reopened = Exemplars::open(Arc::clone(&store), 3).unwrap();
        assert_eq!(text(&reopened), expected);
        reopened.resize(1).unwrap();
        let reopened = Exemplars::open(Arc::clone(&store), 3).unwrap();
        assert_eq!(text(&reopened), "a: x@4\n");
        reopened
            .add(Timestamp::default(), [(series("b"), exemplar("y", 9, 1.0))])
            .unwrap();

        // A corrupt entry is skipped, and later ones are still found.
        let (key, _) = store.last(FAMILY, KeyRange::ALL).unwrap().unwrap();
        let mut batch = Batch::new();
        batch.put(FAMILY, key, *b"garbage");
        store.write(batch).unwrap();
        let reopened = Exemplars::open(Arc::clone(&store), 3).unwrap();
        reopened
            .add(Timestamp::default(), [(series("c"), exemplar("z", 9, 1.0))])
            .unwrap();
        let reopened = Exemplars::open(store, 3).unwrap();
        assert_eq!(text(&reopened), "a: x@4\nc: z@9\n");
        assert_eq!(reopened.len(), 2);
    }

    #[test]
    fn golden_bytes() {
        let bytes = encode(&series("a"), &exemplar("b", 1, 2.0));
        expect_test::expect!["01 01 08 5f 5f 6e 61 6d 65 5f 5f 01 61 01 02 69 64 01 62 00 00 00 00 00 00 00 40 02 01 f8 d8 ec d2"].assert_eq(&hex(&bytes));
    }

    proptest! {
        #[test]
        fn any_bytes_decode_or_fail_without_panic(bytes: Vec<u8>) {
            let _ = decode(&bytes);
            let _ = decode(&seal(bytes));
        }
    }

    #[test]
    fn an_exemplar_from_the_future_does_not_block_its_series() {
        let exemplars = Exemplars::open(Arc::new(MemoryStore::default()), 10).unwrap();
        let added =
            [9_000_000, 8_000_000, 10, 9, 11].map(|at| (series("a"), exemplar("x", at, 1.0)));
        let outcome = exemplars.add(Timestamp::default(), added).unwrap();
        assert_eq!((outcome.n_stored, outcome.n_out_of_order), (3, 2));
    }
}
