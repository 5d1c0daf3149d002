//! Cancels work off the reactor when its caller is gone.
use std::sync::{
    Arc,
    atomic::{AtomicBool, Ordering},
};

/// Whether work was canceled. Clones share the state.
#[derive(Clone, Debug, Default)]
pub struct Canceled(Arc<AtomicBool>);

impl Canceled {
    /// Returns true once the work was canceled.
    pub fn get(&self) -> bool {
        self.0.load(Ordering::Relaxed)
    }

    /// Returns a guard for the caller, which cancels the work when it is dropped.
    pub fn on_drop(&self) -> CancelOnDrop {
        CancelOnDrop(self.clone())
    }
}

/// Cancels work when it is dropped.
#[derive(Debug)]
pub struct CancelOnDrop(Canceled);

impl Drop for CancelOnDrop {
    fn drop(&mut self) {
        self.0.0.store(true, Ordering::Relaxed);
    }
}
