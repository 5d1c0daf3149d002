//! Imports the rows that this ingester should have and lacks, from the ingesters that have them.
//!
//! What is lacking follows from the coverage alone, whatever the cause: a restart, a partition, a lost disk, or a shard that has
//! moved here. See [`coverage::Repair`].
use std::{ops::Range, sync::Arc, time::Duration};

use cluster::Cluster;
use coverage::{Import, Repair, ShardSet, ShardTimes, missing};
use hashring::ShardMap;
use model::{Millis, NodeId, Shard, Timestamp};
use runtime::{Chain, Readiness};
use tokio::time::Instant;
use tracing::{info, warn};

use crate::{
    coverage::START_DELAY, damage::DamageTracker, handover::STALLED_AFTER, import,
    maintenance::ticks, peers::Peers, shared::Shared,
};

/// How often the coverage is compared with that of others.
const PERIOD: Duration = Duration::from_secs(1);
/// How long the ingester waits before it asks the others again, if there was nothing to import and its coverage stays the same.
const IDLE_PERIOD: Duration = Duration::from_secs(10);
/// An empty time.
const NOTHING: Range<Timestamp> = Timestamp::MAX..Timestamp::MAX;
/// The time in which the ingesters of a new cluster join. What they scrape meanwhile keeps none of them from being ready.
const JOIN_TIME: Millis = Millis::from_seconds(10);
/// How long the ingester waits for what it missed before it reports that it is ready.
const MAX_UNREADY: Duration = Duration::from_secs(300);

/// Repairs the data of this ingester.
pub(crate) struct Repairer {
    shared: Arc<Shared>,
    readiness: Readiness,
    started: Instant,
    /// The time during which this ingester was down before it started, and the handover after that.
    missed: Range<Timestamp>,
    /// Whether new rows of an owned shard were not covered at the last check.
    is_growing: bool,
    owned: OwnedShards,
    damage: DamageTracker,
    /// The version of the coverage when the others were last asked, and that time. An import that adds something changes the version.
    idle: Option<(u64, Instant)>,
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
    pub(crate) fn new(shared: Arc<Shared>, readiness: Readiness, last_seen: Timestamp) -> Self {
        let now = shared.now();
        let missed = if last_seen == Timestamp::default() {
            Timestamp::MIN..now - JOIN_TIME
        } else {
            last_seen..now + START_DELAY
        };
        // Until more is known, any shard may be lacking.
        let lacking = ShardTimes::of(ShardSet::ALL, missed.clone());
        shared.metrics.set_lacking(&lacking);
        Self {
            shared,
            readiness,
            started: Instant::now(),
            missed,
            is_growing: false,
            owned: OwnedShards::default(),
            damage: DamageTracker::default(),
            idle: None,
        }
    }

    /// Imports what is lacking, now and whenever something is.
    pub(crate) async fn run(mut self) {
        let mut ticks = ticks(PERIOD);
        loop {
            if self.missed.is_empty() || self.started.elapsed() > MAX_UNREADY {
                self.readiness.set(true);
            }
            ticks.tick().await;
            while let Some((import, address)) = self.next_import().await {
                match import::run(&self.shared, &import, &address).await {
                    Ok(imported) => self.replace_damage(&imported.complete).await,
                    Err(status) => {
                        self.idle = None;
                        self.shared.metrics.import_failures.inc();
                        let error = status.message();
                        warn!(from = address, error, "import failed");
                        break;
                    }
                }
            }
        }
    }

    /// Returns what to import next, and the address of the ingester that has it.
    async fn next_import(&mut self) -> Option<(Import, String)> {
        // Read before the members: all that joined up to this time are among them.
        let confirmed = self.shared.coverage.confirmed();
        let cluster = Arc::clone(&self.shared.cluster.borrow());
        let me = self.shared.node();
        if me == NodeId::default() || cluster.map().is_none() {
            return None;
        }
        let owned = self.owned.of(me, cluster.replicas.map());
        self.lose_damaged(&cluster, &owned);
        let since = self.oldest_kept();
        self.close(&cluster, me, since, confirmed);
        let (version, own) = self.shared.coverage.current(self.shared.now());
        if self.is_starting(&cluster, own.watermark) {
            return None;
        }
        if self.is_growing && !self.missed.is_empty() {
            self.missed.end = self.missed.end.max(own.watermark);
        }
        let kept = since..own.watermark + Millis::new(1);
        let lacking = ShardTimes::of(owned.clone(), kept.clone()).difference(&own.rows);
        if lacking.within(self.missed.clone()).is_empty() {
            self.missed = NOTHING;
        }
        // While new rows of a shard are missing, too, the hole grows. It is imported as a whole afterwards.
        // The time before a stalled handover is imported meanwhile, so that it gets its copies.
        let handovers = self.shared.coverage.handovers();
        let stalled = handovers.at(own.watermark - STALLED_AFTER);
        let open = own.rows.at(own.watermark);
        let shards = owned.intersection(&open.union(&stalled));
        self.is_growing = !lacking.shards().is_subset(&shards);
        if lacking.shards().intersection(&shards).is_empty() {
            self.shared.metrics.set_lacking(&lacking);
            return None;
        }
        if self
            .idle
            .is_some_and(|(idle, at)| idle == version && at.elapsed() < IDLE_PERIOD)
        {
            return None;
        }
        let peers = Peers::ask(&self.shared, &cluster).await;
        let repair = Repair {
            me,
            zone: cluster.replicas.zone(me),
            own: &own,
            shards: &shards,
            postponed: &handovers,
            since,
            n_copies: cluster.replication_factor,
            peers: &peers.peers,
        };
        let wanted = repair.wanted();
        // No import brings back what only a lost disk had.
        let lost = missing(kept, &[(me, &*own)], &cluster.lifetimes).lost;
        let growing = lacking.difference(&ShardTimes::of(open, Timestamp::MIN..Timestamp::MAX));
        self.shared
            .metrics
            .set_lacking(&wanted.difference(&lost).union(&growing));
        let import = repair.next();
        self.record_progress(version, &wanted, &peers, import.is_some());
        let import = import?;
        let address = peers.addresses.get(&import.from)?.clone();
        Some((import, address))
    }

    /// Returns true if the hole that the last restart left still grows at `watermark`.
    fn is_starting(&self, cluster: &Cluster, watermark: Timestamp) -> bool {
        // With one copy, nobody has rows of the first second, so it is not awaited.
        let ignored = if cluster.replication_factor == 1 {
            START_DELAY
        } else {
            Millis::ZERO
        };
        !self.missed.is_empty() && watermark + ignored < self.missed.end
    }

    /// Decides whether the ingester is ready and when it asks `peers` again. Its coverage of `version` lacks `wanted`.
    fn record_progress(
        &mut self,
        version: u64,
        wanted: &ShardTimes,
        peers: &Peers,
        can_import: bool,
    ) {
        let is_early = !wanted.within(peers.watermark..Timestamp::MAX).is_empty();
        // If nobody who answers has more, only ingesters without a lease can.
        let is_hopeless = !can_import && !peers.is_incomplete && !is_early;
        let is_ready = is_hopeless || wanted.within(self.missed.clone()).is_empty();
        if is_ready && !self.is_growing {
            self.missed = NOTHING;
        }
        self.idle = (can_import || !is_early).then(|| (version, Instant::now()));
    }

    /// Returns the earliest time within retention, to the hour: each change is a new version of the coverage.
    fn oldest_kept(&self) -> Timestamp {
        match self.shared.db.retention().time {
            Some(retention) => {
                let oldest = (self.shared.now() - retention).as_millis();
                Timestamp::from_millis(oldest - oldest.rem_euclid(3_600_000))
            }
            None => Timestamp::MIN,
        }
    }

    /// Adds what needs no import: the times before `since`, and those up to `confirmed` for which every other member was heard.
    fn close(&self, cluster: &Cluster, me: NodeId, since: Timestamp, confirmed: Timestamp) {
        self.shared.coverage.update(self.shared.now(), |own| {
            own.rows.insert(&ShardSet::ALL, Timestamp::MIN..since);
            own.close(me, &cluster.lifetimes, confirmed);
        });
    }

    /// Removes the data from the coverage whose damage was found since the last call.
    fn lose_damaged(&mut self, cluster: &Cluster, owned: &ShardSet) {
        let found = self.shared.db.take_damaged_ranges();
        if found.is_empty() {
            return;
        }
        let now = self.shared.now();
        let joined = cluster.lifetimes.iter().map(|member| member.joined);
        let first_join = joined.min().unwrap_or(now);
        let lost = self.damage.add(found, owned, first_join, now);
        self.shared
            .coverage
            .update(now, |own| own.lose(&lost, &cluster.lifetimes));
        if let Some((first, _)) = lost.pieces().next() {
            info!(since = ?first.start, shards = ?lost.shards(), "damaged data is imported again");
            if !self.missed.is_empty() {
                self.missed.start = self.missed.start.min(first.start);
            }
        }
    }

    /// Removes damaged data from the database that was replaced by the rows of `imported`.
    async fn replace_damage(&mut self, imported: &ShardTimes) {
        let expired = ShardTimes::of(ShardSet::ALL, Timestamp::MIN..self.oldest_kept());
        for damaged in self.damage.replace(&imported.union(&expired)) {
            let db = self.shared.db.clone();
            let finish = move || db.finish_repair(&damaged);
            match self.shared.offload().run(finish).await {
                Ok(()) => {
                    info!(group = ?damaged.group, range = ?damaged.range, "damaged data replaced");
                }
                Err(error) => warn!(error = %Chain(&error), "removing damaged data failed"),
            }
        }
    }
}
