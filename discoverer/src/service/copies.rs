//! Counts the shards that lack copies, for the metrics of the leader.
use std::{sync::Arc, time::Duration};

use hashring::Replicas;
use model::ReplicationFactor;

use super::Service;

/// How often the shards are counted.
const PERIOD: Duration = Duration::from_secs(5);

impl Service {
    /// Keeps the metrics about copies, clocks and members that are set aside current.
    pub(crate) async fn count_copies(self) {
        let (mut counted, mut n_crowded) = (Arc::<Replicas>::default(), 0);
        loop {
            tokio::time::sleep(PERIOD).await;
            if self.check_leader().is_err() {
                self.metrics.copies(0, 0);
                self.metrics.clocks([]);
                self.metrics.aside(&self.group.current(), &[]);
                continue;
            }
            let state = self.group.current();
            self.leases.with(|leases, _| {
                let errors = leases.clocks.errors();
                self.metrics.clocks(errors.filter_map(|(node, error)| {
                    Some((state.members.get(&node)?.id.clone(), error))
                }));
            });
            let replicas = self.streams.replicas(&state);
            if !Arc::ptr_eq(&counted, &replicas) {
                (n_crowded, counted) = (replicas.n_crowded(), replicas);
            }
            let n_copies = state.replication.map_or(1, ReplicationFactor::get);
            let loads = self.loads();
            self.metrics.aside(&state, &loads);
            let n_short = cluster::n_underreplicated(&counted, &loads, n_copies);
            self.metrics.copies(n_short, n_crowded);
        }
    }
}
