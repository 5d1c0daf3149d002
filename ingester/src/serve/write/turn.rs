//! Whether this replica decides about pushed samples, or leaves that to the next one.
use std::{
    collections::{BTreeSet, HashMap},
    time::Duration,
};

use model::{GroupKey, Millis, SamplesById, Shard};
use parking_lot::Mutex;
use tokio::time::Instant;
use tsdb::{PushedSamples, TsdbError};

use super::{Push, Rejected};
use crate::serve::Serving;

/// How long before its timestamp a sample is expected to arrive at the earliest.
const MAX_AHEAD: Millis = Millis::from_seconds(60);
/// How long the samples that another replica has accepted usually take to arrive here.
const FORWARDING: Duration = Duration::from_millis(500);

/// When each shard was declined last.
#[derive(Default)]
pub(crate) struct Declined(Mutex<HashMap<Shard, Instant>>);

impl Push {
    /// Returns the groups of which this ingester may lack samples as new as the pushed ones.
    pub(super) async fn groups_to_decline(&self, serving: &Serving) -> BTreeSet<GroupKey> {
        let now = serving.node.now();
        let oldest = self.times().fold(now, Ord::min);
        let (_, coverage) = serving.storage.coverage().current(now);
        let lacking = coverage.lacking_pushes(oldest - MAX_AHEAD..now + Millis::new(1));
        let groups = self.series.iter().map(|s| GroupKey::for_pushed(&s.labels));
        let groups = self.by_id.iter().map(|(id, _)| id.group).chain(groups);
        let (mut declined, mut forwarded_by) = (BTreeSet::new(), None);
        {
            let mut last = serving.declined.0.lock();
            let instant = Instant::now();
            last.retain(|_, at| instant < *at + FORWARDING);
            for group in groups {
                if lacking.contains(group.shard()) {
                    declined.insert(group);
                    last.insert(group.shard(), instant);
                } else if let Some(at) = last.get(&group.shard()) {
                    forwarded_by = forwarded_by.max(Some(*at + FORWARDING));
                }
            }
        }
        // Until a moment ago another replica decided. What it has accepted must be here first.
        if let Some(until) = forwarded_by {
            tokio::time::sleep_until(until).await;
        }
        declined
    }

    /// Removes the `declined` groups, and returns their samples that conflict with stored ones, which the deciding replica may lack. Blocks.
    pub(super) fn decline(
        &mut self,
        serving: &Serving,
        declined: &BTreeSet<GroupKey>,
    ) -> Result<Rejected, TsdbError> {
        let is_declined = |pushed: &PushedSamples<'_>| declined.contains(&pushed.series.id().group);
        let series: Vec<_> = self.samples().filter(is_declined).collect();
        let conflicts = Rejected::by_database(
            serving,
            &series,
            &serving.storage.db.find_conflicts(&series)?,
        );
        self.remove(declined);
        Ok(conflicts)
    }

    fn remove(&mut self, groups: &BTreeSet<GroupKey>) {
        let mut kept = SamplesById::default();
        for (id, samples) in self
            .by_id
            .iter()
            .filter(|(id, _)| !groups.contains(&id.group))
        {
            kept.push(id, samples.iter().copied());
        }
        self.by_id = kept;
        self.series
            .retain(|series| !groups.contains(&GroupKey::for_pushed(&series.labels)));
        self.exemplars
            .retain(|(labels, _)| !groups.contains(&GroupKey::for_pushed(labels)));
    }
}
