//! Tells the queues about pushed samples and exemplars while these are stored.
use std::{
    collections::{BTreeMap, BTreeSet, HashMap, HashSet},
    sync::Arc,
};

use coverage::ShardSet;
use model::{Exemplar, GroupKey, Labels, Millis, TimeRange, Timestamp};
use proto::WriteKind;
use tsdb::{MAX_AHEAD, PushOutcome, PushedSamples, SampleIndex};

use super::{
    decide::{Record, half_open, series_hash},
    queue::{HeldRow, Queue, logged},
    queues::Forwarding,
};

/// Samples that are older when they arrive get a note in the position. The rest of the lookback is for slow replicas.
const MAX_UNNOTED_AGE: Millis = Millis::from_seconds(35);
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

/// Writes those of `records` to the journal that `queue` has to send.
fn record(queue: &Queue, records: &[Record], now: Timestamp) {
    let wanted = Vec::from_iter(records.iter().filter(|one| queue.state().admit(one, now)));
    logged(queue.journal().add(&wanted));
}

impl Forwarding {
    /// Returns how the queues learn the order of a push of this `kind`.
    pub(crate) fn order(&self, kind: WriteKind) -> Order {
        let may_be_late = match kind {
            WriteKind::Accepted | WriteKind::AnyOrder => return Order::Kept,
            WriteKind::AcceptedJournaled | WriteKind::AnyOrderJournaled => return Order::Broken,
            WriteKind::AnyOrderDeclinable => true,
            WriteKind::Checked => self.host.storage.db.has_out_of_order_window(),
            // The replica declines a group if it lacks pushes that are newer than the samples.
            WriteKind::Declinable | WriteKind::History => false,
        };
        let mut unknown = ShardSet::EMPTY;
        if may_be_late && !self.queues().is_empty() {
            let now = self.host.node.now();
            let (_, coverage) = self.host.storage.coverage().current(now);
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
        if self.queues().is_empty() {
            return None;
        }
        let ids = series.iter().map(|one| one.series.id());
        let (groups, hashes): (Vec<_>, _) = ids.map(|id| (id.group, id.fingerprint.0[0])).unzip();
        let mut distinct = groups.clone();
        distinct.sort_unstable();
        distinct.dedup();
        Some(OpenPush {
            forwarding: self,
            series,
            groups,
            hashes,
            order,
            _open: self.host.pushes.begin(distinct),
        })
    }

    /// Holds the row of `target` for `slot` back while its overflow is written.
    pub(crate) fn hold_row(&self, target: GroupKey, slot: Timestamp) -> HeldRow {
        self.host.overflow.begin((target, slot))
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
        let stored = self.host.storage.store_exemplars(new);
        let mut queues = self.queues();
        queues.retain(|queue| queue.state().sends_exemplars);
        if !stored.is_empty() && !queues.is_empty() {
            let now = self.host.node.now();
            let records = [Record::of_exemplars(group, slot, &stored, now)];
            for queue in queues {
                record(&queue, &records, now);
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
        let now = self.forwarding.host.node.now();
        let mut out_of_order: HashSet<_> = outcome.out_of_order.iter().copied().collect();
        out_of_order.extend(self.behind_disk(&outcome.maybe_out_of_order, now));
        let journaled = self.journaled(&out_of_order, &outcome.identical);
        let (times, mut records) = self.stored(outcome, now, |sample| {
            journaled.contains(&self.groups[sample.series]) || out_of_order.contains(&sample)
        });
        records.extend(self.exemplar_records(outcome, exemplars, now));
        for queue in self.forwarding.queues() {
            record(&queue, &records, now);
            let mut is_noted = false;
            for (&group, &time) in &times {
                let mut state = queue.state();
                state.unread.entry(group).or_default().add(half_open(time));
                let is_late =
                    time.start() < now - MAX_UNNOTED_AGE || time.start() < state.position.since;
                is_noted |= is_late && state.position.add_late(group, time, now);
            }
            if is_noted {
                queue.save();
            }
        }
        journaled
    }

    /// Dates `exemplars` by the newest sample of their series in this push, so that they leave with it. Version 2 allows no exemplar without a sample.
    fn exemplar_records(
        &self,
        outcome: &PushOutcome,
        exemplars: Vec<(Labels, Exemplar)>,
        now: Timestamp,
    ) -> Vec<Record> {
        if exemplars.is_empty() {
            return Vec::new();
        }
        let rejected: HashSet<_> = outcome
            .rejected
            .iter()
            .map(|one| (one.series, one.sample.at))
            .collect();
        let mut newest: HashMap<u64, Option<Timestamp>> = exemplars
            .iter()
            .map(|one| (series_hash(&one.0), None))
            .collect();
        for (index, series) in self.series.iter().enumerate() {
            if let Some(newest) = newest.get_mut(&self.hashes[index]) {
                let times = series.values().map(|sample| sample.at);
                *newest = times
                    .filter(|at| !rejected.contains(&(index, *at)))
                    .chain(*newest)
                    .max();
            }
        }
        let mut dated: BTreeMap<(GroupKey, Timestamp), Vec<_>> = BTreeMap::new();
        for one in exemplars {
            let at = newest[&series_hash(&one.0)].unwrap_or(now);
            dated
                .entry((GroupKey::for_pushed(&one.0), at))
                .or_default()
                .push(one);
        }
        dated
            .iter()
            .map(|(&(group, at), all)| Record::of_exemplars(group, at, all, now))
            .collect()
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
        let mut groups = BTreeSet::from_iter(all.filter(|group| unknown.contains(group.shard())));
        groups.extend(out_of_order.iter().map(|sample| self.groups[sample.series]));
        // A writer repeats a push that another replica has failed to store.
        let repeated = identical
            .iter()
            .map(|one| (self.groups[one.series], one.at));
        for (group, at) in BTreeSet::from_iter(repeated) {
            for queue in self.forwarding.queues() {
                let records = logged(queue.journal().read(group, TimeRange::at(at)));
                if (records.iter().flatten()).any(|one| !one.content.series.is_empty()) {
                    groups.insert(group);
                }
            }
        }
        groups
    }

    /// Returns those of `samples` whose series had a newer one before this push.
    fn behind_disk(&self, samples: &[SampleIndex], now: Timestamp) -> Vec<SampleIndex> {
        let mut by_group: BTreeMap<GroupKey, Vec<SampleIndex>> = BTreeMap::new();
        for sample in samples.iter().filter(|one| one.at >= now - MAX_MARKED_AGE) {
            let group = self.groups[sample.series];
            by_group.entry(group).or_default().push(*sample);
        }
        let mut behind = Vec::new();
        for (group, samples) in by_group {
            let time = TimeRange::at(now + MAX_AHEAD);
            let time = (samples.iter()).fold(time, |time, one| time.union(TimeRange::at(one.at)));
            let Ok(Some(slice)) = self.forwarding.host.storage.db.tail(group, time) else {
                // A repeat is better than a loss.
                behind.extend(samples);
                continue;
            };
            let stored = (slice.series.iter()).map(|one| (series_hash(&one.labels), &one.rows));
            let stored: HashMap<_, _> = stored.collect();
            for own in samples.chunk_by(|a, b| a.series == b.series) {
                let pushed = &self.series[own[0].series];
                let new: HashSet<_> = pushed.values().map(|sample| sample.at).collect();
                let rows = stored.get(&self.hashes[own[0].series]).copied();
                let times = (rows.into_iter().flatten()).map(|row| slice.rows[row as usize].at);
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
        let mut add_time = |group, at| {
            let time = times.entry(group).or_insert(TimeRange::at(at));
            *time = time.union(TimeRange::at(at));
        };
        let mut hidden: BTreeMap<(GroupKey, Timestamp), Vec<u64>> = BTreeMap::new();
        for (series, (one, group)) in self.series.iter().zip(&self.groups).enumerate() {
            for at in one.values().map(|sample| sample.at) {
                if let Some(n_left @ 1..) = unstored.get_mut(&(series, at)) {
                    *n_left -= 1;
                } else if at < now - MAX_MARKED_AGE || is_hidden(SampleIndex { series, at }) {
                    (hidden.entry((*group, at)).or_default()).push(self.hashes[series]);
                } else {
                    add_time(*group, at);
                }
            }
        }
        // The holder may have got a repeated sample only now, when the position has long passed its first arrival here.
        for one in (outcome.identical.iter()).filter(|one| one.at >= now - MAX_MARKED_AGE) {
            add_time(self.groups[one.series], one.at);
        }
        let record = |((group, at), series)| Record::of_samples(group, at, series, now);
        (times, hidden.into_iter().map(record).collect())
    }
}
