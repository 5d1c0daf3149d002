//! Processes the series of a selection on rayon's threads, which all queries share.
//!
//! ```text
//! parts of the source -> windows ─┬─> the pool maps the next window
//!                                 └─> the calling thread consumes the previous one, in the order of the source
//! ```
use model::{Labels, Series};
use rayon::prelude::*;

use super::{EvalResult, Evaluator};
use crate::error::EvalError;

/// The number of samples and steps that justify another thread. They take about a millisecond, beside which its waking costs little.
const SAMPLES_PER_THREAD: usize = 1 << 17;
/// The work for a series apart from its samples, as a number of samples. It dominates instant queries.
const SERIES_OVERHEAD: usize = 96;
/// A window has at least this many parts and samples for each thread. Other queries get the pool between two windows.
const WINDOW_PARTS: usize = 4;
const WINDOW_SAMPLES: usize = 1 << 17;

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
            .clamp(1, self.plan.options.threads.get());
        if n_threads == 1 {
            let mut state = new_state();
            return (0..size.n_parts).try_for_each(|part| {
                self.check()?;
                source.visit_part(selection, part, &mut |series| {
                    consume(series.labels.clone(), map(&mut state, series))
                })
            });
        }
        let map_part = |state: &mut S, part: usize| -> PartResult<T> {
            check(0)?;
            let mut results = Vec::with_capacity(size.n_series.div_ceil(size.n_parts));
            source.visit_part(selection, part, &mut |series| {
                results.push((series.labels.clone(), map(state, series)));
                Ok(())
            })?;
            // Counts the memory of the results before the thread works for another query.
            check(0).map(|()| results)
        };
        let mut consume_all = |parts: Vec<Vec<(Labels, T)>>| {
            let mut all = parts.into_iter().flatten();
            all.try_for_each(|(labels, value)| consume(labels, value))
        };
        let window = n_threads * WINDOW_PARTS.max(WINDOW_SAMPLES / n_values.div_ceil(size.n_parts));
        let mut mapped = Vec::new();
        for first in (0..size.n_parts).step_by(window) {
            let parts = (first..size.n_parts.min(first + window)).into_par_iter();
            let mut next = Vec::new();
            rayon::in_place_scope(|scope| {
                scope.spawn(|_| {
                    parts
                        .map_init(&new_state, &map_part)
                        .collect_into_vec(&mut next)
                });
                consume_all(mapped)
            })?;
            mapped = next.into_iter().collect::<Result<_, _>>()?;
        }
        consume_all(mapped)
    }
}
