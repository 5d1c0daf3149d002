//! Applies a range function to all windows of a series.
use std::borrow::Cow;

use model::Labels;

use super::{
    mixed,
    samples::SeriesSamples,
    thinned::{self, Correction, OmittedCounts},
    window::{Window, WindowFunction},
    windows::{FloatWindows, WindowIndexes, for_each_window},
};
use crate::{
    annotations::Notes,
    error::EvalError,
    eval::{Check, EvalResult, column::Column, grid::Grid, sample_stats::WindowSizes},
    plan::tree::RangeCall,
};

/// A call with its evaluated parameters, shared by all threads.
pub(super) struct CallContext<'c> {
    pub(super) call: &'c RangeCall,
    /// The scalar parameters, each with a value per step.
    pub(super) params: &'c [Vec<f64>],
    pub(super) grid: Grid,
    pub(super) check: &'c Check<'c>,
}

impl<'c> CallContext<'c> {
    /// Returns the function of the call, with the state that one thread needs.
    pub(super) fn new_function(&self) -> Box<dyn SeriesFunction + 'c> {
        let edges = self.call.matrix.edges;
        self.call.function.instantiate(edges, self.params)
    }
}

/// The result of a function for one series.
pub(super) struct SeriesResult {
    pub(super) column: Column,
    pub(super) sizes: WindowSizes,
    pub(super) notes: Notes,
}

/// A range function that is applied to one series after the other.
///
/// The loop over the windows is compiled for each function, because a dynamic call per window would cost as much as
/// the function itself.
pub(super) trait SeriesFunction {
    /// Returns the value for each window of a series.
    fn evaluate(
        &mut self,
        context: &CallContext<'_>,
        labels: &Labels,
        samples: &SeriesSamples<'_>,
    ) -> Result<SeriesResult, EvalError>;
}

/// Applies a function of windows to each window of a series.
pub(super) struct WindowLoop<F> {
    function: F,
    indexes: WindowIndexes,
    omitted: OmittedCounts,
    /// The sizes of the windows of a series of floats with the current `indexes`.
    earlier: Option<WindowSizes>,
}

impl<'f, F: WindowFunction + 'f> WindowLoop<F> {
    pub(super) fn boxed(function: F) -> Box<dyn SeriesFunction + 'f> {
        Box::new(Self {
            function,
            indexes: WindowIndexes::default(),
            omitted: OmittedCounts::default(),
            earlier: None,
        })
    }
}

impl<F: WindowFunction> SeriesFunction for WindowLoop<F> {
    fn evaluate(
        &mut self,
        context: &CallContext<'_>,
        labels: &Labels,
        samples: &SeriesSamples<'_>,
    ) -> Result<SeriesResult, EvalError> {
        let (grid, check) = (context.grid, context.check);
        let (matrix, mixed) = (&context.call.matrix, context.call.mixed);
        let Self {
            function,
            indexes,
            omitted,
            earlier,
        } = self;
        let same_windows = indexes.update(matrix, grid, samples) & omitted.update(samples);
        function.start_series(&samples.floats, same_windows);
        let mut notes = Notes::default();
        let has_starts = !samples.starts.is_empty() && mixed.uses_starts();
        let is_plain = samples.histograms.is_empty() && !has_starts;
        if !same_windows {
            *earlier = None;
        }
        let windows = FloatWindows {
            op: matrix,
            grid,
            floats: &samples.floats,
            indexes,
            omitted,
        };
        if let Some(counters) = samples.counters {
            let kind = context.call.counter_rate();
            return Ok(SeriesResult {
                column: counters.rates(kind.expect("only rates ask for columns"), &windows),
                sizes: counters.sizes(&windows),
                notes,
            });
        }
        if is_plain && let Some(column) = function.column(&windows) {
            let sizes = earlier.get_or_insert_with(|| windows.sizes()).clone();
            return Ok(SeriesResult {
                column,
                sizes,
                notes,
            });
        }
        let mut column = Column::over(indexes.steps.clone());
        // Most series have floats only. Their loop does not check for anything else.
        let sizes = if is_plain && !samples.omitted.is_empty() {
            let correction = Correction::new(context.call, samples);
            let floats = thinned::floats(context.call, samples);
            let samples = &SeriesSamples {
                floats,
                histograms: Cow::default(),
                ..*samples
            };
            let mut total = 0;
            let mut sizes = for_each_window(
                matrix,
                grid,
                labels,
                samples,
                indexes,
                check,
                |mut window| {
                    window.n_omitted = omitted.among(window.first_index..window.end_index());
                    total += window.n_omitted;
                    if let Some(value) = correction.value(function, window)? {
                        column.set_float(window.step, value);
                    }
                    Ok(())
                },
            )?;
            sizes.add_omitted(total);
            Ok(sizes)
        } else if is_plain {
            for_each_window(matrix, grid, labels, samples, indexes, check, |window| {
                set_float(function, window, &mut column)
            })
        } else {
            for_each_window(matrix, grid, labels, samples, indexes, check, |window| {
                if window.histograms.is_empty() && !has_starts {
                    return set_float(function, window, &mut column);
                }
                let step = window.step;
                let value = mixed::value(mixed, matrix.edges, function, window, &mut notes)?;
                if let Some(value) = value {
                    column.set_value(step, value);
                }
                Ok(())
            })
        }?;
        Ok(SeriesResult {
            column,
            sizes,
            notes,
        })
    }
}

/// Stores the value of a window that has floats only.
// Inlined because a call would write the window to memory, for each of millions of windows.
#[inline(always)]
fn set_float(
    function: &mut impl WindowFunction,
    window: Window<'_>,
    column: &mut Column,
) -> EvalResult {
    let step = window.step;
    if let Some(value) = function.value(window)? {
        column.set_float(step, value);
    }
    Ok(())
}
