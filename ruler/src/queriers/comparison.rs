//! Finds the queriers that fail or are far slower than another one. Rules ask them last.
use std::{collections::BTreeMap, time::Duration};

use cluster::aside::{self, PROBE_INTERVAL, REST};
use futures::future::join_all;
use outlier::{Standing, Trial};
use parking_lot::Mutex;
use proto::v1;
use tokio::{
    sync::Notify,
    time::{Instant, sleep},
};

use super::{PROBE_QUERY, Queriers};

/// How long the query of a probe may take. A querier waits 2 s for an ingester that hangs.
pub(crate) const PROBE_LIMIT: Duration = Duration::from_secs(3);
/// How many queriers with a clean record are compared with those that have none.
const N_REFERENCES: usize = 3;

/// What probes have shown about the queriers.
#[derive(Default)]
pub(super) struct Comparison {
    pub(super) doubts: Notify,
    by_address: Mutex<BTreeMap<String, Standing>>,
}

impl Comparison {
    fn standing(&self, address: &str) -> Standing {
        self.by_address
            .lock()
            .get(address)
            .copied()
            .unwrap_or_default()
    }

    pub(super) fn is_aside(&self, address: &str) -> bool {
        self.standing(address).aside().is_some()
    }

    /// Returns when the querier at `address` is newly set aside.
    pub(super) async fn until_set_aside(&self, address: &str) {
        let was_aside = self.is_aside(address);
        while was_aside || !self.is_aside(address) {
            sleep(PROBE_INTERVAL).await;
        }
    }
}

impl Queriers {
    /// After each doubt, probes the queriers until none is worse than the others. Never returns.
    pub(crate) async fn compare(&self) {
        loop {
            self.comparison.doubts.notified().await;
            while !self.probe_all().await {
                sleep(PROBE_INTERVAL).await;
            }
            sleep(REST).await;
        }
    }

    /// Returns true if all queriers have a clean record afterwards.
    async fn probe_all(&self) -> bool {
        let mut all = self.addresses();
        all.retain(|address| {
            self.cluster
                .borrow()
                .members_of(v1::Role::Querier)
                .any(|member| member.grpc == *address)
        });
        if all.len() < 2 {
            self.comparison.by_address.lock().clear();
            return true;
        }
        let (clean, doubtful): (Vec<_>, Vec<_>) = all
            .iter()
            .partition(|address| self.comparison.standing(address).is_clean());
        let probed = Vec::from_iter(clean.into_iter().take(N_REFERENCES).chain(doubtful));
        let trials = join_all(probed.iter().map(|address| self.probe_one(address))).await;

        let best = trials.iter().copied().min().unwrap_or(Trial::Failed);
        let mut standings = self.comparison.by_address.lock();
        standings.retain(|address, _| all.contains(address));
        for (address, trial) in probed.into_iter().zip(trials) {
            standings
                .entry(address.clone())
                .or_default()
                .record(trial.against(best), Instant::now().into());
        }
        standings.values().all(Standing::is_clean)
    }

    async fn probe_one(&self, address: &str) -> Trial {
        let request = v1::InstantRequest {
            query: PROBE_QUERY.to_owned(),
            time_millis: self.components.clock.now().as_millis(),
            complete: true,
            ..Default::default()
        };
        aside::trial(PROBE_LIMIT, async {
            self.call(address, request).await.is_ok()
        })
        .await
    }

    /// Returns the queriers that are set aside, for the leader.
    pub(crate) fn complaints(&self) -> Vec<v1::Complaint> {
        let complaint = |member: &v1::Member| {
            Some(aside::complaint(
                member,
                self.comparison.standing(&member.grpc).aside()?,
            ))
        };
        self.cluster
            .borrow()
            .members_of(v1::Role::Querier)
            .filter_map(complaint)
            .collect()
    }
}
