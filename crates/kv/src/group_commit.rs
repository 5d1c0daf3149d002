//! Lets concurrent callers share one sync.
use std::sync::atomic::{AtomicU64, Ordering::SeqCst};

use parking_lot::Mutex;

/// Counts the syncs.
#[derive(Debug, Default)]
pub(crate) struct GroupCommit {
    n_started: AtomicU64,
    /// The number of the last sync that has succeeded. Locked during a sync.
    last_success: Mutex<u64>,
}

impl GroupCommit {
    /// Returns when a sync has succeeded that started after this call. Runs `sync` unless another caller does.
    pub(crate) fn run<E>(&self, sync: impl FnOnce() -> Result<(), E>) -> Result<(), E> {
        self.run_after(self.n_started.load(SeqCst), sync)
    }

    fn run_after<E>(&self, n_earlier: u64, sync: impl FnOnce() -> Result<(), E>) -> Result<(), E> {
        let mut last_success = self.last_success.lock();
        if *last_success <= n_earlier {
            let number = self.n_started.fetch_add(1, SeqCst) + 1;
            sync()?;
            *last_success = number;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn callers_that_arrive_during_a_sync_share_the_next_successful_one() {
        let (commit, mut arrival) = (GroupCommit::default(), 0);
        let first = commit.run(|| {
            arrival = commit.n_started.load(SeqCst);
            Ok::<_, u8>(())
        });
        assert_eq!(first, Ok(()));
        let results =
            [Err(1), Err(2), Ok(()), Err(3)].map(|result| commit.run_after(arrival, || result));
        assert_eq!(results, [Err(1), Err(2), Ok(()), Ok(())]);
    }
}
