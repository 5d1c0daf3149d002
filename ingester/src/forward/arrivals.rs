//! Tells the queues about pushed samples and exemplars while these are stored.
use std::{
    collections::{BTreeMap, HashMap, HashSet},
    sync::{Arc, Weak},
    time::Duration,
};

use coverage::ShardSet;
use model::{Exemplar, GroupKey, Labels, Millis, TimeRange, Timestamp};
use parking_lot::Mutex;
use tsdb::{MAX_AHEAD, PushOutcome, PushedSamples, SampleIndex};

use super::{
    Forwarding,
    journal::{Record, half_open},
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

/// A push that is being stored.
pub(crate) struct OpenPush<'a> {
    forwarding: &'a Forwarding,
    series: &'a [PushedSamples<'a>],
    /// The group of each of `series`.
    groups: Vec<GroupKey>,
    /// The shards of which no replica can tell whether the samples are in order.
    unknown_order: &'a ShardSet,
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
    /// Returns the shards whose samples the queues cannot rely on to be in order, since this ingester has missed pushes.
    pub(crate) fn shards_of_unknown_order(&self) -> ShardSet {
        if self.queues.read().is_empty() || !self.storage.db.has_out_of_order_window() {
            return ShardSet::EMPTY;
        }
        let now = self.node.now();
        let (_, coverage) = self.storage.coverage().current(now);
        coverage.lacking_pushes(now - MAX_MARKED_AGE..now)
    }

    /// Announces that `series` are about to be stored. Returns `None` if no queue has to know.
    pub(crate) fn begin_push<'a>(
        &'a self,
        series: &'a [PushedSamples<'a>],
        unknown_order: &'a ShardSet,
    ) -> Option<OpenPush<'a>> {
        if self.queues.read().is_empty() {
            return None;
        }
        let groups: Vec<_> = series.iter().map(|one| one.series.id().group).collect();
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
            unknown_order,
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
    /// Tells the queues what was stored. The caller syncs the store afterwards.
    pub(crate) fn finish(self, outcome: &PushOutcome, exemplars: Vec<(Labels, Exemplar)>) {
        let now = self.forwarding.node.now();
        let (times, mut records) = self.stored(outcome, now);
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
        for queue in self.forwarding.all_queues() {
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
        let mut out_of_order: HashSet<_> = outcome.out_of_order.iter().copied().collect();
        out_of_order.extend(self.behind_disk(&outcome.maybe_out_of_order, now));
        let mut times: BTreeMap<GroupKey, TimeRange> = BTreeMap::new();
        let mut hidden: BTreeMap<(GroupKey, Timestamp), Vec<u64>> = BTreeMap::new();
        for (series, (one, group)) in self.series.iter().zip(&self.groups).enumerate() {
            for at in one.values().map(|sample| sample.at) {
                if let Some(n_left @ 1..) = unstored.get_mut(&(series, at)) {
                    *n_left -= 1;
                } else if at < now - MAX_MARKED_AGE
                    || out_of_order.contains(&SampleIndex { series, at })
                    || self.unknown_order.contains(group.shard())
                {
                    let hash = one.series.id().fingerprint.0[0];
                    hidden.entry((*group, at)).or_default().push(hash);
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
