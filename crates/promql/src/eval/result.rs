//! Converts the evaluated root of a plan into the result of the query.
use std::sync::Arc;

use model::{Histogram, HistogramSample, Labels, Sample, Series, Steps, Timestamp, sort_by_labels};

use super::{
    Evaluator,
    column::{Column, EvalSeries},
    grid::Grid,
    merge::{SeriesMerger, without_metadata},
    range::samples_with_edges,
    sample_stats::{StepAccounting, WindowSizes},
};
use crate::{
    ast::Edges,
    error::EvalError,
    plan::{
        Plan, ResultOrder,
        tree::{MatrixOp, Root, SampleSource, VectorOp},
    },
    value::{QueryValue, VectorSample},
};

impl Plan {
    const fn is_instant(&self) -> bool {
        matches!(self.steps, Steps::Instant(_))
    }
}

impl Evaluator<'_> {
    /// Evaluates a plan.
    pub(super) fn root(&self, plan: &Plan, grid: Grid) -> Result<QueryValue, EvalError> {
        let at = plan.steps.start();
        match &plan.root {
            Root::String(text) => Ok(QueryValue::String {
                at,
                text: text.clone(),
            }),
            Root::Scalar(op) => {
                let values = self.scalar(op, grid)?;
                Ok(match values[..] {
                    [value] if plan.is_instant() => QueryValue::Scalar(Sample { at, value }),
                    _ => {
                        let samples = float_samples(&Column::full(values), grid);
                        QueryValue::Matrix(vec![Series::from_samples(Labels::empty(), samples)])
                    }
                })
            }
            Root::Vector(op) => self.root_vector(op, plan, grid),
            Root::Matrix(op) => self.root_matrix(op, grid).map(QueryValue::Matrix),
        }
    }

    fn root_vector(&self, op: &VectorOp, plan: &Plan, grid: Grid) -> Result<QueryValue, EvalError> {
        let mut list = Vec::new();
        self.vector(op, grid, &mut |series| {
            list.push(series);
            Ok(())
        })?;
        self.visit_partials(plan.cut_of_filter(), grid, 1, |state| {
            list.push(EvalSeries::of_state(state));
            Ok(())
        })?;
        if self.plan.options.delayed_name_removal {
            list = drop_marked_names(list)?;
        }
        if plan.order == ResultOrder::ByLabels {
            sort_by_labels(&mut list, |series| &series.labels);
        }
        Ok(if plan.is_instant() {
            let at = plan.steps.start();
            let samples = list.into_iter().filter_map(|s| vector_sample(s, at));
            QueryValue::Vector(samples.collect())
        } else {
            let series = list.into_iter().map(|series| Series {
                histograms: histogram_samples(&series.column, grid),
                ..Series::from_samples(series.labels, float_samples(&series.column, grid))
            });
            QueryValue::Matrix(series.collect())
        })
    }

    /// Returns the samples of a range selector or subquery, which only an instant query can have as its root.
    fn root_matrix(&self, op: &MatrixOp, grid: Grid) -> Result<Vec<Series>, EvalError> {
        let (start, end) = op.window(grid.start);
        let (oldest, newest) = (
            start.saturating_sub(op.before),
            end.saturating_add(op.after),
        );
        let in_window = |at: Timestamp| at.as_millis() > oldest && at.as_millis() <= newest;
        let is_subquery = matches!(op.samples, SampleSource::Subquery { .. });
        let mut list = Vec::new();
        // There are no windows over the points of a root subquery, so the samples behind its points count instead.
        let accounting = StepAccounting::EveryStep;
        self.range_samples(op, grid, accounting, &mut |labels, drop_name, samples| {
            let histograms = samples.histograms.iter().filter(|s| in_window(s.at));
            let histograms: Vec<HistogramSample> = histograms.cloned().collect();
            let floats = samples.floats.iter().filter(|s| in_window(s.at));
            let mut floats: Vec<Sample> = floats.copied().collect();
            if op.edges != Edges::Plain {
                if !histograms.is_empty() {
                    return Err(EvalError::EdgesOfHistograms(op.edges));
                }
                let smoothed = op.edges == Edges::Smoothed;
                floats = samples_with_edges(&floats, (start, end), smoothed);
            }
            let histogram_sizes = histograms.iter().map(|s| s.histogram.n_samples());
            let size = floats.len() + histogram_sizes.sum::<usize>();
            self.add_samples(size)?;
            if !is_subquery {
                let mut sizes = WindowSizes::default();
                sizes.add(grid.accounting, 0, size);
                self.sample_stats.add_windows(grid, &sizes);
            }
            if !floats.is_empty() || !histograms.is_empty() {
                let labels = if drop_name {
                    without_metadata(labels)
                } else {
                    labels.clone()
                };
                list.push(Series {
                    histograms,
                    ..Series::from_samples(labels, floats)
                });
            }
            Ok(())
        })?;
        sort_by_labels(&mut list, |series| &series.labels);
        Ok(list)
    }
}

/// Drops the metric names that delayed name removal has marked.
fn drop_marked_names(list: Vec<EvalSeries>) -> Result<Vec<EvalSeries>, EvalError> {
    let mut merger = SeriesMerger::default();
    for mut series in list {
        if series.drop_name {
            series.labels = without_metadata(&series.labels);
        }
        merger.add(series)?;
    }
    Ok(merger.into_series().collect())
}

/// Returns the floats of a column as samples.
pub(super) fn float_samples(column: &Column, grid: Grid) -> Vec<Sample> {
    let sample = |(i, value)| Sample {
        at: Timestamp::from_millis(grid.time(i)),
        value,
    };
    column.floats().map(sample).collect()
}

/// Returns the histograms of a column as samples.
pub(super) fn histogram_samples(column: &Column, grid: Grid) -> Vec<HistogramSample> {
    let sample = |(i, histogram): (usize, &Arc<Histogram>)| HistogramSample {
        at: Timestamp::from_millis(grid.time(i)),
        histogram: Arc::clone(histogram),
    };
    column.histograms().map(sample).collect()
}

/// Returns the value of the only step of an instant query.
fn vector_sample(series: EvalSeries, at: Timestamp) -> Option<VectorSample> {
    let value = series.column.value(0)?;
    Some(VectorSample {
        labels: series.labels,
        at,
        value,
    })
}
