//! Counts the memory of an evaluation. The allocator knows how much each thread has allocated and freed, so that nothing is forgotten.
use std::{
    cell::Cell,
    sync::atomic::{AtomicI64, Ordering::Relaxed},
};

use tikv_jemalloc_ctl::thread::{ThreadLocal, allocatedp, deallocatedp};

use crate::RequestMemory;

/// What a thread has allocated is added to the memory of its request when it exceeds this.
const GRANULARITY: i64 = 1 << 20;

/// Adds the allocations of the current thread, and of the threads that it starts, to the memory of a request.
pub struct AllocationCounter<'m> {
    memory: &'m RequestMemory,
    /// The bytes that the last check reserved, so that concurrent queries do not count on the same free memory.
    reserved: AtomicI64,
}

impl<'m> AllocationCounter<'m> {
    /// Begins to count on the current thread.
    pub fn start(memory: &'m RequestMemory) -> Self {
        COUNTED.set(allocated_by_thread());
        Self {
            memory,
            reserved: AtomicI64::new(0),
        }
    }

    /// Counts what this thread has allocated and freed. Returns whether it may allocate `n_bytes` more.
    pub fn check(&self, n_bytes: usize) -> bool {
        let new = allocated_by_thread() - COUNTED.get();
        if new.abs() < GRANULARITY && n_bytes < GRANULARITY as usize {
            return true;
        }
        self.update();
        let is_allowed = self.memory.reserve(n_bytes).is_ok();
        if is_allowed {
            self.reserved.fetch_add(n_bytes as i64, Relaxed);
        }
        is_allowed
    }

    /// Replaces the reserved bytes by the allocated ones.
    fn update(&self) {
        let allocated = allocated_by_thread();
        let new = allocated - COUNTED.replace(allocated);
        self.memory.add(new - self.reserved.swap(0, Relaxed));
    }
}

impl Drop for AllocationCounter<'_> {
    fn drop(&mut self) {
        self.update();
    }
}

thread_local! {
    /// The part of [`allocated_by_thread`] that was added to a request. A thread of the pool counts for the request that checks next.
    static COUNTED: Cell<i64> = const { Cell::new(0) };
    /// The bytes that this thread has allocated, and those that it has freed. `None` without jemalloc.
    static COUNTERS: Option<(ThreadLocal<u64>, ThreadLocal<u64>)> =
        allocatedp::read().ok().zip(deallocatedp::read().ok());
}

/// Returns the bytes that this thread has allocated, less those that it has freed.
fn allocated_by_thread() -> i64 {
    COUNTERS.with(|counters| match counters {
        Some((allocated, freed)) => allocated.get().wrapping_sub(freed.get()).cast_signed(),
        None => 0,
    })
}

#[cfg(test)]
mod tests {
    use std::hint::black_box;

    use super::*;
    use crate::MemoryLimits;

    #[test]
    fn the_memory_of_a_thread_is_counted_until_it_is_freed() {
        let limits = MemoryLimits::new(Some(100 << 20), 150 << 20);
        let (request, other) = (limits.new_request(), limits.new_request());
        let counter = AllocationCounter::start(&request);
        assert!(counter.check(90 << 20));
        assert!(other.reserve(90 << 20).is_err());
        let data = black_box(vec![1_u8; 60 << 20]);
        assert!(counter.check(30 << 20));
        assert!(!counter.check(50 << 20));
        drop(data);
        assert!(counter.check(90 << 20));
        drop(counter);
        assert!(other.reserve(90 << 20).is_ok());
    }
}
