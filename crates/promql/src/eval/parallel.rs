//! Processes the series of a selection on several threads.
//!
//! ```text
//! parts of the source ─┬─> calling thread: part 0, part 2, … ─┐
//!                      └─> other threads:  part 1, part 3, … ─┴─> results, in the order of the source
//! ```
use std::{
    collections::BTreeMap,
    sync::{Condvar, Mutex, MutexGuard, PoisonError},
    thread,
};

use model::{Labels, Series};

use super::{EvalResult, Evaluator};
use crate::error::EvalError;

/// The number of samples and steps that justify one more thread, whose start takes tens of microseconds.
const SAMPLES_PER_THREAD: usize = 1 << 15;
/// The work for a series apart from its samples, as a number of samples. It dominates instant queries.
const SERIES_OVERHEAD: usize = 96;
/// How many parts per thread may wait in memory for the calling thread to consume them.
const MAX_PARTS_AHEAD: usize = 4;

/// The results of the series of one part.
type PartResult<T> = Result<Vec<(Labels, T)>, EvalError>;

impl Evaluator<'_> {
    /// Applies `map` to each series of a selection and passes the results to `consume`, in the order of the source.
    ///
    /// `map` runs on several threads if the selection is large. Each thread has its own state, created by
    /// `new_state`. `n_steps` is the number of values that `map` computes per series.
    pub(super) fn map_selection<S, T: Send>(
        &self,
        selection: usize,
        n_steps: usize,
        new_state: impl Fn() -> S + Sync,
        map: impl Fn(&mut S, &Series) -> T + Sync,
        mut consume: impl FnMut(Labels, T) -> EvalResult,
    ) -> EvalResult {
        let (source, check) = (self.source, self.check);
        let size = source.size(selection);
        let n_values = size.n_samples + size.n_series.saturating_mul(n_steps + SERIES_OVERHEAD);
        let n_threads = (n_values / SAMPLES_PER_THREAD)
            .min(size.n_parts)
            .clamp(1, self.options.threads.get());
        if n_threads == 1 {
            let mut state = new_state();
            return (0..size.n_parts).try_for_each(|part| {
                self.check()?;
                source.visit_part(selection, part, &mut |series| {
                    consume(series.labels.clone(), map(&mut state, series))
                })
            });
        }
        let queue = PartQueue::new(size.n_parts, MAX_PARTS_AHEAD * n_threads);
        let map_part = |state: &mut S, part: usize| -> PartResult<T> {
            check(0)?;
            let mut results = Vec::new();
            source.visit_part(selection, part, &mut |series| {
                results.push((series.labels.clone(), map(state, series)));
                Ok(())
            })?;
            Ok(results)
        };
        thread::scope(|scope| {
            // Stops the other threads on every return from this scope, errors included.
            let _close = CloseOnDrop(&queue);
            for _ in 1..n_threads {
                scope.spawn(|| {
                    let _close = CloseOnPanic(&queue);
                    let mut state = new_state();
                    while let Some(part) = queue.next_part() {
                        let result = map_part(&mut state, part);
                        queue.complete(part, result);
                    }
                });
            }
            let mut state = new_state();
            for part in 0..size.n_parts {
                let results = loop {
                    match queue.result_of(part) {
                        ResultOrWork::Result(results) => break results,
                        ResultOrWork::Work(other) => {
                            let results = map_part(&mut state, other);
                            queue.complete(other, results);
                        }
                        // Another thread panicked. Leaving the scope propagates the panic.
                        ResultOrWork::Closed => return Ok(()),
                    }
                };
                for (labels, value) in results? {
                    consume(labels, value)?;
                }
            }
            Ok(())
        })
    }
}

/// Distributes the parts of a selection over threads and collects their results.
struct PartQueue<T> {
    state: Mutex<QueueState<T>>,
    changed: Condvar,
    n_parts: usize,
    /// How far threads may run ahead of the calling thread, in parts.
    max_ahead: usize,
}

struct QueueState<T> {
    /// The first part that no thread has started.
    next_to_start: usize,
    /// The part that the calling thread consumes next.
    next_to_consume: usize,
    /// Results that the calling thread has not consumed yet, by part.
    results: BTreeMap<usize, PartResult<T>>,
    closed: bool,
}

/// What the calling thread does next while it waits for the result of a part.
enum ResultOrWork<T> {
    /// The result is available.
    Result(PartResult<T>),
    /// Another thread works on the result; meanwhile this part can be processed.
    Work(usize),
    /// There will be no result.
    Closed,
}

impl<T> PartQueue<T> {
    fn new(n_parts: usize, max_ahead: usize) -> Self {
        Self {
            state: Mutex::new(QueueState {
                next_to_start: 0,
                next_to_consume: 0,
                results: BTreeMap::new(),
                closed: false,
            }),
            changed: Condvar::new(),
            n_parts,
            max_ahead,
        }
    }

    fn lock(&self) -> MutexGuard<'_, QueueState<T>> {
        // No code panics while it holds the lock.
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn wait<'g>(&self, state: MutexGuard<'g, QueueState<T>>) -> MutexGuard<'g, QueueState<T>> {
        let result = self.changed.wait(state);
        result.unwrap_or_else(PoisonError::into_inner)
    }

    /// Assigns the next part, unless all are assigned or it is too far ahead.
    fn assign_part(&self, state: &mut QueueState<T>) -> Option<usize> {
        let may_start = state.next_to_start < self.n_parts
            && state.next_to_start < state.next_to_consume + self.max_ahead;
        may_start.then(|| {
            state.next_to_start += 1;
            state.next_to_start - 1
        })
    }

    /// Returns a part to process, or `None` if no part is left. Blocks while the next part is too far ahead.
    fn next_part(&self) -> Option<usize> {
        let mut state = self.lock();
        loop {
            if state.closed || state.next_to_start >= self.n_parts {
                return None;
            }
            if let Some(part) = self.assign_part(&mut state) {
                return Some(part);
            }
            state = self.wait(state);
        }
    }

    /// Returns the result of `part`, or another part to process in the meantime. Blocks if there is neither.
    fn result_of(&self, part: usize) -> ResultOrWork<T> {
        let mut state = self.lock();
        if state.next_to_consume != part {
            state.next_to_consume = part;
            self.changed.notify_all();
        }
        loop {
            if let Some(result) = state.results.remove(&part) {
                return ResultOrWork::Result(result);
            }
            if state.closed {
                return ResultOrWork::Closed;
            }
            if let Some(other) = self.assign_part(&mut state) {
                return ResultOrWork::Work(other);
            }
            state = self.wait(state);
        }
    }

    /// Stores the result of a part.
    fn complete(&self, part: usize, result: PartResult<T>) {
        self.lock().results.insert(part, result);
        self.changed.notify_all();
    }

    /// Makes all threads stop after their current part.
    fn close(&self) {
        self.lock().closed = true;
        self.changed.notify_all();
    }
}

struct CloseOnDrop<'q, T>(&'q PartQueue<T>);

impl<T> Drop for CloseOnDrop<'_, T> {
    fn drop(&mut self) {
        self.0.close();
    }
}

struct CloseOnPanic<'q, T>(&'q PartQueue<T>);

impl<T> Drop for CloseOnPanic<'_, T> {
    fn drop(&mut self) {
        if thread::panicking() {
            self.0.close();
        }
    }
}
