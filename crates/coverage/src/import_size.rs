//! How much one import asks for.
//!
//! Progress is saved after each import, and each takes some calls and a sync. The size therefore follows what the source has sent:
//! the number of imports depends on the bytes that there are to copy, and not on the length of their time.
use std::{collections::BTreeMap, ops::Range};

use model::{NodeId, Timestamp, protocol::MAX_VOLUME_DAYS};

use crate::{Import, Peer, ShardSet};

/// The length of a day in milliseconds. Imports of a long time begin at midnight (UTC), and all but the newest where a volume may begin, which is copied as it is.
const DAY: u128 = 86_400_000;
/// The size of the first import from a source, and the least one: two hours of 4,096 shards.
const MIN_SIZE: u128 = 4096 * DAY / 12;
/// The number of encoded bytes that an import should have.
const TARGET_BYTES: u128 = 64 << 20;
/// How many times larger than the previous one an import may be.
const MAX_GROWTH: u128 = 4;

/// The size of the next import from each source, in shards times milliseconds.
#[derive(Clone, Debug, Default)]
pub struct ImportSizes(BTreeMap<NodeId, u128>);

impl ImportSizes {
    /// Returns the import of the newest part of `shards` in `range` from `peer`.
    pub(crate) fn cut(&self, peer: &Peer, shards: &ShardSet, range: Range<Timestamp>) -> Import {
        let mut import = Import {
            from: peer.node,
            shards: shards.clone(),
            range,
        };
        let (limit, first_day) = (self.of(peer.node), peer.coverage.beginning.first_day);
        let is_empty = first_day.is_none_or(|first_day| import.range.end <= first_day);
        if is_empty || size(shards, &import.range) <= limit {
            return import;
        }
        let n_days = (limit / (shards.len() as u128 * DAY)).max(1);
        let Range { start, end } = &mut import.range;
        let last_day = (end.as_millis() - 1).div_euclid(DAY as i64);
        let mut day = last_day.saturating_sub(i64::try_from(n_days - 1).unwrap_or(i64::MAX));
        if end.as_millis() % DAY as i64 == 0 {
            day = last_day.min(day + MAX_VOLUME_DAYS - 1);
            day = day.saturating_sub(day.rem_euclid(MAX_VOLUME_DAYS));
        }
        let earliest = first_day.map_or(*start, |first_day| first_day.max(*start));
        *start = earliest.max(Timestamp::from_millis(day.saturating_mul(DAY as i64)));
        let n_shards = (limit / millis(&import.range)).min(shards.len() as u128);
        import.shards = shards.iter().take(n_shards as usize).collect();
        import
    }

    /// Adapts the size to an `import` for which the source has sent `n_bytes`.
    pub(crate) fn adapt(&mut self, import: &Import, n_bytes: u64) {
        let imported = size(&import.shards, &import.range);
        let limit = self.of(import.from).max(imported * MAX_GROWTH);
        let fitting = (imported * TARGET_BYTES).checked_div(n_bytes.into());
        let next = fitting.unwrap_or(limit).clamp(MIN_SIZE, limit);
        self.0.insert(import.from, next);
    }

    /// Returns true if one import from `source` may have `shards` in `range`.
    pub(crate) fn fits(&self, source: NodeId, shards: &ShardSet, range: &Range<Timestamp>) -> bool {
        size(shards, range) <= self.of(source)
    }

    fn of(&self, source: NodeId) -> u128 {
        self.0.get(&source).copied().unwrap_or(MIN_SIZE)
    }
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

    /// Imports all shards from `since` on, from a peer that has `bytes_per_day` on `days`. Returns each import with its bytes.
    fn imports(since: Timestamp, days: &[Range<i64>], bytes_per_day: u128) -> Vec<(Import, u128)> {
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
            is_staying: true,
            zone: String::new(),
        };
        let (mut sizes, mut imports) = (ImportSizes::default(), Vec::new());
        while imports.len() < 1000 {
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
            let Some(import) = repair.next(&sizes) else {
                let all = ShardTimes::of(ShardSet::ALL, since..day(TODAY));
                assert_eq!(own.rows, all);
                return imports;
            };
            let Import { shards, range, .. } = import.clone();
            let filled = days.iter().map(|days| {
                let start = range.start.max(day(days.start));
                size(&shards, &(start..range.end.min(day(days.end)).max(start)))
            });
            let n_bytes = filled.sum::<u128>() * bytes_per_day / (DAY << 16);
            sizes.adapt(&import, n_bytes as u64);
            let theirs = peer.coverage.part(&shards, range.clone());
            own.add_import(peer.node, &theirs, &shards, range);
            imports.push((import, n_bytes));
        }
        panic!("the repair takes more than a thousand imports");
    }

    #[test]
    fn the_time_before_the_first_day_of_the_source_takes_one_import() {
        let last_days = TODAY - 3..TODAY;
        let count = |since| imports(since, std::slice::from_ref(&last_days), TARGET_BYTES).len();
        let least = count(day(last_days.start));
        for since in [day(TODAY - 15), day(TODAY - 50 * 365), Timestamp::MIN] {
            assert!(count(since) <= least + 1, "since {since:?}");
        }
    }

    #[test]
    fn a_short_hole_around_midnight_takes_one_import() {
        let peer = Peer {
            node: NodeId(2),
            coverage: Coverage {
                beginning: Beginning {
                    first_day: Some(day(0)),
                    ..Beginning::default()
                },
                ..Coverage::default()
            },
            is_staying: true,
            zone: String::new(),
        };
        let minute = model::Millis::from_seconds(60);
        let hole = day(TODAY) - minute..day(TODAY) + minute;
        let import = ImportSizes::default().cut(&peer, &ShardSet::ALL, hole.clone());
        assert_eq!((import.shards, import.range), (ShardSet::ALL, hole));
    }

    #[test]
    fn decades_without_samples_take_few_imports() {
        for days in [&[][..], &[0..1, TODAY - 1..TODAY]] {
            let n_imports = imports(day(0), days, 1 << 20).len();
            assert!(n_imports < 20, "{n_imports} imports for {days:?}");
        }
    }

    #[test]
    fn a_year_moves_in_whole_volumes_and_in_imports_of_about_the_target_size() {
        let year = TODAY - 365..TODAY;
        for bytes_per_day in [TARGET_BYTES / 30, TARGET_BYTES * 2] {
            let imports = imports(day(year.start), std::slice::from_ref(&year), bytes_per_day);
            let n_needed = (365 * bytes_per_day / TARGET_BYTES) as usize;
            assert!(
                imports.len() < 2 * n_needed + 10,
                "{} imports",
                imports.len()
            );
            for (import, n_bytes) in imports {
                assert!(n_bytes <= TARGET_BYTES * 101 / 100, "{n_bytes} bytes");
                let (first_day, rest) = (
                    import.range.start.as_millis() / DAY as i64,
                    import.range.start.as_millis() % DAY as i64,
                );
                assert!(rest == 0 && (first_day % MAX_VOLUME_DAYS == 0 || first_day == year.start));
            }
        }
    }
}
