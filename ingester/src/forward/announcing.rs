//! Tells the other ingesters the new series, so that all groups find their relatives.
use std::{
    collections::BTreeMap,
    sync::{Arc, Weak},
    time::Duration,
};

use coverage::ShardSet;
use model::{GroupKey, TimeRange};
use proto::v1;
use tokio::time::sleep;

use super::relatives::Relations;
use crate::targets::TargetState;

/// How often new series are announced.
const PERIOD: Duration = Duration::from_millis(250);
/// The new series of one call.
const MAX_NEWS: usize = 1 << 19;

/// The targets that have no row yet. A target that is removed may still get its first row.
#[derive(Default)]
pub(super) struct NewTargets {
    states: BTreeMap<GroupKey, Weak<TargetState>>,
    /// The version of the set of targets in which they were looked for.
    version: Option<u64>,
}

impl Relations {
    /// Announces new series as they arrive, also while a round waits for the receiver.
    pub(super) async fn announce_continuously(&self) {
        loop {
            sleep(PERIOD).await;
            self.announce().await;
        }
    }

    /// Sends the new series to the other ingesters, and records the relatives that their answers name.
    pub(super) async fn announce(&self) {
        let mut new = self.new_targets.lock().await;
        self.learn_first_rows(&mut new).await;
        if !self.has_new_silence() {
            self.queue.shared.lock().news.repeat_missed();
        }
        let calls = self.queue.shared.lock().news.begin(MAX_NEWS);
        for new_series in calls {
            let request = v1::RelativesRequest {
                new_series,
                ..Default::default()
            };
            for answer in self.ask(request).await {
                self.queue.shared.lock().add_shared(&answer.shared);
            }
        }
        // If an ingester stays silent, others take its shards and announce their series.
        let has_missed = self.has_new_silence();
        self.queue.shared.lock().news.end(has_missed);
    }

    /// Adds the series of newly scraped targets to the index. Every replica does this, since the sender of a target may have missed its first rows.
    async fn learn_first_rows(&self, new: &mut NewTargets) {
        let targets = &self.forwarding.targets;
        let version = Some(targets.version());
        if std::mem::replace(&mut new.version, version) != version {
            let all = targets.all().into_iter();
            (new.states).extend(all.map(|state| (state.key, Arc::downgrade(&state))));
        }
        let mut scraped = Vec::new();
        {
            let mut shared = self.queue.shared.lock();
            new.states.retain(|key, state| {
                let state = state.upgrade().filter(|_| !shared.knows(*key));
                let slot = state.as_ref().and_then(|state| state.slots().last_row());
                scraped.extend(
                    slot.filter(|slot| shared.admit(*slot))
                        .map(|slot| (*key, slot)),
                );
                state.is_some() && slot.is_none()
            });
        }
        for (group, slot) in scraped {
            let (forwarding, queue) = (Arc::clone(&self.forwarding), Arc::clone(&self.queue));
            // The round reports a store that fails.
            let learn = move || {
                if let Ok(Some(slice)) = forwarding.storage.db.tail(group, TimeRange::at(slot)) {
                    queue.shared.lock().learn_target(&slice);
                }
            };
            self.forwarding.compute(learn).await;
        }
    }

    /// Returns true if a shard is about to get a sender that has not announced its series yet, so that any group may have unknown relatives.
    pub(super) async fn lacks_introductions(&self) -> bool {
        if !self.has_peers() {
            return false;
        }
        let answers = self.ask(v1::RelativesRequest::default()).await;
        let introduced = (answers.iter())
            .filter_map(|answer| ShardSet::decode(&answer.introduced).ok())
            .fold(self.queue.introduced(), |all, some| all.union(&some));
        introduced != ShardSet::ALL && self.expects_senders()
    }
}
