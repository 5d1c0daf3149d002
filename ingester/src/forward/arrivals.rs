//! Tells the queues about pushed samples and exemplars while these are stored.
use std::{
    collections::{BTreeMap, HashSet},
    sync::{Arc, Weak},
    time::Duration,
};

use coverage::{ShardSet, ShardTimes};
use model::{Exemplar, GroupKey, Labels, Millis, SeriesId, TimeRange, Timestamp};
use parking_lot::Mutex;
use tsdb::{PushOutcome, PushedSamples, SampleIndex};

use super::{
    Forwarding,
    journal::{Record, half_open},
    marks::Mark,
    queue::Queue,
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
    /// Announces that `series` are about to be stored. Returns `None` if no queue has to know.
    pub(crate) fn begin_push<'a>(
        &'a self,
        series: &'a [PushedSamples<'a>],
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
        let queues = self.forwarding.all_queues();
        let (times, mut records) = self.stored(outcome, &queues, now);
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
        for queue in queues {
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

    /// Returns the times of the accepted samples that marks can tell from those that were sent, and the records of the others.
    fn stored(
        &self,
        outcome: &PushOutcome,
        queues: &[Arc<Queue>],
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
        let out_of_order: HashSet<&SampleIndex> = outcome.out_of_order.iter().collect();
        // The storage takes a sample to be in order if it has missed the newer ones, which another ingester may have sent.
        let (_, coverage) = self.forwarding.storage.coverage().current(now);
        let recent = ShardTimes::of(ShardSet::ALL, now - MAX_MARKED_AGE..now);
        let with_holes = recent.difference(&coverage.rows).shards();
        let is_marked = |id: SeriesId, at| {
            let has = |mark: &Mark| {
                mark.series
                    .get(&id.fingerprint.0[0])
                    .is_some_and(|sent| at <= *sent)
            };
            queues
                .iter()
                .any(|queue| queue.marks.lock().get(id.group).is_some_and(has))
        };
        let mut times: BTreeMap<GroupKey, TimeRange> = BTreeMap::new();
        let mut hidden: BTreeMap<(GroupKey, Timestamp), Vec<u64>> = BTreeMap::new();
        for (series, (one, group)) in self.series.iter().zip(&self.groups).enumerate() {
            for at in one.values().map(|sample| sample.at) {
                if let Some(n_left @ 1..) = unstored.get_mut(&(series, at)) {
                    *n_left -= 1;
                } else if at < now - MAX_MARKED_AGE
                    || out_of_order.contains(&SampleIndex { series, at })
                    || with_holes.contains(group.shard()) && is_marked(one.series.id(), at)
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
