//! The journal of a queue: the exemplars that it has to send, and the pushed samples that their marks would hide.
use std::{collections::BTreeMap, ops::Range, sync::Arc};

use model::{Exemplar, GroupKey, Labels, Millis, TimeRange, Timestamp, protocol::PUSH_SPREAD};
use parking_lot::Mutex;
use prost::Message as _;
use proto::v1;
use store::{Batch, KeyRange, Store, StoreError};
use xxhash_rust::xxh3::xxh3_64;

use super::keys::{FAMILY, Keys, RecordKey};

/// The most records that are deleted with one write.
const MAX_DELETIONS: usize = 10_000;

/// Some samples of one group and time, or some exemplars.
pub(super) struct Record {
    /// The ID of pushed samples or exemplars is the same on all replicas.
    pub(super) key: RecordKey,
    pub(super) content: v1::JournalRecord,
}

pub(super) struct Journal {
    store: Arc<dyn Store>,
    keys: Keys,
    /// The times in which each group may have records.
    times: Mutex<BTreeMap<GroupKey, TimeRange>>,
}

impl Record {
    /// Returns the record of the samples of `series` at the time `at`.
    pub(super) fn of_samples(
        group: GroupKey,
        at: Timestamp,
        mut series: Vec<u64>,
        now: Timestamp,
    ) -> Self {
        series.sort_unstable();
        let content = v1::JournalRecord {
            arrived_millis: at.as_millis(),
            series,
            exemplars: Vec::new(),
        };
        Self::new(group, at, content, now)
    }

    /// Returns the record of `exemplars`, which leave with the samples of the time `at`.
    pub(super) fn of_exemplars(
        group: GroupKey,
        at: Timestamp,
        exemplars: &[(Labels, Exemplar)],
        now: Timestamp,
    ) -> Self {
        let message = |of_series: &[(Labels, Exemplar)]| v1::SeriesExemplars {
            labels: Some((&of_series[0].0).into()),
            exemplars: of_series.iter().map(|(_, one)| one.into()).collect(),
        };
        let content = v1::JournalRecord {
            exemplars: exemplars.chunk_by(|a, b| a.0 == b.0).map(message).collect(),
            ..v1::JournalRecord::default()
        };
        Self::new(group, at, content, now)
    }

    /// Takes the ID from `content`, before that gets the time of its arrival.
    fn new(group: GroupKey, at: Timestamp, mut content: v1::JournalRecord, now: Timestamp) -> Self {
        let id = xxh3_64(&content.encode_to_vec());
        content.arrived_millis = now.as_millis();
        Self {
            key: RecordKey { group, at, id },
            content,
        }
    }

    /// Returns the time that the position must have passed before the record can go.
    pub(super) fn due(&self) -> Timestamp {
        Timestamp::from_millis(self.content.arrived_millis).max(self.key.at) + PUSH_SPREAD
    }
}

impl Journal {
    pub(super) fn new(store: Arc<dyn Store>, keys: Keys) -> Self {
        Self {
            store,
            keys,
            times: Mutex::default(),
        }
    }

    /// Finds the records that an earlier process has left.
    pub(super) fn load(&self) -> Result<(), StoreError> {
        let mut rest = self.keys.journal();
        while let Some((key, _)) = self.store.scan(FAMILY, rest.clone())?.next().transpose()?
            && let Some(first) = RecordKey::parse(&key)
        {
            let records = self.keys.records_of(first.group);
            let last = self.store.last(FAMILY, records.clone())?;
            let last = last.and_then(|(key, _)| RecordKey::parse(&key));
            self.extend(
                first.group,
                TimeRange::between(first.at, last.unwrap_or(first).at),
            );
            rest.from = records.to.expect("the kind of a key is not 0xff");
        }
        Ok(())
    }

    fn extend(&self, group: GroupKey, time: TimeRange) {
        let mut times = self.times.lock();
        let known = times.entry(group).or_insert(time);
        *known = known.union(time);
    }

    /// Writes `records`, which the next sync makes durable.
    pub(super) fn add<'a>(
        &self,
        records: impl Iterator<Item = &'a Record> + Clone,
    ) -> Result<(), StoreError> {
        let mut batch = Batch::new();
        for record in records.clone() {
            batch.put(
                FAMILY,
                self.keys.record(record.key),
                record.content.encode_to_vec(),
            );
        }
        if !batch.is_empty() {
            self.store.write(batch)?;
        }
        records.for_each(|record| self.extend(record.key.group, TimeRange::at(record.key.at)));
        Ok(())
    }

    /// Returns the times in which each group may have records.
    pub(super) fn times(&self) -> BTreeMap<GroupKey, TimeRange> {
        self.times.lock().clone()
    }

    pub(super) fn read(
        &self,
        group: GroupKey,
        time: &Range<Timestamp>,
    ) -> Result<Vec<Record>, StoreError> {
        let known = self.times.lock().get(&group).copied();
        match known.filter(|known| known.start() < time.end && time.start <= known.end()) {
            Some(_) => self.scan(group, time.clone())?.collect(),
            None => Ok(Vec::new()),
        }
    }

    /// Skips records that do not decode.
    pub(super) fn scan(
        &self,
        group: GroupKey,
        time: Range<Timestamp>,
    ) -> Result<impl Iterator<Item = Result<Record, StoreError>>, StoreError> {
        let key = |at| self.keys.record(RecordKey { group, at, id: 0 });
        let entries = self
            .store
            .scan(FAMILY, KeyRange::between(key(time.start), key(time.end)))?;
        let decode = |(key, value): store::Entry| {
            Some(Record {
                key: RecordKey::parse(&key)?,
                content: v1::JournalRecord::decode(&*value).ok()?,
            })
        };
        Ok(entries.filter_map(move |entry| entry.map(decode).transpose()))
    }

    /// Deletes the records that were sent if everything before `sent_until` was.
    pub(super) fn trim(&self, sent_until: Timestamp) -> Result<(), StoreError> {
        let end = sent_until - PUSH_SPREAD;
        let is_old = |_: &GroupKey, time: &mut TimeRange| time.start() < end;
        // Records that are added meanwhile bring their group back.
        let old: Vec<_> = self.times.lock().extract_if(.., is_old).collect();
        let mut result = Ok(());
        for (group, time) in old {
            let first_kept = self.delete(group, time.start()..end, sent_until);
            let start = *first_kept.as_ref().unwrap_or(&time.start());
            if let Ok(rest) = TimeRange::new(start, time.end()) {
                self.extend(group, rest);
            }
            result = result.and(first_kept.map(drop));
        }
        result
    }

    /// Deletes the records in `time` that are due before `sent_until`. Returns the time from which records remain.
    fn delete(
        &self,
        group: GroupKey,
        time: Range<Timestamp>,
        sent_until: Timestamp,
    ) -> Result<Timestamp, StoreError> {
        let (mut rest, mut first_kept) = (time.clone(), time.end);
        loop {
            let (mut batch, mut n_deleted) = (Batch::new(), 0);
            for record in self.scan(group, rest.clone())? {
                let record = record?;
                if record.due() >= sent_until {
                    first_kept = first_kept.min(record.key.at);
                    continue;
                }
                batch.delete(FAMILY, self.keys.record(record.key));
                (rest.start, n_deleted) = (record.key.at, n_deleted + 1);
                if n_deleted == MAX_DELETIONS {
                    break;
                }
            }
            self.store.write(batch)?;
            if n_deleted < MAX_DELETIONS {
                return Ok(first_kept);
            }
        }
    }

    pub(super) fn clear(&self) -> Result<(), StoreError> {
        self.times.lock().clear();
        let mut batch = Batch::new();
        batch.delete_range(FAMILY, self.keys.journal());
        self.store.write(batch)
    }
}

/// Returns the times of `range` as a half-open range.
pub(super) fn half_open(range: TimeRange) -> Range<Timestamp> {
    range.start()..range.end() + Millis::new(1)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_record_stays_over_a_restart_until_every_replica_can_have_sent_it() {
        let at = |seconds: i64| Timestamp::from_millis(seconds * 1000);
        let store: Arc<dyn Store> = Arc::new(store::MemoryStore::new());
        store.create_family(FAMILY).unwrap();
        let open = |name| {
            let journal = Journal::new(Arc::clone(&store), Keys::of(name));
            journal.load().map(|()| journal).unwrap()
        };
        let record = |group, time, arrival| {
            Record::of_samples(GroupKey(group), at(time), vec![7], at(arrival))
        };
        let records = [
            record(1, -5, 100),
            record(1, 20, 30),
            record(u64::MAX, 40, 41),
        ];
        assert_eq!(record(1, 20, 31).key.id, records[1].key.id);
        open("a").add(records.iter()).unwrap();
        assert!(open("b").times().is_empty());

        let journal = open("a");
        let left = |sent_until| {
            journal.trim(at(sent_until)).unwrap();
            let read = |group| journal.read(GroupKey(group), &(at(-9)..at(99))).unwrap();
            let all = [1, u64::MAX].into_iter().flat_map(read);
            Vec::from_iter(all.map(|record| record.key.at))
        };
        assert_eq!(left(36), [-5, 20, 40].map(at));
        assert_eq!(left(37), [-5, 40].map(at));
        assert_eq!(left(106), [at(-5)]);
        assert_eq!(left(107), []);
        assert!(journal.times().is_empty() && open("a").times().is_empty());
    }
}
