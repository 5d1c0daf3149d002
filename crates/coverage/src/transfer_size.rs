//! How much one transfer asks for.
//!
//! Progress is saved after each transfer, and each takes some calls and a sync. The size therefore follows what the source has sent:
//! the number of transfers depends on the bytes that there are to copy, and not on the length of their time.
use std::{collections::BTreeMap, ops::Range};

use model::{NodeId, Timestamp, protocol::MAX_VOLUME_DAYS};

use crate::{Peer, ShardSet, Transfer};

/// The length of a day in milliseconds. Transfers of a long time begin at midnight (UTC), and all but the newest where a volume may begin, which is copied as it is.
const DAY: u128 = 86_400_000;
/// The size of the first transfer from a source, and the least one: two hours of 4,096 shards.
const MIN_SIZE: u128 = 4096 * DAY / 12;
/// The number of encoded bytes that a transfer should have.
const TARGET_BYTES: u128 = 64 << 20;
/// How many times larger than the previous one a transfer may be.
const MAX_GROWTH: u128 = 4;

/// The size of the next transfer from each source, in shards times milliseconds.
#[derive(Clone, Debug, Default)]
pub struct TransferSizes(BTreeMap<NodeId, u128>);

impl TransferSizes {
    /// Returns the transfer of the newest part of `shards` in `range` from `peer`.
    pub(crate) fn cut(&self, peer: &Peer, shards: &ShardSet, range: Range<Timestamp>) -> Transfer {
        let mut transfer = Transfer {
            from: peer.node,
            shards: shards.clone(),
            range,
        };
        let (limit, first_day) = (self.of(peer.node), peer.coverage.beginning.first_day);
        let is_empty = first_day.is_none_or(|first_day| transfer.range.end <= first_day);
        if is_empty || size(shards, &transfer.range) <= limit {
            return transfer;
        }
        let n_days = (limit / (shards.len() as u128 * DAY)).max(1);
        let Range { start, end } = &mut transfer.range;
        let last_day = (end.as_millis() - 1).div_euclid(DAY as i64);
        let mut day = last_day.saturating_sub(i64::try_from(n_days - 1).unwrap_or(i64::MAX));
        if end.as_millis() % DAY as i64 == 0 {
            day = last_day.min(day + MAX_VOLUME_DAYS - 1);
            day = day.saturating_sub(day.rem_euclid(MAX_VOLUME_DAYS));
        }
        let earliest = first_day.map_or(*start, |first_day| first_day.max(*start));
        *start = earliest.max(Timestamp::from_millis(day.saturating_mul(DAY as i64)));
        let n_shards = (limit / millis(&transfer.range)).min(shards.len() as u128);
        transfer.shards = shards.iter().take(n_shards as usize).collect();
        transfer
    }

    /// Adapts the size to an `transfer` for which the source has sent `n_bytes`.
    pub(crate) fn adapt(&mut self, transfer: &Transfer, n_bytes: u64) {
        let copied = size(&transfer.shards, &transfer.range);
        let limit = self.of(transfer.from).max(copied * MAX_GROWTH);
        let fitting = (copied * TARGET_BYTES).checked_div(n_bytes.into());
        let next = fitting.unwrap_or(limit).clamp(MIN_SIZE, limit);
        self.0.insert(transfer.from, next);
    }

    /// Returns true if one transfer from `source` may have `shards` in `range`.
    pub(crate) fn fits(&self, source: NodeId, shards: &ShardSet, range: &Range<Timestamp>) -> bool {
        size(shards, range) <= self.of(source)
    }

    fn of(&self, source: NodeId) -> u128 {
        self.0.get(&source).copied().unwrap_or(MIN_SIZE)
    }
}

/// Returns true if `peer` can have only few rows of `shards` in `range`: it covers little of them, and has no long history there.
pub(crate) fn has_little(peer: &Peer, shards: &ShardSet, range: &Range<Timestamp>) -> bool {
    let first_day = peer.coverage.beginning.first_day.unwrap_or(range.end);
    let stored = first_day.clamp(range.start, range.end)..range.end;
    let covered = peer.coverage.rows.within(stored.clone());
    let sizes = covered
        .pieces()
        .map(|(time, own)| size(&own.intersection(shards), &time));
    millis(&stored) <= 2 * DAY && sizes.sum::<u128>() <= MIN_SIZE
}

/// Returns the number of pairs of `shards` and `range`, in shards times milliseconds.
pub(crate) fn size(shards: &ShardSet, range: &Range<Timestamp>) -> u128 {
    shards.len() as u128 * millis(range)
}

fn millis(range: &Range<Timestamp>) -> u128 {
    let (start, end) = (range.start.as_millis(), range.end.as_millis());
    start.abs_diff(end).into()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Beginning, Coverage, Repair, ShardTimes};

    /// The number of the day that has just ended.
    const TODAY: i64 = 20_000;

    fn day(number: i64) -> Timestamp {
        Timestamp::from_millis(number * DAY as i64)
    }

    /// Copies all shards from `since` on, from a peer that has `bytes_per_day` on `days`. Returns each transfer with its bytes.
    fn transfers(
        since: Timestamp,
        days: &[Range<i64>],
        bytes_per_day: u128,
    ) -> Vec<(Transfer, u128)> {
        let mut own = Coverage {
            watermark: day(TODAY) - model::Millis::new(1),
            ..Coverage::default()
        };
        let peer = Peer {
            node: NodeId(2),
            coverage: Coverage {
                rows: ShardTimes::of(ShardSet::ALL, Timestamp::MIN..Timestamp::MAX),
                beginning: Beginning {
                    first_day: days.first().map(|days| day(days.start)),
                    ..Beginning::default()
                },
                ..own.clone()
            },
            confirmed: Timestamp::default(),
            is_staying: true,
            zone: String::new(),
        };
        let (mut sizes, mut transfers) = (TransferSizes::default(), Vec::new());
        while transfers.len() < 1000 {
            let repair = Repair {
                me: NodeId(1),
                zone: "",
                own: &own,
                shards: &ShardSet::ALL,
                postponed: &ShardTimes::new(),
                since,
                n_copies: 2,
                peers: std::slice::from_ref(&peer),
            };
            let Some(transfer) = repair.next(&sizes).pop() else {
                let all = ShardTimes::of(ShardSet::ALL, since..day(TODAY));
                assert_eq!(own.rows, all);
                return transfers;
            };
            let Transfer { shards, range, .. } = transfer.clone();
            let filled = days.iter().map(|days| {
                let start = range.start.max(day(days.start));
                size(&shards, &(start..range.end.min(day(days.end)).max(start)))
            });
            let n_bytes = filled.sum::<u128>() * bytes_per_day / (DAY << 16);
            sizes.adapt(&transfer, n_bytes as u64);
            let theirs = peer.coverage.part(&shards, range.clone());
            own.add_transfer(peer.node, &theirs, &shards, range);
            transfers.push((transfer, n_bytes));
        }
        panic!("the repair takes more than a thousand transfers");
    }

    #[test]
    fn the_time_before_the_first_day_of_the_source_takes_one_transfer() {
        let last_days = TODAY - 3..TODAY;
        let count = |since| transfers(since, std::slice::from_ref(&last_days), TARGET_BYTES).len();
        let least = count(day(last_days.start));
        for since in [day(TODAY - 15), day(TODAY - 50 * 365), Timestamp::MIN] {
            assert!(count(since) <= least + 1, "since {since:?}");
        }
    }

    #[test]
    fn a_short_hole_around_midnight_takes_one_transfer() {
        let peer = Peer {
            node: NodeId(2),
            coverage: Coverage {
                beginning: Beginning {
                    first_day: Some(day(0)),
                    ..Beginning::default()
                },
                ..Coverage::default()
            },
            confirmed: Timestamp::default(),
            is_staying: true,
            zone: String::new(),
        };
        let minute = model::Millis::from_seconds(60);
        let hole = day(TODAY) - minute..day(TODAY) + minute;
        let transfer = TransferSizes::default().cut(&peer, &ShardSet::ALL, hole.clone());
        assert_eq!((transfer.shards, transfer.range), (ShardSet::ALL, hole));
    }

    #[test]
    fn decades_without_samples_take_few_transfers() {
        for days in [&[][..], &[0..1, TODAY - 1..TODAY]] {
            let n_transfers = transfers(day(0), days, 1 << 20).len();
            assert!(n_transfers < 20, "{n_transfers} transfers for {days:?}");
        }
    }

    #[test]
    fn a_year_moves_in_whole_volumes_and_in_transfers_of_about_the_target_size() {
        let year = TODAY - 365..TODAY;
        for bytes_per_day in [TARGET_BYTES / 30, TARGET_BYTES * 2] {
            let transfers = transfers(day(year.start), std::slice::from_ref(&year), bytes_per_day);
            let n_needed = (365 * bytes_per_day / TARGET_BYTES) as usize;
            assert!(
                transfers.len() < 2 * n_needed + 10,
                "{} transfers",
                transfers.len()
            );
            for (transfer, n_bytes) in transfers {
                assert!(n_bytes <= TARGET_BYTES * 101 / 100, "{n_bytes} bytes");
                let (first_day, rest) = (
                    transfer.range.start.as_millis() / DAY as i64,
                    transfer.range.start.as_millis() % DAY as i64,
                );
                assert!(rest == 0 && (first_day % MAX_VOLUME_DAYS == 0 || first_day == year.start));
            }
        }
    }
}
