//! Keeps track of what this ruler is able to do, which decides what it evaluates.
use std::{sync::Arc, time::Duration};

use cluster::Membership;
use parking_lot::Mutex;
use proto::v1;
use runtime::Readiness;
use tokio::{
    sync::watch,
    time::{Instant, sleep, timeout},
};

use crate::{
    configuration::LoadedConfig,
    fitness::Fitness,
    peers::{Peers, SILENCE},
    queriers::Queriers,
};

/// How often the lease is checked, and a querier is tried after none has answered.
const PERIOD: Duration = Duration::from_millis(250);
/// How long a ruler evaluates nothing after a pause.
const RECOVERY: Duration = Duration::from_secs(1);
/// How long a ruler that starts waits for a cluster that can answer queries. After that, its rules wait.
const MAX_WAIT_FOR_DATA: Duration = Duration::from_secs(10);
/// How long it waits for the discovery of Alertmanagers, since its first alerts are not sent again for a minute.
const MAX_WAIT_FOR_ALERTMANAGERS: Duration = Duration::from_secs(3);

/// Notices that the process was paused for so long that other rulers have taken over. What it was evaluating is out of date then, and must not
/// reach Alertmanager after their notifications.
#[derive(Default)]
pub(crate) struct Pulse(Mutex<Option<Beat>>);

struct Beat {
    at: Instant,
    /// By this time, the states of the other rulers have arrived.
    recovered_at: Instant,
}

impl Pulse {
    /// Returns false during a short time after a pause.
    pub(crate) fn is_steady(&self) -> bool {
        let (last, now) = (self.0.lock(), Instant::now());
        last.as_ref()
            .is_none_or(|last| now < last.at + SILENCE && now >= last.recovered_at)
    }

    /// Records that the process runs. A pause does not matter unless it `has_peers`.
    fn beat(&self, has_peers: bool) {
        let (mut last, at) = (self.0.lock(), Instant::now());
        let recovered_at = match &*last {
            Some(last) if at >= last.at + SILENCE => at + RECOVERY,
            Some(last) => last.recovered_at,
            None => at,
        };
        *last = has_peers.then_some(Beat { at, recovered_at });
    }
}

/// Publishes the presence of this ruler.
pub(crate) struct Reporter {
    /// The name of this ruler.
    pub(crate) id: String,
    pub(crate) membership: Membership,
    pub(crate) config: watch::Receiver<Arc<LoadedConfig>>,
    pub(crate) peers: watch::Receiver<Peers>,
    pub(crate) alertmanagers: watch::Receiver<v1::AlertmanagersResponse>,
    pub(crate) queriers: Arc<Queriers>,
    pub(crate) fitness: Fitness,
    pub(crate) pulse: Arc<Pulse>,
    pub(crate) readiness: Readiness,
    pub(crate) presence: watch::Sender<v1::Presence>,
}

impl Reporter {
    pub(crate) async fn run(mut self) {
        self.start().await;
        self.readiness.set(true);
        let report = async {
            let mut was_absent = false;
            loop {
                self.pulse.beat(!self.peers.borrow().is_empty());
                let is_absent = self.is_absent();
                if std::mem::replace(&mut was_absent, is_absent) && !is_absent {
                    self.queriers.checkup.record_interruption();
                }
                let current = self.current();
                self.presence
                    .send_if_modified(|last| std::mem::replace(last, current) != current);
                sleep(PERIOD).await;
            }
        };
        // A ruler that has given its groups away sends no other queries.
        let probe = async {
            loop {
                sleep(PERIOD).await;
                if !self.queriers.is_reachable() {
                    self.queriers.probe().await;
                }
            }
        };
        tokio::join!(biased; report, probe);
    }

    /// Waits until evaluations would neither fail, nor miss the states of other rulers, nor lose their alerts.
    async fn start(&mut self) {
        let _ = self.config.wait_for(|config| config.version > 0).await;
        let has_rules = !self.config.borrow().groups.is_empty();
        let cluster = self.membership.cluster();
        let data = async {
            while has_rules && !(cluster.borrow().map().is_some() && self.queriers.probe().await) {
                sleep(PERIOD).await;
            }
        };
        let alertmanagers = async {
            let are_found = |found: &v1::AlertmanagersResponse| {
                found.config_version > 0 && found.sections.iter().all(|section| !section.is_pending)
            };
            let _ = self.alertmanagers.wait_for(are_found).await;
        };
        let _ = tokio::join!(
            biased;
            timeout(MAX_WAIT_FOR_DATA, data),
            timeout(MAX_WAIT_FOR_ALERTMANAGERS, alertmanagers)
        );
        let has_called_all = |peers: &Peers| {
            let cluster = cluster.borrow();
            let mut rulers = cluster.members_of(v1::Role::Ruler);
            rulers.all(|ruler| ruler.id == self.id || peers.contains_key(&ruler.id))
        };
        while !has_called_all(&self.peers.borrow()) {
            sleep(PERIOD).await;
        }
    }

    /// Returns true if this ruler was just paused, or has lost all of several others.
    fn is_absent(&self) -> bool {
        let peers = self.peers.borrow();
        !self.pulse.is_steady() || (peers.len() > 1 && peers.values().all(Option::is_none))
    }

    fn current(&self) -> v1::Presence {
        let cluster = self.membership.cluster().borrow().clone();
        // Without a leader, a ruler cannot join again, but its name keeps its number.
        let member = cluster
            .members_of(v1::Role::Ruler)
            .find(|m| m.id == self.id);
        let config = Arc::clone(&self.config.borrow());
        v1::Presence {
            node: member.map_or(0, |member| member.node),
            is_ready: self.pulse.is_steady(),
            can_query: self.fitness.is_fit(),
            has_lease: self.membership.is_leased(),
            config_version: config.version,
            edited_at_millis: config.edited_at.map(|at| at.as_millis()),
        }
    }
}
