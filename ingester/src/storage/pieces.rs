//! Admits the pieces of repair, scrubbing and imports, so that many of them at once do not exceed the memory limit.
//!
//! A piece starts at once if it fits beside the resident memory and the other pieces. Otherwise it waits for its turn in a queue that runs one
//! piece at a time. So this work slows down when memory is short, but it neither fails nor takes the room of scrapes and queries.
use std::sync::{
    Arc,
    atomic::{AtomicU64, Ordering::Relaxed},
};

use runtime::ProcessMemory;
use tokio::sync::{Mutex, OwnedMutexGuard};

/// The memory that is reserved for a piece, with its labels and its copies in messages.
const PIECE_BYTES: u64 = 128 << 20;
/// Pieces that do not wait leave one of this many parts of the limit free.
const HEADROOM_PARTS: u64 = 4;

/// What a piece waits for while it runs.
#[derive(Clone, Copy, Debug)]
pub(crate) enum PieceKind {
    /// Nothing but the disk of this ingester.
    Local,
    /// The ingester that receives it, where it becomes a local piece. With one queue for both kinds, two ingesters could wait for each other.
    Sent,
}

/// The pieces that are running, and the queues of the others.
#[derive(Debug)]
pub(crate) struct Pieces {
    memory: Arc<ProcessMemory>,
    n_running: Arc<AtomicU64>,
    local: Arc<Mutex<()>>,
    sent: Arc<Mutex<()>>,
}

/// The memory of one piece. It is released on drop.
#[derive(Debug)]
pub(crate) struct Reservation {
    n_running: Arc<AtomicU64>,
    _turn: Option<OwnedMutexGuard<()>>,
}

impl Pieces {
    pub(crate) fn new(memory: Arc<ProcessMemory>) -> Self {
        Self {
            memory,
            n_running: Arc::default(),
            local: Arc::default(),
            sent: Arc::default(),
        }
    }

    /// Waits until a piece may start.
    pub(crate) async fn reserve(&self, kind: PieceKind) -> Reservation {
        let fits = |n_others: u64| {
            let headroom = self.memory.limit().unwrap_or(0) / HEADROOM_PARTS;
            let n_bytes = (n_others + 1) * PIECE_BYTES + headroom;
            self.memory
                .has_room_for(n_bytes.try_into().ok()?)
                .then_some(n_others + 1)
        };
        let mut turn = None;
        if self.n_running.try_update(Relaxed, Relaxed, fits).is_err() {
            let queue = match kind {
                PieceKind::Local => &self.local,
                PieceKind::Sent => &self.sent,
            };
            turn = Some(Arc::clone(queue).lock_owned().await);
            self.n_running.fetch_add(1, Relaxed);
        }
        Reservation {
            n_running: Arc::clone(&self.n_running),
            _turn: turn,
        }
    }
}

impl Drop for Reservation {
    fn drop(&mut self) {
        self.n_running.fetch_sub(1, Relaxed);
    }
}

#[cfg(test)]
mod tests {
    use futures::FutureExt as _;

    use super::*;

    #[test]
    fn without_room_one_piece_of_each_kind_runs() {
        let pieces = Pieces::new(ProcessMemory::limited_to(PIECE_BYTES).into());
        let start = |kind| pieces.reserve(kind).now_or_never();
        let (local, sent) = (start(PieceKind::Local), start(PieceKind::Sent));
        assert!(local.is_some() && sent.is_some());
        assert!(start(PieceKind::Local).is_none() && start(PieceKind::Sent).is_none());
        drop(local);
        assert!(start(PieceKind::Local).is_some());
    }

    #[test]
    fn pieces_run_together_until_they_fill_three_quarters_of_the_limit() {
        let pieces = Pieces::new(ProcessMemory::limited_to(1024 * PIECE_BYTES).into());
        let start = || pieces.reserve(PieceKind::Sent).now_or_never();
        let running = Vec::from_iter(std::iter::from_fn(start).take(2000));
        assert!((600..768).contains(&running.len()), "{}", running.len());
        drop(running);
        assert_eq!(pieces.n_running.load(Relaxed), 0);
    }
}
