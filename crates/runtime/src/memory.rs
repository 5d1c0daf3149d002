//! Limits the memory of concurrent requests, of each one and of all together.
//!
//! A request may take a multiple of the memory that it leaves free, as a queue does in the shared buffer of a network switch. So the
//! largest requests fail first, and there is room left for smaller ones.
mod resident;
mod share;

use std::sync::{
    Arc,
    atomic::{AtomicI64, Ordering::Relaxed},
};

pub use self::{
    resident::{ProcessMemory, available_memory},
    share::MemoryShare,
};

/// A request may take this many times the memory that remains free.
const USED_PER_FREE: i64 = 8;
/// A request that takes at most one of this many parts of the total limit does not fail because of others.
const GUARANTEED_PARTS: i64 = 1024;
/// The resident memory is checked when a request has changed by this many bytes, since that takes system calls.
const CHECK_STEP: u64 = 1 << 20;

/// Why a request may not take more memory.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MemoryExceeded {
    /// The request exceeds its own limit, or needs most of the total. A retry will not help.
    Alone,
    /// Other requests use the memory. A retry may succeed.
    Together,
}

/// The memory that requests of one kind share.
#[derive(Debug)]
pub struct MemoryLimits {
    max_per_request: i64,
    max_total: i64,
    total: AtomicI64,
    process: Arc<ProcessMemory>,
    has_priority: bool,
}

impl MemoryLimits {
    /// Returns limits in bytes, in a process without a limit.
    pub fn new(max_per_request: Option<u64>, max_total: u64) -> Arc<Self> {
        Self::within(&Arc::default(), max_per_request, max_total)
    }

    /// Returns limits in bytes for requests that must also fit into `process`.
    pub fn within(
        process: &Arc<ProcessMemory>,
        max_per_request: Option<u64>,
        max_total: u64,
    ) -> Arc<Self> {
        let bytes = |n: u64| i64::try_from(n).unwrap_or(i64::MAX);
        let max_alone = bytes(max_total) / (USED_PER_FREE + 1) * USED_PER_FREE;
        Arc::new(Self {
            max_per_request: max_per_request.map_or(i64::MAX, bytes).min(max_alone),
            max_total: bytes(max_total),
            total: AtomicI64::new(0),
            process: Arc::clone(process),
            has_priority: false,
        })
    }

    /// Returns limits of the same size for other requests, which may also use the room that large requests must leave in the process.
    pub fn with_priority(&self) -> Arc<Self> {
        Arc::new(Self {
            total: AtomicI64::new(0),
            process: Arc::clone(&self.process),
            has_priority: true,
            ..*self
        })
    }

    /// Returns true if these limits come from [`Self::with_priority`].
    pub const fn has_priority(&self) -> bool {
        self.has_priority
    }

    /// Begins to count the memory of another request.
    pub fn new_request(self: &Arc<Self>) -> RequestMemory {
        self.new_request_in(None)
    }

    /// Begins to count the memory of another request, which also counts in `share`.
    pub fn new_request_in(self: &Arc<Self>, share: Option<Arc<MemoryShare>>) -> RequestMemory {
        RequestMemory {
            limits: Arc::clone(self),
            share,
            used: AtomicI64::new(0),
            checked: AtomicI64::new(0),
        }
    }
}

/// The memory of one request. It is released on drop.
#[derive(Debug)]
pub struct RequestMemory {
    limits: Arc<MemoryLimits>,
    share: Option<Arc<MemoryShare>>,
    used: AtomicI64,
    /// The value of `used` at the last check of the resident memory.
    checked: AtomicI64,
}

impl RequestMemory {
    /// Counts `n_bytes` that the request is about to allocate.
    ///
    /// # Errors
    /// [`MemoryExceeded`]; nothing is counted then.
    pub fn reserve(&self, n_bytes: usize) -> Result<(), MemoryExceeded> {
        let n_bytes = i64::try_from(n_bytes).unwrap_or(i64::MAX);
        let used = self.used.load(Relaxed).saturating_add(n_bytes);
        let limits = &self.limits;
        if used > limits.max_per_request {
            return Err(MemoryExceeded::Alone);
        }
        if let Some(share) = &self.share {
            share.check(used, n_bytes)?;
        }
        let is_guaranteed = used <= limits.max_total / GUARANTEED_PARTS;
        let grow = |total: i64| {
            let total = total.checked_add(n_bytes)?;
            let free = limits.max_total.saturating_sub(total);
            (is_guaranteed || used <= free.saturating_mul(USED_PER_FREE)).then_some(total)
        };
        let grown = limits.total.try_update(Relaxed, Relaxed, grow);
        match grown {
            Ok(_) => {}
            // A request that grows in small steps runs into the others before it reaches its own limit.
            Err(_) if used > limits.max_total / 2 => return Err(MemoryExceeded::Alone),
            Err(_) => return Err(MemoryExceeded::Together),
        }
        self.count(n_bytes);
        if !is_guaranteed && used.abs_diff(self.checked.load(Relaxed)) >= CHECK_STEP {
            let fits_ahead =
                || limits.has_priority && limits.process.has_room_for(limits.total.load(Relaxed));
            limits
                .process
                .check(used)
                .or_else(|error| if fits_ahead() { Ok(()) } else { Err(error) })
                .inspect_err(|_| self.add(-n_bytes))?;
            self.checked.store(used, Relaxed);
        }
        Ok(())
    }

    /// Counts `n_bytes` that are allocated already, or that were freed if the number is negative.
    pub fn add(&self, n_bytes: i64) {
        self.limits.total.fetch_add(n_bytes, Relaxed);
        self.count(n_bytes);
    }

    /// Counts `n_bytes` everywhere but in the total of the limits.
    fn count(&self, n_bytes: i64) {
        self.used.fetch_add(n_bytes, Relaxed);
        self.limits.process.add(n_bytes);
        if let Some(share) = &self.share {
            share.add(n_bytes);
        }
    }

    /// Returns the bytes that are counted.
    pub fn n_bytes(&self) -> u64 {
        self.used.load(Relaxed).try_into().unwrap_or(0)
    }

    /// Returns true if the request takes more memory than it may.
    pub fn is_exceeded(&self) -> bool {
        self.reserve(0).is_err()
    }
}

impl Drop for RequestMemory {
    fn drop(&mut self) {
        self.add(-self.used.load(Relaxed));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_largest_request_fails_first() {
        let limits = MemoryLimits::new(None, 900);
        let (small, large) = (limits.new_request(), limits.new_request());
        assert_eq!(large.reserve(801), Err(MemoryExceeded::Alone));
        assert_eq!((large.reserve(750), small.reserve(100)), (Ok(()), Ok(())));
        assert_eq!(large.reserve(1), Err(MemoryExceeded::Alone));
        assert_eq!(small.reserve(50), Err(MemoryExceeded::Together));
        assert_eq!(small.reserve(10), Ok(()));
        drop(large);
        assert_eq!(small.reserve(690), Ok(()));
    }

    #[test]
    fn ever_smaller_requests_exceed_no_limit_and_keep_no_tiny_one_out() {
        let limits = MemoryLimits::new(None, 1 << 20);
        let admit = |n_bytes| {
            let request = limits.new_request();
            request.reserve(n_bytes).ok().map(|()| request)
        };
        let _admitted: Vec<_> = (1025..100_000).rev().filter_map(admit).collect();
        assert!(limits.total.load(Relaxed) <= 1 << 20);
        let tiny = [1024; 20].map(admit);
        assert!(tiny.iter().all(Option::is_some));
    }
}
