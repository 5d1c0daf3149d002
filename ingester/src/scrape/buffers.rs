//! Buffers for pages. A page is in memory only from its first byte until its row is stored, so all targets share a few
//! buffers.
use parking_lot::Mutex;

/// The maximum total capacity of idle buffers in bytes.
const MAX_IDLE_BYTES: usize = 4 << 20;

/// A pool of buffers.
#[derive(Debug, Default)]
pub(crate) struct PageBuffers {
    idle: Mutex<IdleBuffers>,
}

#[derive(Debug, Default)]
struct IdleBuffers {
    /// A stack: the memory of the last buffer is most likely still in the processor's cache.
    buffers: Vec<Vec<u8>>,
    /// Their total capacity.
    n_bytes: usize,
}

impl PageBuffers {
    /// Returns an empty buffer for a page of about `page_len` bytes.
    pub(crate) fn take(&self, page_len: usize) -> Vec<u8> {
        let mut buffer = {
            let mut idle = self.idle.lock();
            let buffer = idle.buffers.pop().unwrap_or_default();
            idle.n_bytes -= buffer.capacity();
            buffer
        };
        // Pages grow slowly: the margin avoids a reallocation.
        buffer.reserve(page_len + page_len / 16);
        buffer
    }

    /// Returns `buffer` to the pool.
    pub(crate) fn put(&self, mut buffer: Vec<u8>) {
        buffer.clear();
        let mut idle = self.idle.lock();
        if buffer.capacity() > 0 && idle.n_bytes + buffer.capacity() <= MAX_IDLE_BYTES {
            idle.n_bytes += buffer.capacity();
            idle.buffers.push(buffer);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn buffers_are_reused_up_to_the_maximum_capacity() {
        let buffers = PageBuffers::default();
        let mut first = buffers.take(1000);
        assert!(first.capacity() >= 1000);
        first.extend([1; 10]);
        let memory = first.as_ptr();
        buffers.put(first);
        let second = buffers.take(500);
        assert_eq!((second.as_ptr(), second.len()), (memory, 0));
        buffers.put(Vec::with_capacity(MAX_IDLE_BYTES + 1));
        assert!(buffers.take(0).capacity() <= MAX_IDLE_BYTES);
    }
}
