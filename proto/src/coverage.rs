//! Converts the coverage of an ingester to and from its message.
use coverage::{Archived, Beginning, Coverage, DecodeError, ShardSet, ShardTimes};
use model::{NodeId, TimeRange, Timestamp};

use crate::v1;

impl From<&Coverage> for v1::Coverage {
    fn from(coverage: &Coverage) -> Self {
        let heard = coverage.heard.iter();
        Self {
            rows: coverage.rows.union(&expired(coverage.beginning)).encode(),
            missed_slots: encode_optional(&coverage.missed_slots),
            late_targets: encode_optional(&coverage.late_targets),
            heard: heard
                .map(|(node, pairs)| (node.0, pairs.encode()))
                .collect(),
            watermark_millis: coverage.watermark.as_millis(),
            first_day_millis: coverage.beginning.first_day.map(Timestamp::as_millis),
            first_kept_millis: coverage.beginning.first_kept.map(Timestamp::as_millis),
            dropped_until_millis: coverage.beginning.dropped_until.as_millis(),
            archived: coverage.beginning.archived.map(Into::into),
            newest_ingester: coverage.newest_ingester.map(|node| node.0),
        }
    }
}

impl TryFrom<v1::Coverage> for Coverage {
    type Error = DecodeError;

    fn try_from(message: v1::Coverage) -> Result<Self, DecodeError> {
        let heard = message.heard.into_iter();
        let decode =
            |(node, pairs): (u32, Vec<u8>)| Ok((NodeId(node), ShardTimes::decode(&pairs)?));
        let beginning = Beginning {
            first_day: message.first_day_millis.map(Timestamp::from_millis),
            first_kept: message.first_kept_millis.map(Timestamp::from_millis),
            dropped_until: Timestamp::from_millis(message.dropped_until_millis),
            archived: message.archived.map(Into::into),
        };
        Ok(Self {
            rows: ShardTimes::decode(&message.rows)?.difference(&expired(beginning)),
            missed_slots: decode_optional(&message.missed_slots)?,
            late_targets: decode_optional(&message.late_targets)?,
            heard: heard.map(decode).collect::<Result<_, _>>()?,
            watermark: Timestamp::from_millis(message.watermark_millis),
            beginning,
            newest_ingester: message.newest_ingester.map(NodeId),
        })
    }
}

impl From<Archived> for v1::Archived {
    fn from(archived: Archived) -> Self {
        Self {
            first_millis: archived.first.as_millis(),
            until_millis: archived.until.as_millis(),
            foreign: archived.foreign.map(Into::into),
            early_pending: archived.early_pending.map(Into::into),
            pending_since_millis: archived.pending_since.as_millis(),
            n_partitions: archived.n_partitions,
            is_full: archived.is_full,
            is_read_only: archived.is_read_only,
        }
    }
}

impl From<v1::Archived> for Archived {
    fn from(message: v1::Archived) -> Self {
        Self {
            first: Timestamp::from_millis(message.first_millis),
            until: Timestamp::from_millis(message.until_millis),
            foreign: (message.foreign).map(|range| range.try_into().unwrap_or(TimeRange::ALL)),
            early_pending: (message.early_pending)
                .map(|range| range.try_into().unwrap_or(TimeRange::ALL)),
            pending_since: Timestamp::from_millis(message.pending_since_millis),
            n_partitions: message.n_partitions,
            is_full: message.is_full,
            is_read_only: message.is_read_only,
        }
    }
}

fn expired(beginning: Beginning) -> ShardTimes {
    ShardTimes::of(ShardSet::ALL, beginning.expired())
}

/// An empty set is an absent field.
fn encode_optional(pairs: &ShardTimes) -> Vec<u8> {
    if pairs.is_empty() {
        Vec::new()
    } else {
        pairs.encode()
    }
}

fn decode_optional(bytes: &[u8]) -> Result<ShardTimes, DecodeError> {
    match bytes {
        [] => Ok(ShardTimes::new()),
        bytes => ShardTimes::decode(bytes),
    }
}

#[cfg(test)]
mod tests {
    use coverage::ShardSet;
    use model::Shard;

    use super::*;

    #[test]
    fn coverage_survives_the_wire() {
        let since =
            |shards, from| ShardTimes::of(shards, Timestamp::from_millis(from)..Timestamp::MAX);
        let coverage = Coverage {
            beginning: Beginning {
                first_kept: Some(Timestamp::from_millis(-5)),
                first_day: Some(Timestamp::from_millis(-1)),
                dropped_until: Timestamp::from_millis(2),
                archived: Some(Archived {
                    foreign: Some(TimeRange::at(Timestamp::from_millis(9))),
                    first: Timestamp::MIN,
                    until: Timestamp::from_millis(3),
                    early_pending: Some(TimeRange::at(Timestamp::from_millis(1))),
                    pending_since: Timestamp::from_millis(4),
                    n_partitions: 8,
                    is_full: true,
                    is_read_only: false,
                }),
            },
            rows: since(ShardSet::ALL, 5),
            missed_slots: since(Shard(4).into(), 2),
            late_targets: ShardTimes::new(),
            heard: [(NodeId(7), since(Shard(3).into(), 1))].into(),
            watermark: Timestamp::from_millis(9),
            newest_ingester: Some(NodeId(8)),
        };
        assert_eq!(
            Coverage::try_from(v1::Coverage::from(&coverage)),
            Ok(coverage)
        );
    }
}
