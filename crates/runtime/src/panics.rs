//! Counts the panics of the process, and turns those of one request into an error.
use std::{
    any::Any,
    panic::{self, AssertUnwindSafe},
    sync::LazyLock,
};

use futures::{FutureExt as _, TryFutureExt as _};
use prometheus_client::metrics::counter::Counter;

/// Counts all panics from its first use on, whichever task or thread has them.
pub(crate) static PANICS: LazyLock<Counter> = LazyLock::new(|| {
    let counter = Counter::default();
    let counted = counter.clone();
    let print = panic::take_hook();
    panic::set_hook(Box::new(move |info| {
        counted.inc();
        print(info);
    }));
    counter
});

/// A panic that was caught. Its text begins as that of a panic in Prometheus' engine.
#[derive(Debug, thiserror::Error)]
#[error(
    "unexpected error: this is a bug in Pleiades, please report it with the log of this process"
)]
pub struct Panicked;

/// Runs `work`, and fails if it panics.
///
/// The message of the panic goes only to standard error, since it may quote the series of another team.
pub fn catch_panic<F: Future>(work: F) -> impl Future<Output = Result<F::Output, Panicked>> {
    let caught = AssertUnwindSafe(work).catch_unwind();
    caught.map_err(|_: Box<dyn Any + Send>| Panicked)
}
