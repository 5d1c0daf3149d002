//! What ingesters say about themselves with each answer: their coverage, and the version of the cluster's state that they know.
//! The coverage changes rarely, so answers name only its version.
use std::{
    collections::HashMap,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
};

use coverage::Coverage;
use model::Timestamp;
use parking_lot::Mutex;
use proto::{COVERAGE_KEY, STATE_KEY, UNREPLICATED_KEY, v1};
use tonic::{Status, metadata::MetadataMap};

use crate::IngesterRpc;

/// A coverage with its version.
type Versioned = (u64, Arc<Coverage>);

/// The last known coverage of each remote ingester, by address, and the newest version of the cluster's state that an ingester has
/// named. Clones share both.
#[derive(Clone, Debug, Default)]
pub struct CoverageCache {
    coverages: Arc<Mutex<HashMap<String, Versioned>>>,
    newest_state: Arc<AtomicU64>,
    unreplicated: Arc<Mutex<Option<Timestamp>>>,
}

impl CoverageCache {
    /// Returns the last known coverage of the ingester at `address`.
    pub fn last_known(&self, address: &str) -> Option<Arc<Coverage>> {
        let known = self.coverages.lock();
        known.get(address).map(|(_, coverage)| Arc::clone(coverage))
    }

    /// Returns the newest version of the cluster's state that an ingester has named.
    pub fn newest_state(&self) -> u64 {
        self.newest_state.load(Ordering::Relaxed)
    }

    /// Returns the time of the newest sample that an ingester has imported from a file. Coverage does not account for such samples.
    pub fn unreplicated_until(&self) -> Option<Timestamp> {
        *self.unreplicated.lock()
    }

    /// Records that an ingester knows the version `state` of the cluster's state.
    pub(crate) fn record_state(&self, state: u64) {
        // The load avoids a write to shared memory for each answer.
        if state > self.newest_state() {
            self.newest_state.fetch_max(state, Ordering::Relaxed);
        }
    }

    /// Returns the coverage that an answer with `versions` names. Asks the ingester for it if it is new.
    pub(crate) async fn of_answer(
        &self,
        address: &str,
        versions: v1::Versions,
        rpc: &mut IngesterRpc,
    ) -> Result<Arc<Coverage>, Status> {
        self.record_state(versions.state);
        if let Some(millis) = versions.unreplicated_until_millis {
            let mut newest = self.unreplicated.lock();
            *newest = newest.max(Some(Timestamp::from_millis(millis)));
        }
        let Some(version) = versions.coverage else {
            return Ok(Arc::default());
        };
        if let Some((known, coverage)) = self.coverages.lock().get(address)
            && *known == version
        {
            return Ok(Arc::clone(coverage));
        }
        let request = v1::CoverageRequest {
            version,
            ..Default::default()
        };
        // This call is rare, and would enlarge the future of every other one.
        let answer = Box::pin(rpc.coverage(request)).await?;
        let message = answer.into_inner().coverage.unwrap_or_default();
        let coverage = Coverage::try_from(message);
        let coverage = coverage.map_err(|error| Status::data_loss(error.to_string()))?;
        let coverage = Arc::new(coverage);
        let newest = (version, Arc::clone(&coverage));
        self.coverages.lock().insert(address.to_owned(), newest);
        Ok(coverage)
    }
}

/// Returns the versions in the `metadata` of an answer.
pub(crate) fn versions_in(metadata: &MetadataMap) -> v1::Versions {
    let number = |key| metadata.get(key)?.to_str().ok()?.parse::<u64>().ok();
    v1::Versions {
        coverage: number(COVERAGE_KEY),
        state: number(STATE_KEY).unwrap_or(0),
        unreplicated_until_millis: number(UNREPLICATED_KEY).map(u64::cast_signed),
    }
}
