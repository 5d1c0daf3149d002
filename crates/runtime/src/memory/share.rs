//! Counts the memory of some requests together, such as those of one query or one team.
use std::sync::{
    Arc,
    atomic::{AtomicI64, Ordering::Relaxed},
};

use super::MemoryExceeded;

/// The memory of the requests that [count in it](super::MemoryLimits::new_request_in).
#[derive(Debug)]
pub struct MemoryShare {
    used: AtomicI64,
    peak: AtomicI64,
    max: AtomicI64,
    whole: Option<Arc<Self>>,
}

impl MemoryShare {
    /// Returns a share without a limit of its own, which is a part of `whole`.
    pub fn new(whole: Option<Arc<Self>>) -> Arc<Self> {
        Arc::new(Self {
            used: AtomicI64::new(0),
            peak: AtomicI64::new(0),
            max: AtomicI64::new(i64::MAX),
            whole,
        })
    }

    /// Sets the limit in bytes.
    pub fn set_max(&self, max: Option<u64>) {
        let max = max.and_then(|max| max.try_into().ok());
        self.max.store(max.unwrap_or(i64::MAX), Relaxed);
    }

    /// Returns the bytes that are counted.
    pub fn n_bytes(&self) -> u64 {
        self.used.load(Relaxed).try_into().unwrap_or(0)
    }

    /// Returns the most bytes that were ever counted.
    pub fn peak(&self) -> u64 {
        self.peak.load(Relaxed).try_into().unwrap_or(0)
    }

    /// Fails unless a request may grow by `n_bytes` to `total`.
    pub(super) fn check(&self, total: i64, n_bytes: i64) -> Result<(), MemoryExceeded> {
        let max = self.max.load(Relaxed);
        if total > max {
            return Err(MemoryExceeded::Alone);
        }
        if self.used.load(Relaxed).saturating_add(n_bytes) > max {
            return Err(MemoryExceeded::Together);
        }
        (self.whole.as_ref()).map_or(Ok(()), |whole| whole.check(total, n_bytes))
    }

    pub(super) fn add(&self, n_bytes: i64) {
        let used = self.used.fetch_add(n_bytes, Relaxed) + n_bytes;
        self.peak.fetch_max(used, Relaxed);
        if let Some(whole) = &self.whole {
            whole.add(n_bytes);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::MemoryLimits;

    #[test]
    fn the_requests_of_a_share_have_one_limit_which_others_do_not_have() {
        let (limits, team) = (MemoryLimits::new(None, 1 << 20), MemoryShare::new(None));
        team.set_max(Some(100));
        let query = MemoryShare::new(Some(Arc::clone(&team)));
        let [first, second] =
            [&query, &team].map(|own| limits.new_request_in(Some(Arc::clone(own))));
        assert_eq!(first.reserve(101), Err(MemoryExceeded::Alone));
        assert_eq!(first.reserve(60), Ok(()));
        assert_eq!(second.reserve(60), Err(MemoryExceeded::Together));
        assert_eq!(limits.new_request().reserve(500), Ok(()));
        drop(first);
        assert_eq!(second.reserve(60), Ok(()));
        assert_eq!((query.n_bytes(), query.peak(), team.n_bytes()), (0, 60, 60));
    }
}
