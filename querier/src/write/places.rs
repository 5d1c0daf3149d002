//! Limits the pushes that are stored at once, and lets those wait whose replica is being replaced by a stand-in.
use std::{sync::Arc, time::Duration};

use cluster::{Cluster, Push, WriteError, WriteOutcome};
use runtime::Components;
use tokio::{
    sync::{Semaphore, SemaphorePermit, watch},
    time::{Instant, sleep, timeout_at},
};

/// The number of requests that are stored at the same time; more requests wait.
const CONCURRENCY: usize = 32;
/// The pushes that wait for a stand-in may take one of this many parts of the memory.
const WAITING_PARTS: u64 = 8;
/// What a waiting push counts beside its samples, for its connection and its task.
const OVERHEAD_KIB: u64 = 64;
/// How long a push waits for a stand-in: the probes of a sick replica, and its lease.
const MAX_WAIT: Duration = Duration::from_secs(20);
/// The pause before a replica is tried again, which may only have restarted.
const RETRY: Duration = Duration::from_secs(1);

/// The room for the pushes of a querier.
#[derive(Debug)]
pub(crate) struct Places {
    storing: Semaphore,
    waiting_kib: Semaphore,
}

/// The room that one push takes.
pub(crate) struct Place<'a> {
    places: &'a Places,
    _permit: SemaphorePermit<'a>,
    deadline: Instant,
}

impl Places {
    /// Returns the places of a process with `memory` bytes.
    pub(crate) fn new(memory: u64) -> Self {
        let waiting_kib = (memory / WAITING_PARTS / 1024).min(u32::MAX.into());
        Self {
            storing: Semaphore::new(CONCURRENCY),
            waiting_kib: Semaphore::new(waiting_kib as usize),
        }
    }

    pub(crate) async fn enter(&self) -> Place<'_> {
        Place {
            places: self,
            deadline: Instant::now() + MAX_WAIT,
            _permit: self.storing.acquire().await.expect("it is never closed"),
        }
    }
}

impl Place<'_> {
    /// Like [`cluster::write`], but repeats the write while a replica is out. The push takes `n_bytes` of memory.
    pub(crate) async fn write(
        &mut self,
        push: &Push,
        n_bytes: u64,
        cluster: &watch::Receiver<Arc<Cluster>>,
        components: &Components,
    ) -> Result<WriteOutcome, WriteError> {
        let mut states = cluster.clone();
        let mut version = states.borrow().version;
        let mut written = cluster::write(push, cluster, components).await;
        let may_succeed = |written: &Result<_, WriteError>| {
            written.as_ref().is_err_and(WriteError::is_outage)
                && cluster.borrow().replication_factor > 1
        };
        if !may_succeed(&written) || !self.begin_waiting(n_bytes) {
            return written;
        }

        let repeat = async {
            let mut pause = RETRY;
            while may_succeed(&written) {
                let attempt = async move {
                    sleep(pause).await;
                    cluster::write(push, cluster, components).await
                };
                let change = async {
                    states
                        .wait_for(|state| state.version != version)
                        .await
                        .map(|state| state.version)
                };
                tokio::select! {
                    biased;
                    // The attempt may be waiting for the replica that has just been replaced.
                    Ok(current) = change => (version, pause) = (current, Duration::ZERO),
                    result = attempt => (written, pause) = (result, RETRY),
                }
            }
        };
        // After the deadline, the sender gets the last error.
        let _ = timeout_at(self.deadline, repeat).await;
        written
    }

    /// Leaves the place to pushes for other replicas. Returns false if too many pushes wait already.
    fn begin_waiting(&mut self, n_bytes: u64) -> bool {
        let kib = u32::try_from(n_bytes / 1024 + OVERHEAD_KIB).unwrap_or(u32::MAX);
        let permit = self.places.waiting_kib.try_acquire_many(kib);
        permit.map(|permit| self._permit = permit).is_ok()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn waiting_pushes_free_their_places_and_share_a_part_of_the_memory() {
        let places = Places::new(WAITING_PARTS << 20);
        let (mut first, mut second) = (places.enter().await, places.enter().await);
        assert!(first.begin_waiting(600 << 10));
        assert!(!second.begin_waiting(600 << 10));
        assert_eq!(places.storing.available_permits(), CONCURRENCY - 1);

        drop(first);
        assert!(second.begin_waiting(600 << 10));
    }
}
