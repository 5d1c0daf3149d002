//! Finds the **relatives** of targets: other targets that write one of their series, at the same time or afterwards.
use std::{collections::BTreeMap, sync::Arc};

use coverage::ShardSet;
use foldhash::{HashMap, HashSet};
use model::{GroupKey, GroupSlice, Millis, Outcome, Timestamp};
use proto::v1;

use super::marks::{MARK_LIFETIME, series_hash};

/// How often all series of a target are looked at, which keeps them in the index.
const REFRESH: Millis = Millis::from_seconds(1800);
/// A target keeps its order with at most this many others.
const MAX_RELATIVES: usize = 8;

/// The series of the targets that this ingester scrapes or sends.
#[derive(Default)]
pub(super) struct SharedSeries {
    /// The target that has last brought each series, by the hash of its labels.
    index: HashMap<u64, Seen>,
    /// The targets whose series are in the index, with the slots at which all of them were seen.
    known: BTreeMap<GroupKey, Timestamp>,
    /// For each target, the series that it shares with each relative.
    relatives: BTreeMap<GroupKey, BTreeMap<GroupKey, Arc<HashSet<u64>>>>,
    /// The series that other ingesters have not heard of.
    news: Vec<v1::TargetSeries>,
    /// The shards of whose targets all series were announced since they were last taken.
    pub(super) introduced: ShardSet,
    swept_at: Timestamp,
}

#[derive(Clone, Copy)]
struct Seen {
    group: GroupKey,
    slot: Timestamp,
}

impl SharedSeries {
    pub(super) fn knows(&self, group: GroupKey) -> bool {
        self.known.contains_key(&group)
    }

    pub(super) fn has_relatives(&self, group: GroupKey) -> bool {
        self.relatives
            .get(&group)
            .is_some_and(|all| !all.is_empty())
    }

    /// Returns the series that `group` shares with each of its relatives.
    pub(super) fn relatives(&self, group: GroupKey) -> BTreeMap<GroupKey, Arc<HashSet<u64>>> {
        self.relatives.get(&group).cloned().unwrap_or_default()
    }

    /// Adds the series of `slice`. Returns true if any is new in its target. These are kept for other ingesters if it `has_peers`.
    pub(super) fn learn(&mut self, slice: &GroupSlice, has_peers: bool) -> bool {
        let (group, Some(last)) = (slice.group, slice.rows.last()) else {
            return false;
        };
        let known = self.known.get(&group).copied();
        // Whether the series of the first row have been seen.
        let is_recent = known.is_some_and(|seen| {
            slice.rows.len() > 1 && seen <= slice.rows[0].slot && last.slot < seen + REFRESH
        });
        let mut series = Vec::new();
        for one in slice
            .series
            .iter()
            .filter(|one| !is_recent || one.rows.get(0) != Some(0))
        {
            let hash = series_hash(&one.labels);
            let others = self.targets_with(hash, group);
            let is_shared =
                |others: &[GroupKey]| others.iter().all(|other| self.share(group, *other, hash));
            if known.is_none() || !self.index.contains_key(&hash) || !is_shared(&others) {
                series.push(hash);
                others
                    .into_iter()
                    .for_each(|other| self.relate(group, other, [hash]));
            }
            let seen = self.index.entry(hash).or_insert(Seen {
                group,
                slot: last.slot,
            });
            if seen.slot <= last.slot {
                *seen = Seen {
                    group,
                    slot: last.slot,
                };
            }
        }
        if last.stamp.outcome == Outcome::End {
            // Its relatives forget it, so its series are news if it returns.
            self.known.remove(&group);
        } else if !is_recent {
            self.known.insert(group, last.slot);
        }
        let has_news = !series.is_empty();
        if has_news && has_peers {
            self.news.push(v1::TargetSeries {
                group: group.0,
                series,
                relative: 0,
            });
        }
        has_news
    }

    fn share(&self, group: GroupKey, other: GroupKey, series: u64) -> bool {
        let shared = self.relatives.get(&group).and_then(|all| all.get(&other));
        shared.is_some_and(|shared| shared.contains(&series))
    }

    /// Returns the targets that are known to have `series`, but for `except`.
    fn targets_with(&self, series: u64, except: GroupKey) -> Vec<GroupKey> {
        let Some(&Seen { group, .. }) = self.index.get(&series) else {
            return Vec::new();
        };
        let relatives = self.relatives.get(&group).into_iter().flatten();
        let sharing = relatives.filter(|(_, shared)| shared.contains(&series));
        let all = sharing.map(|(other, _)| *other).chain([group]);
        all.filter(|other| *other != except).collect()
    }

    pub(super) fn relate(
        &mut self,
        a: GroupKey,
        b: GroupKey,
        series: impl IntoIterator<Item = u64> + Clone,
    ) {
        for (own, other) in [(a, b), (b, a)] {
            let all = self.relatives.entry(own).or_default();
            if all.len() < MAX_RELATIVES || all.contains_key(&other) {
                Arc::make_mut(all.entry(other).or_default()).extend(series.clone());
            }
        }
    }

    /// Takes series that other ingesters have to hear of, about `max_series`.
    pub(super) fn take_news(&mut self, max_series: usize) -> Vec<v1::TargetSeries> {
        let (mut taken, mut n_series) = (Vec::new(), 0);
        while n_series < max_series
            && let Some(next) = self.news.pop()
        {
            n_series += next.series.len();
            taken.push(next);
        }
        taken
    }

    /// Relates the targets of another ingester to the own ones, and returns what they share.
    pub(super) fn compare(&mut self, news: &[v1::TargetSeries]) -> Vec<v1::TargetSeries> {
        let mut shared: BTreeMap<(GroupKey, GroupKey), Vec<u64>> = BTreeMap::new();
        for theirs in news {
            let relative = GroupKey(theirs.group);
            for hash in &theirs.series {
                for own in self.targets_with(*hash, relative) {
                    shared.entry((own, relative)).or_default().push(*hash);
                }
            }
        }
        let message = |((own, relative), series): ((GroupKey, GroupKey), Vec<u64>)| {
            self.relate(own, relative, series.iter().copied());
            v1::TargetSeries {
                group: own.0,
                series,
                relative: relative.0,
            }
        };
        shared.into_iter().map(message).collect()
    }

    /// Forgets that `relative`, which has ended and was sent, shares series with `group`.
    pub(super) fn separate(&mut self, group: GroupKey, relative: GroupKey) {
        if let Some(all) = self.relatives.get_mut(&group) {
            all.remove(&relative);
        }
    }

    /// Makes the targets of `shards` new again, so that their next sender learns their relatives.
    pub(super) fn forget(&mut self, shards: &ShardSet) {
        self.known
            .retain(|group, _| !shards.contains(group.shard()));
        self.introduced = self.introduced.difference(shards);
    }

    /// Forgets the series that were last seen long before `sent_until`, or by a clock that has been set back.
    pub(super) fn expire(&mut self, sent_until: Timestamp) {
        if (self.swept_at..self.swept_at + REFRESH).contains(&sent_until) {
            return;
        }
        let oldest = if sent_until < self.swept_at - REFRESH {
            Timestamp::MAX
        } else {
            sent_until - MARK_LIFETIME
        };
        self.swept_at = sent_until;
        self.index.retain(|_, seen| seen.slot >= oldest);
        self.known.retain(|_, slot| *slot >= oldest);
        self.relatives
            .retain(|group, _| self.known.contains_key(group));
    }
}

#[cfg(test)]
mod tests {
    use model::{Labels, RowHeader, SeriesSlice, Stamp};

    use super::*;

    fn page(group: u64, names: &[&str]) -> GroupSlice {
        let series = names.iter().map(|name| SeriesSlice {
            labels: Labels::from_pairs([("__name__", *name)]),
            rows: vec![0].into(),
            ..SeriesSlice::default()
        });
        let slot = Timestamp::from_millis(group as i64);
        GroupSlice {
            group: GroupKey(group),
            rows: vec![RowHeader {
                slot,
                at: slot,
                stamp: Stamp::HISTORY,
            }],
            series: series.collect(),
        }
    }

    fn relatives(shared: &SharedSeries, group: u64) -> Vec<(u64, usize)> {
        let all = shared.relatives(GroupKey(group));
        all.iter()
            .map(|(other, series)| (other.0, series.len()))
            .collect()
    }

    #[test]
    fn all_targets_with_a_series_are_relatives_wherever_they_are_sent() {
        let (mut here, mut there) = (SharedSeries::default(), SharedSeries::default());
        assert!(
            here.learn(&page(1, &["a", "b"]), false) && here.learn(&page(2, &["b", "c"]), false)
        );
        assert!(here.learn(&page(3, &["d"]), false) && !here.learn(&page(1, &["a", "b"]), false));
        there.learn(&page(4, &["a", "b", "e"]), true);
        for one in here.compare(&there.take_news(1)) {
            there.relate(GroupKey(one.group), GroupKey(one.relative), one.series);
        }
        assert_eq!(relatives(&here, 1), [(2, 1), (4, 2)]);
        assert_eq!(relatives(&here, 3), []);
        assert_eq!(relatives(&there, 4), [(1, 2), (2, 1)]);
    }
}
