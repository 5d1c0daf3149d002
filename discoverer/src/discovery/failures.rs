//! What keeps discovery from working right now.
use std::{
    collections::BTreeSet,
    fmt::Display,
    sync::{Arc, Weak},
};

use parking_lot::Mutex;
use proto::v1::{DiscoveryFailure, DiscoveryFailuresResponse};

/// More failures are only counted.
const MAX_LISTED: usize = 20;
/// The maximum length of an error in bytes, since an error may quote a response.
const MAX_ERROR_BYTES: usize = 1000;

/// The failures of all providers.
#[derive(Debug, Default)]
pub(crate) struct Failures(Mutex<Vec<Weak<DiscoveryFailure>>>);

/// A failure, which is listed until this value is dropped: by the next attempt, or with a provider that a reload has removed.
#[must_use]
pub(crate) struct Failure {
    _listed: Arc<DiscoveryFailure>,
}

impl Failures {
    /// Lists a failure of `mechanism`, such as `file`.
    pub(super) fn add(&self, mechanism: &str, error: impl Display) -> Failure {
        let mut error = error.to_string();
        error.truncate(error.floor_char_boundary(MAX_ERROR_BYTES));
        let mechanism = mechanism.to_owned();
        let listed = Arc::new(DiscoveryFailure { mechanism, error });
        let mut all = self.0.lock();
        all.retain(|failure| failure.strong_count() > 0);
        all.push(Arc::downgrade(&listed));
        Failure { _listed: listed }
    }

    /// Returns the distinct failures, picked round-robin by mechanism, so that one mechanism cannot fill the list.
    pub(crate) fn list(&self) -> DiscoveryFailuresResponse {
        let all = Vec::from_iter(self.0.lock().iter().filter_map(Weak::upgrade));
        let distinct = BTreeSet::from_iter(all.iter().map(|one| (&one.mechanism, &one.error)));
        let distinct = Vec::from_iter(distinct);
        let by_mechanism = distinct.chunk_by(|a, b| a.0 == b.0);
        let in_turns = BTreeSet::from_iter(by_mechanism.flat_map(|same| same.iter().enumerate()));
        let listed = in_turns.into_iter().take(MAX_LISTED);
        let listed = listed.map(|(_, &(mechanism, error))| DiscoveryFailure {
            mechanism: mechanism.clone(),
            error: error.clone(),
        });
        DiscoveryFailuresResponse {
            failures: listed.collect(),
            n_failures: distinct.len() as u64,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn failures_are_bounded_and_end_with_their_holders() {
        let failures = Failures::default();
        let add = |i: usize| failures.add("dns", format!("{:03}{}", i / 2, "é".repeat(900)));
        let mut held = Vec::from_iter((0..100).map(add));
        let list = failures.list();
        assert_eq!((list.n_failures, list.failures.len()), (50, MAX_LISTED));
        assert_eq!(list.failures[0].error.len(), MAX_ERROR_BYTES - 1);
        held.push(failures.add("http", "refused"));
        assert_eq!(failures.list().failures[1].mechanism, "http");
        held.truncate(1);
        assert_eq!(failures.list().n_failures, 1);
    }
}
