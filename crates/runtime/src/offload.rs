//! Runs blocking and CPU-bound work off the reactor.
use std::{any::Any, num::NonZeroUsize, thread::available_parallelism, time::Duration};

use futures::future::BoxFuture;

/// Where blocking and CPU-bound work runs.
#[derive(Clone, Copy, Debug)]
pub enum Offload {
    /// On tokio's blocking threads.
    Threads,
    /// On the caller's thread, at once: the order of events in a simulation must not depend on threads.
    Inline,
    /// As [`Self::Inline`], but through a function that returns how long the work would have taken on a slow machine.
    /// The caller gets the result after that time.
    Simulated(fn(&mut dyn FnMut()) -> Duration),
}

impl Offload {
    /// Returns where to run work of known size: `is_small` work, which takes at most tens of microseconds, runs inline, since
    /// waking another thread would take longer.
    #[must_use]
    pub fn unless(self, is_small: bool) -> Self {
        if is_small { Self::Inline } else { self }
    }

    /// Returns the number of threads over which one piece of work may be spread. It reads the files of control groups.
    pub fn n_threads(self) -> NonZeroUsize {
        match self {
            Self::Threads => available_parallelism().unwrap_or(NonZeroUsize::MIN),
            Self::Inline | Self::Simulated(_) => NonZeroUsize::MIN,
        }
    }

    /// Runs `work` and returns its result. A panic continues in the caller.
    pub async fn run<T: Send + 'static>(self, work: impl FnOnce() -> T + Send + 'static) -> T {
        match self {
            Self::Inline => work(),
            Self::Threads | Self::Simulated(_) => {
                let result = self.run_erased(Box::new(|| Box::new(work()))).await;
                *result.downcast().expect("the work returns a T")
            }
        }
    }

    /// The types are erased, because tokio's task is compiled anew for each type.
    fn run_erased(self, work: AnyWork) -> BoxFuture<'static, AnyResult> {
        let Self::Simulated(measure) = self else {
            return on_thread(work);
        };
        let (mut work, mut result) = (Some(work), None);
        let duration = measure(&mut || result = work.take().map(|work| work()));
        Box::pin(async move {
            if !duration.is_zero() {
                tokio::time::sleep(duration).await;
            }
            result.expect("the simulation runs the work once")
        })
    }
}

type AnyResult = Box<dyn Any + Send>;
type AnyWork = Box<dyn FnOnce() -> AnyResult + Send>;

/// Runs `work` on a blocking thread.
fn on_thread(work: AnyWork) -> BoxFuture<'static, AnyResult> {
    Box::pin(async move {
        match tokio::task::spawn_blocking(work).await {
            Ok(result) => result,
            Err(error) => match error.try_into_panic() {
                Ok(panic) => std::panic::resume_unwind(panic),
                // The runtime is shutting down: nobody waits for the result.
                Err(_) => std::future::pending().await,
            },
        }
    })
}
