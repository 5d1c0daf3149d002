//! Evaluates a plan over the series of its source.
//!
//! Each operator processes one series at a time, over all steps of the query, and sends the resulting series to a
//! sink. Operators on single series therefore need little memory. Aggregations keep their groups; joins, sorts,
//! quantiles and operators that change labels keep their input.
//!
//! The query's sample limit counts what is kept. A series counts from its selector on, until an operator releases it. It takes memory and
//! time only for the steps from its first to its last value.
//!
//! Source: Prometheus, `promql/engine.go`.
mod aggregate;
pub(crate) mod arithmetic;
mod binary;
mod column;
mod dense;
mod edges;
pub(crate) mod functions;
mod grid;
mod histogram_accumulator;
mod histogram_stats;
mod label_map;
mod mean;
mod merge;
mod parallel;
mod profile;
mod quantile;
pub(crate) mod range;
mod result;
mod sample_stats;
mod select;
mod smooth;
mod step_set;
mod step_vec;

use std::cell::{Cell, RefCell};

use model::Labels;

use crate::{
    annotations::{Annotations, Note, Notes},
    ast::Span,
    error::EvalError,
    plan::{
        Plan,
        tree::{ScalarOp, VectorOp},
    },
    source::Source,
    value::QueryValue,
};
use column::{Column, EvalSeries};
pub(crate) use grid::Grid;
use profile::Profile;
use sample_stats::SampleStats;

use range::NameRemoval;
use select::SampleField;

pub use aggregate::evaluate_cut;
pub use profile::{Clock, SubexpressionCost};
pub use sample_stats::SampleCounts;

/// Success, or the error that ends the query.
type EvalResult = Result<(), EvalError>;

/// Decides whether an evaluation may go on; its error ends the evaluation.
///
/// It is called every few milliseconds from any of the evaluation's threads, and before allocations with their size in bytes.
pub type Check<'c> = dyn Fn(usize) -> EvalResult + Sync + 'c;

/// The memory that a column takes for each step, with the state of an aggregation or join.
const BYTES_PER_STEP: usize = 24;

/// Receives the series of a vector one at a time.
type Sink<'s> = dyn FnMut(EvalSeries) -> EvalResult + 's;

/// The result of a query with its annotations and statistics.
#[derive(Clone, Debug, PartialEq)]
pub struct Evaluation {
    /// The result.
    pub value: QueryValue,
    /// Warnings and infos.
    pub annotations: Annotations,
    /// The numbers of samples that the query read and held in memory.
    pub samples: SampleCounts,
    /// The cost of each of the plan's [parts](Plan::parts). Empty unless the evaluation has a clock.
    pub costs: Vec<SubexpressionCost>,
}

/// Evaluates `plan` over `source`, which provides the series of the plan's selections in the same order.
///
/// # Errors
/// [`EvalError`], with the error messages of Prometheus; those of `check`.
pub fn evaluate(
    plan: &Plan,
    source: &dyn Source,
    check: &Check<'_>,
) -> Result<Evaluation, EvalError> {
    evaluate_with(plan, source, check, None)
}

/// Evaluates `plan` like [`evaluate`], and measures the costs of its parts with `clock`, if there is one.
///
/// # Errors
/// Those of [`evaluate`].
pub fn evaluate_with<'a>(
    plan: &'a Plan,
    source: &'a dyn Source,
    check: &'a Check<'a>,
    clock: Option<&'a Clock<'a>>,
) -> Result<Evaluation, EvalError> {
    let grid = Grid::of(plan.steps, &plan.options);
    let evaluator = Evaluator::new(plan, grid, source, check, clock);
    let value = evaluator.root(plan, grid)?;
    let peak = evaluator.peak_samples.get();
    Ok(Evaluation {
        value,
        annotations: evaluator.annotations.into_inner(),
        samples: evaluator.sample_stats.into_counts(peak),
        costs: evaluator
            .profile
            .map(Profile::into_costs)
            .unwrap_or_default(),
    })
}

/// The state of one evaluation.
struct Evaluator<'a> {
    source: &'a dyn Source,
    plan: &'a Plan,
    check: &'a Check<'a>,
    /// Whether a join may see only some of its series, or see them in the order in which ingesters have sent them.
    has_divided_series: bool,
    /// The size of the largest column so far in bytes.
    largest_column: Cell<usize>,
    /// The number of samples in memory: the values of series, and the states of aggregations.
    current_samples: Cell<usize>,
    /// The maximum of `current_samples` so far.
    peak_samples: Cell<usize>,
    sample_stats: SampleStats,
    profile: Option<Profile<'a>>,
    annotations: RefCell<Annotations>,
}

impl<'a> Evaluator<'a> {
    fn new(
        plan: &'a Plan,
        grid: Grid,
        source: &'a dyn Source,
        check: &'a Check<'a>,
        clock: Option<&'a Clock<'a>>,
    ) -> Self {
        Self {
            source,
            plan,
            check,
            has_divided_series: (plan.cuts.iter().enumerate()).any(|(i, cut)| {
                (cut.is_join() || cut.keeps_series()) && !source.partials(i).is_empty()
            }),
            largest_column: Cell::new(0),
            current_samples: Cell::new(0),
            peak_samples: Cell::new(0),
            sample_stats: SampleStats::new(grid),
            profile: clock.map(|clock| Profile::new(&plan.parts, clock)),
            annotations: RefCell::default(),
        }
    }

    /// Evaluates `op` and sends the resulting series to `sink`.
    ///
    /// The label sets of the series are unique, and each series has a value at one step or more.
    fn vector(&self, op: &VectorOp, grid: Grid, sink: &mut Sink<'_>) -> EvalResult {
        self.begin(grid)?;
        let sink: &mut Sink<'_> = &mut |series| {
            self.check()?;
            sink(series)
        };
        match op {
            VectorOp::Select(select) if select.smoothed => self.select_smoothed(select, grid, sink),
            VectorOp::Select(select) => self.divided_select(select, grid, sink),
            VectorOp::SampleTimestamps(select) => {
                self.select_unnamed(select, grid, SampleField::Timestamp, sink)
            }
            VectorOp::StartTimestamps(_) if !self.plan.options.start_timestamps => Ok(()),
            VectorOp::StartTimestamps(select) => {
                self.select_unnamed(select, grid, SampleField::StartTimestamp, sink)
            }
            VectorOp::StepTimestamps(arg) => self.step_times(arg, grid, sink),
            VectorOp::Range(call) => {
                self.divided_range_call(call, NameRemoval::Required, grid, sink)
            }
            VectorOp::AbsentOverTime(matrix, labels) => {
                self.absent_over_time(matrix, labels, grid, sink)
            }
            VectorOp::Absent(arg, labels) => self.absent(arg, labels, grid, sink),
            VectorOp::FromScalar(scalar) => self.vector_from_scalar(scalar, grid, sink),
            VectorOp::Map(f, arg) => {
                self.map_columns(arg, grid, &|column| column.map_floats(f), sink)
            }
            VectorOp::MapHistograms(f, arg) => self.map_columns(
                arg,
                grid,
                &|column| *column = column.of_histograms(*f),
                sink,
            ),
            VectorOp::Negate(arg) => self.map_columns(arg, grid, &Column::negate, sink),
            VectorOp::Clamp { arg, min, max } => {
                self.clamp(arg, [min.as_ref(), max.as_ref()], grid, sink)
            }
            VectorOp::Round(arg, to) => self.round(arg, to, grid, sink),
            VectorOp::Relabel(arg, rule) => self.relabel(arg, rule, grid, sink),
            VectorOp::Info(call) => self.info(call, grid, sink),
            VectorOp::Sort {
                arg,
                key,
                descending,
                span,
            } => self.sort(arg, key, *descending, span, grid, sink),
            VectorOp::Buckets {
                function,
                arg,
                arg_span,
            } => self.bucket_function(function, arg, arg_span, grid, sink),
            VectorOp::Discard(arg) => self.consume(arg, grid, &mut |_| {}),
            VectorOp::Aggregate(call) => self.aggregate(call, grid, sink),
            VectorOp::VectorScalar(call) => self.vector_scalar_operator(call, grid, sink),
            VectorOp::VectorVector(call) => self.vector_vector_operator(call, grid, sink),
            VectorOp::Measured(part, arg) => {
                self.measure(Some(*part), sink, |sink| self.vector(arg, grid, sink))
            }
            VectorOp::StepInvariant(inner) => {
                self.vector(inner, grid.first_step(), &mut |mut series| {
                    if grid.len > 1 {
                        self.update(&mut series.column, |column| {
                            *column = column.repeat_first(grid.len)
                        })?;
                    }
                    sink(series)
                })
            }
        }
    }

    /// Evaluates a scalar at every step.
    fn scalar(&self, op: &ScalarOp, grid: Grid) -> Result<Vec<f64>, EvalError> {
        self.begin(grid)?;
        Ok(match op {
            ScalarOp::Number(value) => vec![*value; grid.len],
            ScalarOp::Time => grid.times().map(|time| time as f64 / 1000.0).collect(),
            ScalarOp::FromVector(arg) => self.scalar_from_vector(arg, grid)?,
            ScalarOp::Map(f, arg) => self.scalar(arg, grid)?.into_iter().map(f).collect(),
            ScalarOp::Binary(f, sides) => {
                let [lhs, rhs] = &**sides;
                let (lhs, rhs) = (self.scalar(lhs, grid)?, self.scalar(rhs, grid)?);
                lhs.into_iter().zip(rhs).map(|(l, r)| f(l, r)).collect()
            }
            ScalarOp::StepInvariant(inner) => {
                let first = self.scalar(inner, grid.first_step())?;
                first.into_iter().cycle().take(grid.len).collect()
            }
        })
    }

    /// Checks whether an operator may allocate its first column for `grid`.
    fn begin(&self, grid: Grid) -> EvalResult {
        let column = grid.len.saturating_mul(BYTES_PER_STEP);
        self.largest_column
            .set(self.largest_column.get().max(column));
        self.check()
    }

    /// Returns the error of the caller's check if the evaluation has to end, or may not allocate another column.
    fn check(&self) -> EvalResult {
        (self.check)(self.largest_column.get())
    }

    /// Evaluates `arg`, removes steps from each series with `remove`, and sends the series that still have values.
    fn filter(
        &self,
        arg: &VectorOp,
        grid: Grid,
        sink: &mut Sink<'_>,
        remove: &mut dyn FnMut(&Labels, &mut Column),
    ) -> EvalResult {
        self.vector(arg, grid, &mut |mut series| {
            self.update(&mut series.column, |column| remove(&series.labels, column))?;
            series.unless_empty(&mut *sink)
        })
    }

    /// Evaluates `arg` for an operator that keeps none of its values.
    fn consume(
        &self,
        arg: &VectorOp,
        grid: Grid,
        visit: &mut dyn FnMut(&EvalSeries),
    ) -> EvalResult {
        let baseline = self.current_samples.get();
        self.vector(arg, grid, &mut |series| {
            visit(&series);
            self.replace_samples(series.column.size(), 0)
        })?;
        self.set_samples(baseline)
    }

    /// Applies `change` to a column, and counts its new size.
    fn update(&self, column: &mut Column, change: impl FnOnce(&mut Column)) -> EvalResult {
        let n_before = column.size();
        change(column);
        self.replace_samples(n_before, column.size())
    }

    /// Counts `n_new` samples in memory in place of `n_released`.
    fn replace_samples(&self, n_released: usize, n_new: usize) -> EvalResult {
        self.set_samples(self.current_samples.get().saturating_sub(n_released) + n_new)
    }

    /// Adds `n` to the number of samples in memory.
    fn add_samples(&self, n: usize) -> EvalResult {
        self.set_samples(self.current_samples.get() + n)
    }

    /// Sets the number of samples in memory, which must not exceed the query's limit.
    ///
    /// An operator that consumes its input remembers the number from before the input was evaluated, and sets it
    /// again, plus the size of its own result, before it sends any series.
    fn set_samples(&self, n: usize) -> EvalResult {
        self.current_samples.set(n);
        self.peak_samples.set(self.peak_samples.get().max(n));
        if n > self.plan.options.max_samples {
            Err(EvalError::TooManySamples)
        } else {
            Ok(())
        }
    }

    /// Counts `n` samples that are in memory for a short time. They affect the peak, and the query fails above its limit.
    fn add_temporary_samples(&self, n: usize) -> EvalResult {
        let baseline = self.current_samples.get();
        self.set_samples(baseline + n)?;
        self.set_samples(baseline)
    }

    /// Adds an annotation about the part of the query at `span`.
    fn annotate(&self, note: Note, span: &Span) {
        self.annotations.borrow_mut().add(note, Some(span.clone()));
    }

    fn annotate_all(&self, notes: Notes, span: &Span) {
        for note in notes {
            self.annotate(note, span);
        }
    }
}

#[cfg(test)]
mod tests;
