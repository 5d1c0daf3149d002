//! Finds the **relatives** of a group: other groups that write one of its series, at the same time or afterwards.
use std::collections::{BTreeMap, hash_map::Entry};

use coverage::ShardSet;
use foldhash::HashMap;
use model::{GroupKey, GroupSlice, Millis, SeriesSlice, Timestamp};
use proto::v1;

use super::{
    families::Families,
    marks::{MARK_LIFETIME, series_hash},
    news::News,
    scraped::is_end,
};

/// How often all series of a target are looked at, which keeps them in the index.
const REFRESH: Millis = Millis::from_seconds(1800);
/// A pushed series is announced again after a pause of this length.
const PAUSE: Millis = Millis::from_seconds(300);
/// A pushed group is running for this long after a round has last read samples of it. All its series have paused by then.
const RUNNING_TIME: Millis = Millis::from_seconds(600);
/// A native histogram takes about as much memory as this many floats.
const HISTOGRAM_SIZE: usize = 16;

/// The series of the groups that this ingester stores or sends.
#[derive(Default)]
pub(super) struct SharedSeries {
    /// The group that has last brought each series, by the hash of its labels. Earlier groups are in its family.
    index: HashMap<u64, Seen>,
    /// The groups of which whole rows are in the index.
    known: BTreeMap<GroupKey, Known>,
    pub(super) families: Families,
    pub(super) news: News,
    /// The shards whose series were all announced since the shards were last taken.
    pub(super) introduced: ShardSet,
    /// Series that arrive after this time are left out of the index, which would otherwise grow for as long as a receiver is down.
    pub(super) horizon: Timestamp,
    /// From this time on, the held shards may have series that the index lacks.
    pub(super) unlearned_since: Option<Timestamp>,
    swept_at: Timestamp,
}

#[derive(Clone, Copy)]
struct Seen {
    group: GroupKey,
    at: Timestamp,
}

#[derive(Clone, Copy)]
struct Known {
    /// For a target, the slot at which all its series were last seen. For a pushed group, when a round has last read samples.
    at: Timestamp,
    /// The size of a recent row, in floats.
    row_size: usize,
    /// Whether the last row ends the target, so that its series are news if the target returns.
    has_ended: bool,
}

impl SharedSeries {
    pub(super) fn new(horizon: Timestamp) -> Self {
        Self {
            horizon,
            ..Self::default()
        }
    }

    pub(super) fn knows(&self, group: GroupKey) -> bool {
        self.known.get(&group).is_some_and(|known| !known.has_ended)
    }

    /// Returns the size of a recent row of `group`, in floats.
    pub(super) fn row_size(&self, group: GroupKey) -> usize {
        self.known.get(&group).map_or(0, |known| known.row_size)
    }

    /// Returns true if the pushed `group` had samples so recently that its next push may not be announced.
    pub(super) fn is_running(&self, group: GroupKey, now: Timestamp) -> bool {
        (self.known.get(&group)).is_some_and(|known| now - known.at < RUNNING_TIME)
    }

    /// Returns true if series that arrive `now` are to be learned at once. Otherwise, a later round reads them from the storage.
    pub(super) fn admit(&mut self, now: Timestamp) -> bool {
        if now >= self.horizon {
            self.unlearned_since.get_or_insert(now);
        }
        now < self.horizon
    }

    /// Adds the series of `slice`, which has rows of a target.
    pub(super) fn learn_target(&mut self, slice: &GroupSlice) {
        let (group, Some(last)) = (slice.group, slice.rows.last()) else {
            return;
        };
        let known = self.known.get(&group).filter(|known| !known.has_ended);
        let known = known.map(|known| known.at);
        // Set if the series of the first row have been seen.
        let recent = known.filter(|seen| {
            slice.rows.len() > 1 && *seen <= slice.rows[0].slot && last.slot < *seen + REFRESH
        });
        let series = (slice.series.iter())
            .filter(|one| recent.is_none() || one.rows.get(0) != Some(0))
            .map(|one| series_hash(&one.labels));
        self.add(group, series, last.slot, known.is_none());
        let known = Known {
            at: recent.unwrap_or(last.slot),
            row_size: slice.series.iter().map(sample_size).sum(),
            has_ended: is_end(last),
        };
        self.known.insert(group, known);
    }

    /// Adds the series of `slice`, which a round has read `now` from a pushed group.
    pub(super) fn learn_pushed(&mut self, slice: &GroupSlice, now: Timestamp) {
        if self.learn_stored(slice) {
            // A survey may have found the group finished.
            if !self.is_running(slice.group, now) && self.families.has(slice.group) {
                self.families.join(&[slice.group]);
            }
            let size = |one: &SeriesSlice| one.rows.len() * sample_size(one);
            let size: usize = slice.series.iter().map(size).sum();
            let known = Known {
                at: now,
                row_size: size.div_ceil(slice.rows.len()),
                has_ended: false,
            };
            self.known.insert(slice.group, known);
        }
    }

    /// Adds the series of `slice`. Returns false if it has none, or is the overflow of a target, whose rows have the same series.
    pub(super) fn learn_stored(&mut self, slice: &GroupSlice) -> bool {
        let (group, Some((first, last))) =
            (slice.group, slice.series.first().zip(slice.rows.last()))
        else {
            return false;
        };
        if group.is_pushed() && GroupKey::for_pushed(&first.labels) != group {
            return false;
        }
        let series = slice.series.iter().map(|one| series_hash(&one.labels));
        self.add(group, series, last.slot, false);
        true
    }

    /// Adds `series`, which `group` has brought just `now`.
    pub(super) fn learn_arrived(&mut self, group: GroupKey, series: &[u64], now: Timestamp) {
        if self.admit(now) {
            self.add(group, series.iter().copied(), now, false);
        }
    }

    /// Records that `group` had `series` at the time `at`. All of them are news if the group `is_new`.
    fn add(
        &mut self,
        group: GroupKey,
        series: impl Iterator<Item = u64>,
        at: Timestamp,
        is_new: bool,
    ) {
        let (mut news, mut shared) = (Vec::new(), BTreeMap::<GroupKey, Vec<u64>>::new());
        for hash in series {
            let seen = match self.index.entry(hash) {
                Entry::Occupied(entry) if entry.get().at > at => Some(*entry.get()),
                Entry::Occupied(mut entry) => Some(entry.insert(Seen { group, at })),
                Entry::Vacant(entry) => {
                    entry.insert(Seen { group, at });
                    None
                }
            };
            let is_announced = |seen: Seen| match group.is_pushed() {
                true => seen.group == group && at - seen.at < PAUSE,
                false => seen.group == group || self.families.share(group, seen.group, hash),
            };
            if is_new || !seen.is_some_and(is_announced) {
                news.push(hash);
                if let Some(other) = seen.filter(|seen| seen.group != group) {
                    shared.entry(other.group).or_default().push(hash);
                }
            }
        }
        for (other, series) in shared {
            self.families.relate(group, other, &series);
        }
        if (is_new || !news.is_empty()) && self.families.has(group) {
            self.families.join(&[group]);
        }
        self.news.add(group, &news);
    }

    /// Announces the pushed series of `shards` again, so that their new holder learns their relatives.
    pub(super) fn repeat_pushed(&mut self, shards: &ShardSet) {
        for (hash, Seen { group, .. }) in &self.index {
            if group.is_pushed() && shards.contains(group.shard()) {
                self.news.add(*group, &[*hash]);
            }
        }
    }

    /// Relates the groups of another ingester to the own ones, and returns what they share.
    ///
    /// Each series is named once, however many groups have it. A survey finds the others.
    pub(super) fn compare(&mut self, news: &[v1::TargetSeries]) -> Vec<v1::TargetSeries> {
        let mut shared: BTreeMap<(GroupKey, GroupKey), Vec<u64>> = BTreeMap::new();
        for theirs in news {
            let relative = GroupKey(theirs.group);
            for hash in &theirs.series {
                // The index may have the same group, from its rows on this replica.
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

    /// Adds what another ingester has answered to an announcement.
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
        self.index.retain(|_, seen| seen.at >= oldest);
        self.known.retain(|_, known| known.at >= oldest);
    }
}

fn sample_size(series: &SeriesSlice) -> usize {
    match series.histograms.is_empty() {
        true => 1,
        false => HISTOGRAM_SIZE,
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

    /// Announces the news of `caller` to `other`. Returns the number of pairs of relatives in the answer.
    fn announce(caller: &mut SharedSeries, other: &mut SharedSeries) -> usize {
        let shared = other.compare(&caller.news.begin(usize::MAX).concat());
        caller.add_shared(&shared);
        caller.news.end(false);
        shared.len()
    }

    #[test]
    fn all_targets_with_a_series_are_relatives_wherever_they_are_sent() {
        let (mut here, mut there) = (SharedSeries::default(), SharedSeries::default());
        for (group, names) in [(1, &["a", "b"][..]), (2, &["b", "c"]), (3, &["d"])] {
            here.learn_target(&page(group, names));
        }
        announce(&mut here, &mut there);
        here.learn_target(&page(1, &["a", "b"]));
        assert!(!here.news.has(GroupKey(1)));
        there.learn_target(&page(4, &["a", "b", "e"]));
        announce(&mut there, &mut here);
        assert_eq!(family(&here, 1), [(1, 2), (2, 1), (4, 2)]);
        assert_eq!(family(&here, 3), []);
        assert_eq!(family(&there, 4), [(1, 1), (2, 1), (4, 2)]);
    }

    #[test]
    fn a_replica_tells_a_new_holder_that_its_target_has_relatives() {
        let (mut replica, mut holder) = (SharedSeries::default(), SharedSeries::default());
        for group in 1..=1000 {
            replica.learn_target(&page(group, &["a", "b"]));
        }
        holder.learn_target(&page(1000, &["a", "c"]));
        let n_pairs = announce(&mut holder, &mut replica);
        assert_eq!((n_pairs, family(&replica, 1).len()), (1, 1000));
        assert!(holder.families.is_active(GroupKey(1000)));
    }

    #[test]
    fn a_pushed_series_is_news_after_each_pause_and_up_to_the_horizon() {
        let at = |minutes: i64| Timestamp::from_millis(minutes * 60_000);
        let (mut shared, group) = (SharedSeries::new(at(60)), GroupKey(1).overflow());
        let is_news = [1, 5, 9, 14, 15, 61, 70].map(|minutes| {
            shared.learn_arrived(group, &[7], at(minutes));
            let is_news = !shared.news.begin(1).is_empty();
            shared.news.end(false);
            is_news
        });
        assert_eq!(is_news, [true, false, false, true, false, false, false]);
        assert_eq!(shared.unlearned_since, Some(at(61)));
    }
}
