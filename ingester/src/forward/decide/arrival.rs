//! Divides the samples of a push into those that marks will find and those that need the journal: rule 7.
use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};

use coverage::{Coverage, ShardSet};
use model::{Exemplar, GroupKey, GroupSlice, Labels, Millis, TimeRange, Timestamp};
use proto::WriteKind;
use tsdb::{MAX_AHEAD, PushOutcome, PushedSamples, SampleIndex};

use super::{Record, series_hash};

/// Samples that are older when they arrive go into the journal, since the marks of their series may have expired.
const MAX_MARKED_AGE: Millis = Millis::from_seconds(50 * 60);

/// Who tells which samples of a push go into the journal. All replicas must write the same records, or a new holder repeats or skips samples.
pub(crate) enum Order {
    /// This replica does. It journals the whole of a group that has a sample out of order, or whose shard is `unknown` since pushes are missing.
    Judged { unknown: ShardSet },
    /// Another replica has found all samples in order. Concurrent pushes can still make some late here.
    Kept,
    /// The other replicas journal all samples.
    Broken,
}

impl Order {
    /// `has_window` tells whether the storage accepts samples out of order. An ingester without queues passes no coverage.
    pub(crate) fn of(
        kind: WriteKind,
        has_window: bool,
        own: Option<&Coverage>,
        now: Timestamp,
    ) -> Self {
        let may_be_late = match kind {
            WriteKind::Accepted | WriteKind::AnyOrder => return Self::Kept,
            WriteKind::AcceptedJournaled | WriteKind::AnyOrderJournaled => return Self::Broken,
            WriteKind::AnyOrderDeclinable => true,
            WriteKind::Checked => has_window,
            // The replica declines a group if it lacks pushes that are newer than the samples.
            WriteKind::Declinable | WriteKind::History => false,
        };
        let lacking = |own: &Coverage| own.lacking_pushes(now - MAX_MARKED_AGE..now);
        let unknown = own.filter(|_| may_be_late).map_or(ShardSet::EMPTY, lacking);
        Self::Judged { unknown }
    }
}

/// A push that was stored.
pub(crate) struct Arrival<'a> {
    pub(crate) series: &'a [PushedSamples<'a>],
    /// The group and the hash of each of `series`.
    pub(crate) ids: &'a [(GroupKey, u64)],
    pub(crate) order: &'a Order,
    pub(crate) outcome: &'a PushOutcome,
    pub(crate) now: Timestamp,
}

/// What each queue must add for a push.
#[derive(Default)]
pub(crate) struct Additions {
    /// The times of the samples that marks can tell from those that were sent.
    pub(crate) times: BTreeMap<GroupKey, TimeRange>,
    /// The other samples.
    pub(crate) records: Vec<Record>,
    /// The groups of which every replica journals all samples.
    pub(crate) journaled: BTreeSet<GroupKey>,
}

impl Arrival<'_> {
    fn group(&self, sample: &SampleIndex) -> GroupKey {
        self.ids[sample.series].0
    }

    fn has_mark(&self, sample: &SampleIndex) -> bool {
        sample.at >= self.now - MAX_MARKED_AGE
    }

    /// Returns the samples whose order only the disk can tell, with the time to read of their group.
    pub(crate) fn doubts(&self) -> BTreeMap<GroupKey, (TimeRange, Vec<SampleIndex>)> {
        let mut groups = BTreeMap::new();
        for one in (self.outcome.maybe_out_of_order.iter()).filter(|one| self.has_mark(one)) {
            let new = (TimeRange::at(self.now + MAX_AHEAD), Vec::new());
            let (time, samples) = groups.entry(self.group(one)).or_insert(new);
            *time = time.union(TimeRange::at(one.at));
            samples.push(*one);
        }
        groups
    }

    /// Returns those of `doubted` whose series had a newer sample before this push, or all if the read has failed: a repeat is better than a loss.
    pub(crate) fn late(
        &self,
        doubted: Vec<SampleIndex>,
        read: Option<GroupSlice>,
    ) -> Vec<SampleIndex> {
        let Some(slice) = read else { return doubted };
        let stored = (slice.series.iter()).map(|one| (series_hash(&one.labels), &one.rows));
        let stored: HashMap<_, _> = stored.collect();
        let mut late = Vec::new();
        for own in doubted.chunk_by(|a, b| a.series == b.series) {
            let pushed = &self.series[own[0].series];
            let new: HashSet<_> = pushed.values().map(|sample| sample.at).collect();
            let rows = stored.get(&self.ids[own[0].series].1).copied();
            let times = (rows.into_iter().flatten()).map(|row| slice.rows[row as usize].at);
            let newest = times.filter(|at| !new.contains(at)).max();
            late.extend(own.iter().filter(|sample| Some(sample.at) < newest));
        }
        late
    }

    /// Returns where to look in the journals. A writer repeats a push that another replica has failed to store, and must get the same verdict.
    pub(crate) fn repeats(&self) -> BTreeSet<(GroupKey, Timestamp)> {
        let is_judged = matches!(self.order, Order::Judged { .. });
        let repeated = self.outcome.identical.iter().filter(|_| is_judged);
        repeated.map(|one| (self.group(one), one.at)).collect()
    }

    /// Takes what [`Self::late`] has returned, and the records that were `found` for the [`Self::repeats`].
    pub(crate) fn judge(&self, mut late: HashSet<SampleIndex>, found: &[Record]) -> Additions {
        late.extend(&self.outcome.out_of_order);
        let mut new = Additions::default();
        let groups = self.ids.iter().map(|(group, _)| *group);
        let found = found.iter().filter(|one| !one.content.series.is_empty());
        new.journaled = match self.order {
            Order::Kept => BTreeSet::new(),
            Order::Broken => groups.collect(),
            Order::Judged { unknown } => (groups.filter(|group| unknown.contains(group.shard())))
                .chain(late.iter().map(|sample| self.group(sample)))
                .chain(found.map(|record| record.key.group))
                .collect(),
        };
        // A request may have the same sample twice.
        let mut unstored = BTreeMap::<_, usize>::new();
        let identical = self.outcome.identical.iter();
        for sample in (identical.clone().map(|one| (one.series, one.at))).chain(self.rejected()) {
            *unstored.entry(sample).or_default() += 1;
        }
        let mut add_time = |sample: &SampleIndex| {
            let own = TimeRange::at(sample.at);
            let time = new.times.entry(self.group(sample)).or_insert(own);
            *time = time.union(own);
        };
        let mut hidden = BTreeMap::<_, Vec<u64>>::new();
        for (series, (group, hash)) in self.ids.iter().enumerate() {
            let is_journaled = new.journaled.contains(group);
            for at in self.series[series].values().map(|sample| sample.at) {
                let sample = SampleIndex { series, at };
                if let Some(n_left @ 1..) = unstored.get_mut(&(series, at)) {
                    *n_left -= 1;
                } else if is_journaled || late.contains(&sample) || !self.has_mark(&sample) {
                    hidden.entry((*group, at)).or_default().push(*hash);
                } else {
                    add_time(&sample);
                }
            }
        }
        // The holder may have got a repeated sample only now, when the position has long passed its first arrival here.
        (identical.filter(|one| self.has_mark(one))).for_each(add_time);
        let record = |((group, at), series)| Record::of_samples(group, at, series, self.now);
        new.records.extend(hidden.into_iter().map(record));
        new
    }

    fn rejected(&self) -> impl Iterator<Item = (usize, Timestamp)> {
        (self.outcome.rejected.iter()).map(|one| (one.series, one.sample.at))
    }

    /// Dates `exemplars` by the newest sample of their series in this push, so that they leave with it. Version 2 allows no exemplar without a sample.
    pub(crate) fn exemplar_records(&self, exemplars: Vec<(Labels, Exemplar)>) -> Vec<Record> {
        let rejected: HashSet<_> = self.rejected().collect();
        let undated = exemplars.iter().map(|one| (series_hash(&one.0), None));
        let mut newest: HashMap<u64, Option<Timestamp>> = undated.collect();
        for (index, (_, hash)) in self.ids.iter().enumerate() {
            if let Some(newest) = newest.get_mut(hash) {
                let times = self.series[index].values().map(|sample| sample.at);
                let accepted = times.filter(|at| !rejected.contains(&(index, *at)));
                *newest = accepted.chain(*newest).max();
            }
        }
        let mut dated = BTreeMap::<_, Vec<_>>::new();
        for one in exemplars {
            let group = GroupKey::for_pushed(&one.0);
            let at = newest[&series_hash(&one.0)].unwrap_or(self.now);
            dated.entry((group, at)).or_default().push(one);
        }
        let record =
            |((group, at), all): (_, Vec<_>)| Record::of_exemplars(group, at, &all, self.now);
        dated.into_iter().map(record).collect()
    }
}

#[cfg(test)]
mod tests {
    use model::Sample;

    use super::*;
    use crate::forward::decide::at;

    /// Judges a push at the time 4000, whose series has samples at 10, 3980 and 3990.
    /// Returns the times of the records, and whether the other replicas must journal the group.
    fn judged(order: &Order, outcome: &PushOutcome, found: &[Record]) -> (Vec<i64>, bool) {
        let labels = Labels::from_pairs([("__name__", "m")]);
        let samples = [10, 3980, 3990].map(|time| Sample {
            at: at(time),
            value: 1.0,
        });
        let push = Arrival {
            series: &[PushedSamples::floats(&labels, &samples)],
            ids: &[(GroupKey(1), 7)],
            order,
            outcome,
            now: at(4000),
        };
        let doubts = push.doubts().into_values();
        let late = doubts.flat_map(|(_, all)| push.late(all, None));
        let new = push.judge(late.collect(), found);
        let times = new.records.iter().map(|one| one.key.at.as_millis() / 1000);
        (times.collect(), !new.journaled.is_empty())
    }

    #[test]
    fn a_group_is_journaled_as_a_whole_unless_its_order_is_certain() {
        let all = (vec![10, 3980, 3990], true);
        let [certain, doubtful] =
            [ShardSet::EMPTY, ShardSet::ALL].map(|unknown| Order::Judged { unknown });
        let mut outcome = PushOutcome::default();
        assert_eq!(judged(&certain, &outcome, &[]), (vec![10], false));
        assert_eq!(judged(&doubtful, &outcome, &[]), all);
        assert_eq!(judged(&Order::Broken, &outcome, &[]), all);

        outcome.maybe_out_of_order = vec![SampleIndex {
            series: 0,
            at: at(3980),
        }];
        assert_eq!(judged(&certain, &outcome, &[]), all);
        assert_eq!(judged(&Order::Kept, &outcome, &[]), (vec![10, 3980], false));

        outcome.identical = std::mem::take(&mut outcome.maybe_out_of_order);
        let earlier = Record::of_samples(GroupKey(1), at(3980), vec![7], at(3995));
        assert_eq!(judged(&certain, &outcome, &[]), (vec![10], false));
        assert_eq!(
            judged(&certain, &outcome, &[earlier]),
            (vec![10, 3990], true)
        );
    }
}
