//! Runs the tasks of HTTP/2 streams without waking a second thread for each message.
//!
//! When `hyper` sends a message, `h2` wakes the task that is sending it. Tokio takes such a wakeup for a yield, and wakes another
//! worker thread, which finds nothing to do. For a small call, that costs a fifth of the CPU time.
use std::{
    pin::pin,
    sync::Arc,
    task::{Context, Poll, Wake, Waker},
};

use parking_lot::Mutex;

/// A future that keeps waking itself yields after this many polls, so that other tasks run.
const MAX_POLLS: usize = 2;

/// Spawns tasks that are polled again at once if they are woken while they run.
#[derive(Clone, Copy)]
pub(crate) struct StreamExecutor;

impl<F: Future<Output = ()> + Send + 'static> hyper::rt::Executor<F> for StreamExecutor {
    fn execute(&self, future: F) {
        tokio::spawn(absorb_wakeups(Box::pin(future)));
    }
}

/// Passes a wakeup on to the task only while the task waits.
struct Relay(Mutex<TaskState>);

enum TaskState {
    Running,
    Woken,
    Waiting(Waker),
}

impl Wake for Relay {
    fn wake(self: Arc<Self>) {
        let state = std::mem::replace(&mut *self.0.lock(), TaskState::Woken);
        if let TaskState::Waiting(task) = state {
            task.wake();
        }
    }
}

async fn absorb_wakeups(future: impl Future<Output = ()>) {
    let relay = Arc::new(Relay(Mutex::new(TaskState::Running)));
    let (waker, mut future) = (Waker::from(Arc::clone(&relay)), pin!(future));
    let poll = |task: &mut Context<'_>| {
        for _ in 0..MAX_POLLS {
            *relay.0.lock() = TaskState::Running;
            let polled = future.as_mut().poll(&mut Context::from_waker(&waker));
            if polled.is_ready() {
                return polled;
            }

            let mut state = relay.0.lock();
            if matches!(*state, TaskState::Running) {
                *state = TaskState::Waiting(task.waker().clone());
                return Poll::Pending;
            }
        }
        task.waker().wake_by_ref();
        Poll::Pending
    };
    std::future::poll_fn(poll).await;
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};

    use super::*;

    #[derive(Default)]
    struct Wakeups(AtomicUsize);

    impl Wake for Wakeups {
        fn wake(self: Arc<Self>) {
            self.0.fetch_add(1, Relaxed);
        }
    }

    #[test]
    fn only_the_first_wakeup_during_a_poll_is_absorbed() {
        for (n_own, n_passed) in [(0, 0), (1, 0), (2, 1), (100, 1)] {
            let (wakeups, last_waker) = (Arc::new(Wakeups::default()), Mutex::new(None));
            let mut n_polls = 0;
            let future = std::future::poll_fn(|cx| {
                if n_polls < n_own {
                    cx.waker().wake_by_ref();
                }
                n_polls += 1;
                *last_waker.lock() = Some(cx.waker().clone());
                Poll::Pending
            });
            let (waker, mut task) = (Arc::clone(&wakeups).into(), pin!(absorb_wakeups(future)));
            let polled = task.as_mut().poll(&mut Context::from_waker(&waker));
            assert!(polled.is_pending());
            assert_eq!(wakeups.0.load(Relaxed), n_passed);

            // A later wakeup is never lost.
            last_waker.lock().take().unwrap().wake();
            assert_eq!(wakeups.0.load(Relaxed), 1);
        }
    }
}
