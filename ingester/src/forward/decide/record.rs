//! A record of the journal: exemplars, or pushed samples that their marks would hide.
use coverage::ShardTimes;
use model::{Exemplar, GroupKey, Labels, Timestamp, protocol::PUSH_SPREAD};
use prost::Message as _;
use proto::v1;
use xxhash_rust::xxh3::xxh3_64;

/// Some samples of one group and time, or some exemplars.
pub(crate) struct Record {
    pub(crate) key: RecordKey,
    pub(crate) content: v1::JournalRecord,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct RecordKey {
    pub(crate) group: GroupKey,
    pub(crate) at: Timestamp,
    /// It is the same on all replicas.
    pub(crate) id: u64,
}

impl Record {
    /// Returns the record of the samples of `series` at the time `at`.
    pub(crate) fn of_samples(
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
    pub(crate) fn of_exemplars(
        group: GroupKey,
        at: Timestamp,
        exemplars: &[(Labels, Exemplar)],
        now: Timestamp,
    ) -> Self {
        let content = v1::JournalRecord {
            exemplars: proto::exemplar_messages(exemplars),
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
    pub(crate) fn due(&self) -> Timestamp {
        Timestamp::from_millis(self.content.arrived_millis).max(self.key.at) + PUSH_SPREAD
    }

    /// Returns true if a round for some of the `unsent` time may need this record.
    pub(crate) fn is_needed(&self, unsent: &ShardTimes) -> bool {
        unsent.pieces().any(|(time, shards)| {
            time.start <= self.due()
                && self.key.at - PUSH_SPREAD < time.end
                && shards.contains(self.key.group.shard())
        })
    }

    pub(crate) fn into_message(self) -> v1::KeyedRecord {
        let key = Some(self.key.into());
        let record = Some(self.content);
        v1::KeyedRecord { key, record }
    }

    pub(crate) fn of_message(message: v1::KeyedRecord) -> Option<Self> {
        let key = message.key?.into();
        message.record.map(|content| Self { key, content })
    }
}

impl From<v1::RecordKey> for RecordKey {
    fn from(key: v1::RecordKey) -> Self {
        Self {
            group: GroupKey(key.group),
            at: Timestamp::from_millis(key.time_millis),
            id: key.id,
        }
    }
}

impl From<RecordKey> for v1::RecordKey {
    fn from(key: RecordKey) -> Self {
        Self {
            group: key.group.0,
            time_millis: key.at.as_millis(),
            id: key.id,
        }
    }
}
