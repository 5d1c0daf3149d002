//! Finds pushed samples whose time a queue has already passed. The storage orders them by timestamp, not by arrival.
use std::{
    collections::HashSet,
    sync::{Arc, Weak},
    time::Duration,
};

use model::{GroupKey, GroupSlice, Millis, TimeRange, Timestamp};
use parking_lot::Mutex;
use tsdb::{PushedSamples, RejectedSample, TsdbError};

use super::{
    Forwarding,
    queue::{GroupTimes, Queue, extend},
};

/// A sender that takes over reads pushed groups from this long before its position.
pub(super) const LOOKBACK: Millis = Millis::from_seconds(45);
/// Samples that are older when they arrive get a record in the position. The rest of the lookback is for slow replicas.
const MAX_UNRECORDED_AGE: Millis = Millis::from_seconds(35);
/// The time range of late samples that is read at once.
const STEP: Millis = Millis::from_seconds(600);
/// How often a group is read again because a push has reached further back meanwhile.
const MAX_READS: usize = 50;

/// The samples of the pushes that are being stored.
#[derive(Default)]
pub(super) struct OpenPushes(Mutex<Vec<Weak<GroupTimes>>>);

/// A push that is being stored.
pub(crate) struct OpenPush<'a> {
    forwarding: &'a Forwarding,
    series: &'a [PushedSamples<'a>],
    times: Arc<GroupTimes>,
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
        let times = Arc::new(times_of(series, &[]));
        let mut open = self.open_pushes.0.lock();
        open.retain(|push| push.strong_count() > 0);
        open.push(Arc::downgrade(&times));
        Some(OpenPush {
            forwarding: self,
            series,
            times,
        })
    }

    /// Reads the next part of a pushed group: its late samples, oldest first, and then `range`. Also returns whether that was the last part.
    pub(super) fn read_pushed(
        &self,
        queue: &Queue,
        group: GroupKey,
        range: TimeRange,
    ) -> Result<(Option<GroupSlice>, bool), TsdbError> {
        let put_back = |late| extend(&mut queue.pushed.lock(), group, late);
        let mut n_reads = 0;
        loop {
            let late = queue.pushed.lock().remove(&group).unwrap_or(range);
            let is_last = late.start() + STEP >= range.start();
            let part =
                TimeRange::at(late.start().min(range.start())).union(TimeRange::at(if is_last {
                    range.end()
                } else {
                    late.start() + STEP
                }));
            let slice = self
                .storage
                .db
                .tail(group, part)
                .inspect_err(|_| put_back(late))?;
            // The slice may have the later samples of a push without its earlier ones, which could then no longer be sent.
            let is_earlier = |times: &GroupTimes| {
                times
                    .get(&group)
                    .is_some_and(|new| new.start() < part.start())
            };
            let is_open = self
                .open_pushes
                .0
                .lock()
                .iter()
                .filter_map(Weak::upgrade)
                .any(|push| is_earlier(&push));
            n_reads += 1;
            if (is_open || is_earlier(&queue.pushed.lock())) && n_reads < MAX_READS {
                put_back(late);
                std::thread::sleep(Duration::from_millis(2));
                continue;
            }
            if let (false, Ok(rest)) = (
                is_last,
                TimeRange::new(part.end() + Millis::new(1), late.end()),
            ) {
                put_back(rest);
            }
            return Ok((slice, is_last));
        }
    }
}

impl OpenPush<'_> {
    /// Tells the queues what was stored. The caller syncs the store afterwards.
    pub(crate) fn finish(self, rejected: &[RejectedSample]) {
        let accepted = (!rejected.is_empty()).then(|| times_of(self.series, rejected));
        let now = self.forwarding.node.now();
        let queues = Vec::from_iter(self.forwarding.queues.read().values().cloned());
        for queue in queues {
            let mut is_changed = false;
            for (group, range) in accepted.as_ref().unwrap_or(&self.times) {
                extend(&mut queue.pushed.lock(), *group, *range);
                is_changed |= range.start() < now - MAX_UNRECORDED_AGE
                    && queue.position.lock().add_late(*group, *range, now);
            }
            if is_changed {
                queue.save();
            }
        }
    }
}

fn times_of(series: &[PushedSamples<'_>], rejected: &[RejectedSample]) -> GroupTimes {
    let rejected: HashSet<(usize, Timestamp)> = rejected
        .iter()
        .map(|one| (one.series, one.sample.at))
        .collect();
    let mut times = GroupTimes::new();
    for (index, one) in series.iter().enumerate() {
        let stored = one
            .values()
            .map(|sample| sample.at)
            .filter(|at| !rejected.contains(&(index, *at)));
        if let Some(range) = stored.map(TimeRange::at).reduce(TimeRange::union) {
            extend(&mut times, one.series.id().group, range);
        }
    }
    times
}
