//! Finds the **relatives** of targets: other targets that write one of their series, at the same time or afterwards.
use std::collections::BTreeMap;

use coverage::ShardSet;
use foldhash::HashMap;
use model::{GroupKey, GroupSlice, Millis, SeriesSlice, Timestamp};
use proto::v1;

use super::{
    families::Families,
    marks::{MARK_LIFETIME, series_hash},
    scraped::is_end,
};

/// How often all series of a target are looked at, which keeps them in the index.
const REFRESH: Millis = Millis::from_seconds(1800);
/// A native histogram takes about as much memory as this many floats.
const HISTOGRAM_SIZE: usize = 16;

/// The series of the targets that this ingester scrapes or sends.
#[derive(Default)]
pub(super) struct SharedSeries {
    /// The target that has last brought each series, by the hash of its labels. Earlier ones are in its family.
    index: HashMap<u64, Seen>,
    /// The targets whose series are in the index.
    known: BTreeMap<GroupKey, Known>,
    pub(super) families: Families,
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

#[derive(Clone, Copy)]
struct Known {
    /// The slot at which all its series were last seen.
    slot: Timestamp,
    n_series: usize,
    /// Whether that row ends the target, so that its series are news if it returns.
    has_ended: bool,
}

impl SharedSeries {
    pub(super) fn knows(&self, group: GroupKey) -> bool {
        self.known.get(&group).is_some_and(|known| !known.has_ended)
    }

    /// Returns the size of a recent row of `group`, in floats.
    pub(super) fn n_series(&self, group: GroupKey) -> usize {
        self.known.get(&group).map_or(0, |known| known.n_series)
    }

    /// Adds the series of `slice`. Returns true if any is new in its target. These are kept for other ingesters if it `has_peers`.
    pub(super) fn learn(&mut self, slice: &GroupSlice, has_peers: bool) -> bool {
        let (group, Some(last)) = (slice.group, slice.rows.last()) else {
            return false;
        };
        let known = self.known.get(&group).filter(|known| !known.has_ended);
        let known = known.map(|known| known.slot);
        // Set if the series of the first row have been seen.
        let recent = known.filter(|seen| {
            slice.rows.len() > 1 && *seen <= slice.rows[0].slot && last.slot < *seen + REFRESH
        });
        let (mut series, mut shared) = (Vec::new(), BTreeMap::<GroupKey, Vec<u64>>::new());
        let slot = last.slot;
        for one in
            (slice.series.iter()).filter(|one| recent.is_none() || one.rows.get(0) != Some(0))
        {
            let hash = series_hash(&one.labels);
            let seen = self.index.get(&hash).copied();
            let other = seen.map(|seen| seen.group).filter(|other| *other != group);
            let is_new = |other| !self.families.share(group, other, hash);
            if known.is_none() || seen.is_none() || other.is_some_and(is_new) {
                series.push(hash);
                if let Some(other) = other {
                    shared.entry(other).or_default().push(hash);
                }
            }
            if seen.is_none_or(|seen| seen.slot <= slot) {
                self.index.insert(hash, Seen { group, slot });
            }
        }
        for (other, series) in shared {
            self.families.relate(group, other, &series);
        }
        if known.is_none() && self.families.has(group) {
            self.families.join(&[group]);
        }
        let size = |one: &SeriesSlice| match one.histograms.is_empty() {
            true => 1,
            false => HISTOGRAM_SIZE,
        };
        let known = Known {
            slot: recent.unwrap_or(slot),
            n_series: slice.series.iter().map(size).sum(),
            has_ended: is_end(last),
        };
        self.known.insert(group, known);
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
    ///
    /// Each series is named once, however many targets have it. A survey finds the others.
    pub(super) fn compare(&mut self, news: &[v1::TargetSeries]) -> Vec<v1::TargetSeries> {
        let mut shared: BTreeMap<(GroupKey, GroupKey), Vec<u64>> = BTreeMap::new();
        for theirs in news {
            let relative = GroupKey(theirs.group);
            for hash in &theirs.series {
                // The index may have the same target, from its rows on this replica.
                let is_other = |own: &GroupKey| {
                    *own != relative || self.families.share(relative, relative, *hash)
                };
                if let Some(own) = self.index.get(hash).map(|seen| seen.group).filter(is_other) {
                    shared.entry((own, relative)).or_default().push(*hash);
                }
            }
        }
        let message = |((own, relative), series): ((GroupKey, GroupKey), Vec<u64>)| {
            self.families.relate(own, relative, &series);
            v1::TargetSeries {
                group: own.0,
                series,
                relative: relative.0,
            }
        };
        shared.into_iter().map(message).collect()
    }

    /// Adds what another ingester has answered to [`Self::take_news`].
    pub(super) fn add_shared(&mut self, shared: &[v1::TargetSeries]) {
        for one in shared {
            (self.families).relate(GroupKey(one.group), GroupKey(one.relative), &one.series);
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
        if sent_until > self.swept_at {
            self.families.sweep();
        }
        self.swept_at = sent_until;
        self.index.retain(|_, seen| seen.slot >= oldest);
        self.known.retain(|_, known| known.slot >= oldest);
    }
}

#[cfg(test)]
mod tests {
    use model::{Labels, RowHeader, Stamp};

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

    /// Returns the members of the family of `group`, each with the number of its shared series.
    fn family(shared: &SharedSeries, group: u64) -> Vec<(u64, usize)> {
        let members = shared.families.members(&[GroupKey(group)]).into_iter();
        let with_size = |one: GroupKey| (one.0, shared.families.shared(one).unwrap().len());
        members.map(with_size).collect()
    }

    #[test]
    fn all_targets_with_a_series_are_relatives_wherever_they_are_sent() {
        let (mut here, mut there) = (SharedSeries::default(), SharedSeries::default());
        assert!(
            here.learn(&page(1, &["a", "b"]), false) && here.learn(&page(2, &["b", "c"]), false)
        );
        assert!(here.learn(&page(3, &["d"]), false) && !here.learn(&page(1, &["a", "b"]), false));
        there.learn(&page(4, &["a", "b", "e"]), true);
        let shared = here.compare(&there.take_news(1));
        there.add_shared(&shared);
        assert_eq!(family(&here, 1), [(1, 2), (2, 1), (4, 2)]);
        assert_eq!(family(&here, 3), []);
        assert_eq!(family(&there, 4), [(1, 1), (2, 1), (4, 2)]);
    }

    #[test]
    fn a_replica_tells_a_new_holder_that_its_target_has_relatives() {
        let (mut replica, mut holder) = (SharedSeries::default(), SharedSeries::default());
        for group in 1..=1000 {
            replica.learn(&page(group, &["a", "b"]), false);
        }
        holder.learn(&page(1000, &["a", "c"]), true);
        let shared = replica.compare(&holder.take_news(1));
        holder.add_shared(&shared);
        assert_eq!((shared.len(), family(&replica, 1).len()), (1, 1000));
        assert!(holder.families.is_active(GroupKey(1000)));
    }
}
