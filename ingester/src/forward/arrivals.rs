//! Tells the queues about pushed samples and exemplars while these are stored.
use std::{
    collections::{BTreeMap, BTreeSet, HashMap, HashSet},
    sync::{Arc, Weak},
    time::Duration,
};

use coverage::ShardSet;
use model::{Exemplar, GroupKey, Labels, Millis, TimeRange, Timestamp};
use parking_lot::Mutex;
use proto::WriteKind;
use tsdb::{MAX_AHEAD, PushOutcome, PushedSamples, SampleIndex, SeriesName};

use super::{
    Forwarding,
    journal::{Record, half_open},
    queue::logged,
};

/// A sender that takes over reads pushed groups from this long before its position.
pub(super) const LOOKBACK: Millis = Millis::from_seconds(45);
/// Samples that are older when they arrive get a record in the position. The rest of the lookback is for slow replicas.
const MAX_UNRECORDED_AGE: Millis = Millis::from_seconds(35);
/// Samples that are older when they arrive go into the journal, since the marks of their series may have expired.
const MAX_MARKED_AGE: Millis = Millis::from_seconds(50 * 60);

/// The groups of the pushes that are being stored, sorted.
#[derive(Default)]
pub(super) struct OpenPushes(Mutex<Vec<Weak<Vec<GroupKey>>>>);

/// Who tells which samples of a push go into the journal. All replicas must write the same records, or a new holder repeats or skips samples.
pub(crate) enum Order {
    /// This replica does. It journals the whole of a group that has a sample out of order, or whose shard is `unknown` since pushes are missing.
    Judged { unknown: ShardSet },
    /// Another replica has found all samples in order. Concurrent pushes can still make some late here.
    Kept,
    /// The other replicas journal all samples.
    Broken,
}

/// A push that is being stored.
pub(crate) struct OpenPush<'a> {
    forwarding: &'a Forwarding,
    series: &'a [PushedSamples<'a>],
    /// The group of each of `series`.
    groups: Vec<GroupKey>,
    /// The hash of each of `series`.
    hashes: Vec<u64>,
    order: &'a Order,
    _open: Arc<Vec<GroupKey>>,
}

impl OpenPushes {
    /// Blocks until the queues know of all samples of `group` that are stored now.
    pub(super) fn wait_for(&self, group: GroupKey) {
        let has_group = |push: &Weak<Vec<GroupKey>>| {
            push.upgrade()
                .is_some_and(|groups| groups.binary_search(&group).is_ok())
        };
        let open: Vec<_> = self
            .0
            .lock()
            .iter()
            .filter(|push| has_group(push))
            .cloned()
            .collect();
        while open.iter().any(|push| push.strong_count() > 0) {
            std::thread::sleep(Duration::from_micros(200));
        }
    }
}

impl Forwarding {
    /// Returns how the queues learn the order of a push of this `kind`.
    pub(crate) fn order(&self, kind: WriteKind) -> Order {
        let may_be_late = match kind {
            WriteKind::Accepted | WriteKind::AnyOrder => return Order::Kept,
            WriteKind::AcceptedJournaled | WriteKind::AnyOrderJournaled => return Order::Broken,
            WriteKind::AnyOrderDeclinable => true,
            WriteKind::Checked => self.storage.db.has_out_of_order_window(),
            // The replica declines a group if it lacks pushes that are newer than the samples.
            WriteKind::Declinable | WriteKind::History => false,
        };
        let mut unknown = ShardSet::EMPTY;
        if may_be_late && !self.queues.read().is_empty() {
            let now = self.node.now();
            let (_, coverage) = self.storage.coverage().current(now);
            unknown = coverage.lacking_pushes(now - MAX_MARKED_AGE..now);
        }
        Order::Judged { unknown }
    }

    /// Announces that `series` are about to be stored. Returns `None` if no queue has to know.
    pub(crate) fn begin_push<'a>(
        &'a self,
        series: &'a [PushedSamples<'a>],
        order: &'a Order,
    ) -> Option<OpenPush<'a>> {
        if self.queues.read().is_empty() {
            return None;
        }
        let ids = series.iter().map(|one| one.series.id());
        let (groups, hashes): (Vec<_>, _) = ids.map(|id| (id.group, id.fingerprint.0[0])).unzip();
        let mut distinct = groups.clone();
        distinct.sort_unstable();
        distinct.dedup();
        let distinct = Arc::new(distinct);
        let mut open = self.open_pushes.0.lock();
        open.retain(|push| push.strong_count() > 0);
        open.push(Arc::downgrade(&distinct));
        Some(OpenPush {
            forwarding: self,
            series,
            groups,
            hashes,
            order,
            _open: distinct,
        })
    }

    /// Stores the exemplars of the row of `group` for `slot`. They must come before the row, with which they are sent.
    pub(crate) fn store_scraped_exemplars(
        &self,
        group: GroupKey,
        slot: Timestamp,
        new: Vec<(Labels, Exemplar)>,
    ) {
        if new.is_empty() {
            return;
        }
        let stored = self.storage.store_exemplars(new);
        let mut queues = self.all_queues();
        queues.retain(|queue| queue.sends_exemplars());
        if !stored.is_empty() && !queues.is_empty() {
            let now = self.node.now();
            let records = [Record::of_exemplars(group, slot, &stored, now)];
            for queue in queues {
                queue.record(&records, now);
            }
        }
    }
}

impl OpenPush<'_> {
    /// Tells the queues what was stored, and returns the groups that the other replicas must journal. The caller syncs the store afterwards.
    pub(crate) fn finish(
        self,
        outcome: &PushOutcome,
        exemplars: Vec<(Labels, Exemplar)>,
    ) -> BTreeSet<GroupKey> {
        let now = self.forwarding.node.now();
        let mut out_of_order: HashSet<_> = outcome.out_of_order.iter().copied().collect();
        out_of_order.extend(self.behind_disk(&outcome.maybe_out_of_order, now));
        let journaled = self.journaled(&out_of_order, &outcome.identical);
        let (times, mut records) = self.stored(outcome, now, |sample| {
            journaled.contains(&self.groups[sample.series]) || out_of_order.contains(&sample)
        });
        let mut by_group: BTreeMap<GroupKey, Vec<_>> = BTreeMap::new();
        for one in exemplars {
            by_group
                .entry(GroupKey::for_pushed(&one.0))
                .or_default()
                .push(one);
        }
        records.extend(
            by_group
                .iter()
                .map(|(group, all)| Record::of_exemplars(*group, now, all, now)),
        );
        let accepted = self.accepted_series(outcome);
        for queue in self.forwarding.all_queues() {
            for (group, series) in &accepted {
                queue.shared.lock().learn_arrived(*group, series, now);
            }
            let records = queue.record(&records, now).into_iter();
            let recorded = records.map(|record| (record.key.group, TimeRange::at(record.key.at)));
            let mut unread = queue.unread.lock();
            for (group, time) in recorded.chain(times.iter().map(|(group, time)| (*group, *time))) {
                unread.add(group, half_open(time));
            }
            drop(unread);
            let mut is_changed = false;
            for (group, time) in times
                .iter()
                .filter(|(_, time)| time.start() < now - MAX_UNRECORDED_AGE)
            {
                is_changed |= queue.position.lock().add_late(*group, *time, now);
            }
            if is_changed {
                queue.save();
            }
        }
        journaled
    }

    /// Returns the hashes of the series without a rejected sample, by group. Overflow is left out, since the rows of its target have its series.
    fn accepted_series(&self, outcome: &PushOutcome) -> BTreeMap<GroupKey, Vec<u64>> {
        let rejected: HashSet<_> = outcome.rejected.iter().map(|one| one.series).collect();
        let mut all: BTreeMap<GroupKey, Vec<u64>> = BTreeMap::new();
        for (index, one) in self.series.iter().enumerate() {
            if !matches!(one.series, SeriesName::InGroup(..)) && !rejected.contains(&index) {
                (all.entry(self.groups[index]).or_default()).push(self.hashes[index]);
            }
        }
        all
    }

    /// Returns the groups of which all samples go into the journal.
    fn journaled(
        &self,
        out_of_order: &HashSet<SampleIndex>,
        identical: &[SampleIndex],
    ) -> BTreeSet<GroupKey> {
        let all = self.groups.iter().copied();
        let unknown = match self.order {
            Order::Judged { unknown } => unknown,
            Order::Kept => return BTreeSet::new(),
            Order::Broken => return all.collect(),
        };
        let mut groups: BTreeSet<_> = all
            .filter(|group| unknown.contains(group.shard()))
            .collect();
        groups.extend(out_of_order.iter().map(|sample| self.groups[sample.series]));
        // A writer repeats a push that another replica has failed to store.
        let repeated: BTreeSet<_> = identical
            .iter()
            .map(|one| (self.groups[one.series], one.at))
            .collect();
        for queue in self.forwarding.all_queues() {
            let has_record = |(group, at): &&(GroupKey, Timestamp)| {
                let records = logged(queue.journal.read(*group, &half_open(TimeRange::at(*at))));
                records
                    .iter()
                    .flatten()
                    .any(|one| !one.content.series.is_empty())
            };
            groups.extend(repeated.iter().filter(has_record).map(|(group, _)| *group));
        }
        groups
    }

    /// Returns those of `samples` whose series had a newer one before this push.
    fn behind_disk(&self, samples: &[SampleIndex], now: Timestamp) -> Vec<SampleIndex> {
        let mut by_group: BTreeMap<GroupKey, Vec<SampleIndex>> = BTreeMap::new();
        for sample in samples
            .iter()
            .filter(|sample| sample.at >= now - MAX_MARKED_AGE)
        {
            by_group
                .entry(self.groups[sample.series])
                .or_default()
                .push(*sample);
        }
        let mut behind = Vec::new();
        for (group, samples) in by_group {
            let time = TimeRange::at(now + MAX_AHEAD);
            let time = (samples.iter()).fold(time, |time, one| time.union(TimeRange::at(one.at)));
            let Ok(Some(slice)) = self.forwarding.storage.db.tail(group, time) else {
                // A repeat is better than a loss.
                behind.extend(samples);
                continue;
            };
            let stored: HashMap<_, _> = (slice.series.iter())
                .map(|one| (one.labels.fingerprint(), one))
                .collect();
            for own in samples.chunk_by(|a, b| a.series == b.series) {
                let pushed = &self.series[own[0].series];
                let new: HashSet<_> = pushed.values().map(|sample| sample.at).collect();
                let times = stored
                    .get(&pushed.series.id().fingerprint)
                    .into_iter()
                    .flat_map(|series| {
                        let at = |(index, row): (usize, u32)| {
                            series
                                .times
                                .get(index)
                                .copied()
                                .unwrap_or(slice.rows[row as usize].at)
                        };
                        series.rows.iter().enumerate().map(at)
                    });
                let newest = times.filter(|at| !new.contains(at)).max();
                behind.extend(own.iter().filter(|sample| Some(sample.at) < newest));
            }
        }
        behind
    }

    /// Returns the times of the accepted samples that marks can tell from those that were sent, and the records of the others.
    fn stored(
        &self,
        outcome: &PushOutcome,
        now: Timestamp,
        is_hidden: impl Fn(SampleIndex) -> bool,
    ) -> (BTreeMap<GroupKey, TimeRange>, Vec<Record>) {
        let rejected = outcome.rejected.iter().map(|one| SampleIndex {
            series: one.series,
            at: one.sample.at,
        });
        // A request may have the same sample twice.
        let mut unstored: BTreeMap<(usize, Timestamp), usize> = BTreeMap::new();
        for sample in rejected.chain(outcome.identical.iter().copied()) {
            *unstored.entry((sample.series, sample.at)).or_default() += 1;
        }
        let mut times: BTreeMap<GroupKey, TimeRange> = BTreeMap::new();
        let mut hidden: BTreeMap<(GroupKey, Timestamp), Vec<u64>> = BTreeMap::new();
        for (series, (one, group)) in self.series.iter().zip(&self.groups).enumerate() {
            for at in one.values().map(|sample| sample.at) {
                if let Some(n_left @ 1..) = unstored.get_mut(&(series, at)) {
                    *n_left -= 1;
                } else if at < now - MAX_MARKED_AGE || is_hidden(SampleIndex { series, at }) {
                    (hidden.entry((*group, at)).or_default()).push(self.hashes[series]);
                } else {
                    let time = times.entry(*group).or_insert(TimeRange::at(at));
                    *time = time.union(TimeRange::at(at));
                }
            }
        }
        let record = |((group, at), series)| Record::of_samples(group, at, series, now);
        (times, hidden.into_iter().map(record).collect())
    }
}
