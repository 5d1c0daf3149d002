//! Tracks the queriers that have a copy of the catalog, and skip this ingester for names that it lacks; see `docs/queries.md`.
use std::{collections::BTreeMap, time::Duration};

use cluster::CATALOG_LEASE;
use model::Timestamp;
use tokio::{
    sync::watch,
    time::{Instant, timeout_at},
};
use tsdb::CatalogObserver;

/// A lease lasts this much longer here than in the querier, whose clock may run slower.
const MARGIN: Duration = Duration::from_millis(100);

/// The leases on the catalog.
pub(crate) struct CatalogLeases(watch::Sender<State>);

struct State {
    /// The version of the catalog at its last change.
    version: u64,
    leases: BTreeMap<u64, Lease>,
    last_id: u64,
}

struct Lease {
    /// The oldest version that the querier may use. `None` for the leases of the previous process, whose versions are unknown.
    version: Option<u64>,
    expires: Instant,
}

impl Lease {
    fn new(version: Option<u64>) -> Self {
        Self {
            version,
            expires: Instant::now() + CATALOG_LEASE + MARGIN,
        }
    }
}

impl CatalogLeases {
    /// Returns the leases of a process that starts at `now`. After a restart, those of the previous process may still be in use.
    pub(crate) fn new(now: Timestamp, is_restart: bool) -> Self {
        // IDs are not reused after a restart.
        let last_id = now.as_millis().unsigned_abs() << 16;
        let inherited = is_restart.then(|| (last_id, Lease::new(None)));
        Self(watch::Sender::new(State {
            version: 0,
            leases: inherited.into_iter().collect(),
            last_id,
        }))
    }

    /// Returns the function with which the database reports changes of its catalog.
    pub(crate) fn observer(&self) -> CatalogObserver {
        let state = self.0.clone();
        Box::new(move |version| state.send_modify(|state| state.version = version))
    }

    /// Renews the lease `id`, whose holder has `version`, or grants a new one if it has expired. Returns the ID. The catalog for the
    /// response must be read afterwards.
    pub(crate) fn renew(&self, mut id: u64, mut version: u64) -> u64 {
        self.0.send_modify(|state| {
            let now = Instant::now();
            state.leases.retain(|_, lease| lease.expires > now);
            if !state.leases.contains_key(&id) {
                state.last_id += 1;
                (id, version) = (state.last_id, state.version);
            }
            state.leases.insert(id, Lease::new(Some(version)));
        });
        id
    }

    /// Waits until the catalog is newer than `version`.
    pub(crate) async fn wait_for_change(&self, version: u64) {
        // Cannot fail, since the sender exists.
        let _ = self
            .0
            .subscribe()
            .wait_for(|state| state.version > version)
            .await;
    }

    /// Waits until no querier skips this ingester for a series that is stored now.
    pub(crate) async fn wait_for_holders(&self) {
        let mut states = self.0.subscribe();
        let version = states.borrow().version;
        loop {
            let Some(until) = states.borrow_and_update().last_expiry_before(version) else {
                return;
            };
            let _ = timeout_at(until, states.changed()).await;
        }
    }
}

impl State {
    /// Returns when the last lease on an older version than `version` expires, if that is in the future.
    fn last_expiry_before(&self, version: u64) -> Option<Instant> {
        let outdated = self
            .leases
            .values()
            .filter(|lease| lease.version < Some(version));
        outdated
            .map(|lease| lease.expires)
            .max()
            .filter(|expires| *expires > Instant::now())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    async fn waiting_time(leases: &CatalogLeases) -> Duration {
        let begun = Instant::now();
        leases.wait_for_holders().await;
        begun.elapsed()
    }

    #[tokio::test(start_paused = true)]
    async fn a_new_name_waits_until_each_holder_has_it_or_has_lost_its_lease() {
        let leases = CatalogLeases::new(Timestamp::from_millis(1), false);
        let id = leases.renew(0, 0);
        assert_eq!(waiting_time(&leases).await, Duration::ZERO);

        leases.observer()(1);
        let confirm = async {
            leases.renew(id, 0);
            tokio::time::sleep(MARGIN).await;
            leases.renew(id, 1)
        };
        assert_eq!(tokio::join!(waiting_time(&leases), confirm), (MARGIN, id));

        leases.observer()(2);
        assert_eq!(waiting_time(&leases).await, CATALOG_LEASE + MARGIN);
        assert_ne!(leases.renew(id, 1), id);
    }

    #[tokio::test(start_paused = true)]
    async fn the_leases_of_the_previous_process_must_expire() {
        let leases = CatalogLeases::new(Timestamp::from_millis(1), true);
        assert_eq!(waiting_time(&leases).await, CATALOG_LEASE + MARGIN);
    }
}
