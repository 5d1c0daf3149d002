//! The journal of a queue: the exemplars that it has to send, and the pushed samples that their marks would hide. All methods block.
use std::ops::Range;

use coverage::ShardTimes;
use model::{GroupKey, TimeRange, Timestamp, protocol::PUSH_SPREAD};
use parking_lot::Mutex;
use prost::Message as _;
use proto::v1;
use store::{Batch, KeyRange, Store, StoreError};

use super::{FAMILY, Keys, State};
use crate::forward::decide::{Record, RecordKey, half_open};

/// The most records that are deleted with one write.
const MAX_DELETIONS: usize = 10_000;

pub(crate) struct Journal<'a> {
    pub(super) store: &'a dyn Store,
    pub(super) keys: Keys,
    pub(super) state: &'a Mutex<State>,
}

impl Journal<'_> {
    /// Finds the records that an earlier process has left.
    pub(super) fn load(&self) -> Result<(), StoreError> {
        let mut rest = self.keys.journal();
        while let Some((key, _)) = self.store.scan(FAMILY, rest.clone())?.next().transpose()?
            && let Some(first) = RecordKey::parse(&key)
        {
            let records = self.keys.records_of(first.group);
            let last = self.store.last(FAMILY, records.clone())?;
            let last = last.and_then(|(key, _)| RecordKey::parse(&key));
            let time = TimeRange::between(first.at, last.unwrap_or(first).at);
            self.state.lock().add_recorded(first.group, time);
            rest.from = records.to.expect("the kind of a key is not 0xff");
        }
        Ok(())
    }

    /// Writes `records`, which the next sync makes durable.
    pub(crate) fn add(&self, records: &[&Record]) -> Result<(), StoreError> {
        let mut batch = Batch::new();
        for Record { key, content } in records {
            batch.put(FAMILY, self.keys.record(*key), content.encode_to_vec());
        }
        if !batch.is_empty() {
            self.store.write(batch)?;
        }
        let mut state = self.state.lock();
        for Record { key, .. } in records {
            state.add_recorded(key.group, TimeRange::at(key.at));
        }
        Ok(())
    }

    pub(crate) fn read(&self, group: GroupKey, time: TimeRange) -> Result<Vec<Record>, StoreError> {
        let known = self.state.lock().recorded.get(&group).copied();
        match known.filter(|known| known.overlaps(time)) {
            Some(_) => self.scan(group, half_open(time))?.collect(),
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
        let keys = KeyRange::between(key(time.start), key(time.end));
        let decode = |(key, value): store::Entry| {
            let content = v1::JournalRecord::decode(&*value).ok()?;
            RecordKey::parse(&key).map(|key| Record { key, content })
        };
        let entries = self.store.scan(FAMILY, keys)?;
        Ok(entries.filter_map(move |entry| entry.map(decode).transpose()))
    }

    /// Deletes the records that are due before `sent_until`, except those of a skipped time, which is still `unsent`.
    pub(super) fn trim(
        &self,
        sent_until: Timestamp,
        unsent: &ShardTimes,
    ) -> Result<(), StoreError> {
        let end = sent_until - PUSH_SPREAD;
        let all = self.state.lock().recorded.clone();
        for (group, time) in all.into_iter().filter(|(_, time)| time.start() < end) {
            self.state.lock().begin_trim(group);
            let mut first_kept = end;
            let mut batch = Batch::new();
            for (record, n_read) in self.scan(group, time.start()..end)?.zip(1..) {
                let record = record?;
                if record.due() < sent_until && !record.is_needed(unsent) {
                    batch.delete(FAMILY, self.keys.record(record.key));
                } else {
                    first_kept = first_kept.min(record.key.at);
                }
                if n_read % MAX_DELETIONS == 0 {
                    self.store.write(std::mem::take(&mut batch))?;
                }
            }
            self.store.write(batch)?;
            self.state.lock().end_trim(group, first_kept);
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_record_stays_over_a_restart_until_every_replica_can_have_sent_it() {
        let at = |seconds: i64| Timestamp::from_millis(seconds * 1000);
        let store = store::MemoryStore::new();
        store.create_family(FAMILY).unwrap();
        let open = |name| {
            let journal = Journal {
                store: &store,
                keys: Keys::of(name),
                state: Box::leak(Box::default()),
            };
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
        open("a").add(&records.each_ref()).unwrap();
        assert!(open("b").state.lock().recorded.is_empty());

        let journal = open("a");
        let left = |sent_until| {
            journal.trim(at(sent_until), &ShardTimes::new()).unwrap();
            let read = |group| {
                journal
                    .read(GroupKey(group), TimeRange::between(at(-9), at(99)))
                    .unwrap()
            };
            let all = [1, u64::MAX].into_iter().flat_map(read);
            Vec::from_iter(all.map(|record| record.key.at))
        };
        assert_eq!(left(36), [-5, 20, 40].map(at));
        assert_eq!(left(37), [-5, 40].map(at));
        assert_eq!(left(106), [at(-5)]);
        assert_eq!(left(107), []);
        assert!(
            journal.state.lock().recorded.is_empty() && open("a").state.lock().recorded.is_empty()
        );
    }
}
