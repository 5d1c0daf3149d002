//! Copies the rows that this ingester should have and lacks, from the ingesters that have them.
//!
//! What is lacking follows from the coverage alone, whatever the cause: a restart, a partition, a lost disk, or a shard that has
//! moved here. See [`coverage::CatchUp`].
use std::{sync::Arc, time::Duration};

use cluster::Cluster;
use coverage::{CatchUp, Check, Holdings, ShardSet, ShardTimes, Transfer};
use hashring::ShardMap;
use model::{NodeId, Shard, Timestamp};
use proto::v1;
use runtime::{Chain, Readiness};
use tokio::time::Instant;
use tracing::{info, warn};

use super::{Replica, damage::DamageTracker, peers, transfer};
use crate::storage::ticks;

/// How often the coverage is compared with that of others.
const PERIOD: Duration = Duration::from_secs(1);
/// How long the ingester waits for what it missed before it reports that it is ready.
const MAX_UNREADY: Duration = Duration::from_secs(300);

/// Repairs the data of this ingester.
pub(crate) struct Repairer {
    replica: Arc<Replica>,
    readiness: Readiness,
    started: Instant,
    catch_up: CatchUp,
    owned: OwnedShards,
    damage: DamageTracker,
}

/// The shards that a shard map assigns to an ingester.
#[derive(Default)]
struct OwnedShards {
    node: NodeId,
    map: Arc<ShardMap>,
    shards: ShardSet,
}

impl OwnedShards {
    /// Returns the shards that `map` assigns to `node`. They are computed again only if one of both has changed.
    fn of(&mut self, node: NodeId, map: &Arc<ShardMap>) -> ShardSet {
        if self.node != node || !Arc::ptr_eq(&self.map, map) {
            let owns = |shard: &Shard| map.owners(*shard).any(|owner| owner == node);
            let shards = Shard::all().filter(owns).collect();
            let map = Arc::clone(map);
            *self = Self { node, map, shards };
        }
        self.shards.clone()
    }
}

impl Repairer {
    /// Returns a repairer that sets `readiness` once the ingester has what it missed since `last_seen`, the last time for which
    /// the previous process stored rows. With an empty disk, that is everything.
    pub(crate) fn new(replica: Arc<Replica>, readiness: Readiness, last_seen: Timestamp) -> Self {
        let catch_up = CatchUp::new(last_seen, replica.node.now());
        // Until more is known, any shard may be lacking.
        let lacking = ShardTimes::of(ShardSet::ALL, catch_up.missed());
        replica.metrics.set_lacking(&lacking);
        Self {
            replica,
            readiness,
            started: Instant::now(),
            catch_up,
            owned: OwnedShards::default(),
            damage: DamageTracker::default(),
        }
    }

    /// Copies what is lacking, now and whenever something is.
    pub(crate) async fn run(mut self) {
        let mut ticks = ticks(PERIOD);
        loop {
            if self.catch_up.missed().is_empty() || self.started.elapsed() > MAX_UNREADY {
                self.readiness.set(true);
            }
            ticks.tick().await;
            while let Some((transfer, source)) = self.next_transfer().await {
                match transfer::run(&self.replica, &transfer, &source).await {
                    Ok(copied) => {
                        self.catch_up.copied(&transfer, copied.n_bytes);
                        self.replace_damage(&copied.complete).await;
                    }
                    Err(status) => {
                        self.catch_up.ask_again();
                        self.replica.metrics.transfer_failures.inc();
                        let error = status.message();
                        warn!(
                            from = source.grpc,
                            error, "copying rows from a replica failed"
                        );
                        break;
                    }
                }
            }
        }
    }

    /// Returns what to copy next, and the ingester that has it.
    async fn next_transfer(&mut self) -> Option<(Transfer, v1::Member)> {
        // Read before the members: all that joined up to this time are among them.
        let confirmed = self.replica.storage.coverage().known().confirmed;
        let cluster = Arc::clone(&self.replica.node.cluster.borrow());
        let me = self.replica.node.id();
        if me == NodeId::default() || cluster.map().is_none() {
            return None;
        }
        let owned = self.owned.of(me, cluster.replicas.map());
        self.lose_damaged(&cluster, &owned);
        self.close(&cluster, me, confirmed);
        let Replica {
            node,
            storage,
            metrics,
            ..
        } = &*self.replica;
        let (version, own) = storage.coverage().current(node.now());
        let handovers = storage.coverage().handovers();
        let holdings = Holdings {
            me,
            zone: cluster.replicas.zone(me),
            own: &own,
            version,
            owned: &owned,
            is_leaving: cluster.member(me).map(v1::Member::state) == Some(v1::MemberState::Leaving),
            handovers: &handovers,
            since: own.beginning.expired().end,
            n_copies: cluster.replication_factor,
            lifetimes: &cluster.lifetimes,
        };
        let (transfer, lacking) = match self.catch_up.check(&holdings, node.now()) {
            Check::Wait => return None,
            Check::Lacking(lacking) => (None, lacking),
            Check::AskPeers => {
                let peers = peers::ask(node, &cluster).await;
                self.catch_up.choose(&holdings, &peers, node.now())
            }
        };
        metrics.set_lacking(&lacking);
        let transfer = transfer?;
        let source = cluster.member(transfer.from)?.clone();
        Some((transfer, source))
    }

    /// Adds what needs no transfer: the times up to `confirmed` for which every other member was heard.
    fn close(&self, cluster: &Cluster, me: NodeId, confirmed: Timestamp) {
        self.replica
            .storage
            .coverage()
            .update(self.replica.node.now(), |own| {
                own.close(me, &cluster.lifetimes, confirmed);
            });
    }

    /// Removes the data from the coverage whose damage was found since the last call.
    fn lose_damaged(&mut self, cluster: &Cluster, owned: &ShardSet) {
        let found = self.replica.storage.db.take_damaged_ranges();
        if found.is_empty() {
            return;
        }
        let now = self.replica.node.now();
        let joined = cluster.lifetimes.iter().map(|member| member.joined);
        let first_join = joined.min().unwrap_or(now);
        let lost = self.damage.add(found, owned, first_join, now);
        self.replica
            .storage
            .coverage()
            .update(now, |own| own.lose(&lost, &cluster.lifetimes));
        if let Some((first, _)) = lost.pieces().next() {
            info!(since = %first.start, n_shards = lost.shards().len(), "damaged data is copied again");
            self.catch_up.include(first.start);
        }
    }

    /// Removes damaged data from the database that was replaced by the rows of `copied`.
    async fn replace_damage(&mut self, copied: &ShardTimes) {
        let expired = ShardTimes::of(
            ShardSet::ALL,
            Timestamp::MIN..self.replica.storage.db.first_kept(),
        );
        for damaged in self.damage.replace(&copied.union(&expired)) {
            match self
                .replica
                .storage
                .with_db(move |db| db.finish_repair(&damaged))
                .await
            {
                Ok(()) => {
                    let group = damaged.group.map(tracing::field::display);
                    info!(group, start = %damaged.range.start(), end = %damaged.range.end(), "damaged data replaced");
                }
                Err(error) => warn!(error = %Chain(&error), "removing damaged data failed"),
            }
        }
    }
}
