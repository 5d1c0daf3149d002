//! Functions that change values and keep labels, and conversions between scalars and vectors.
use model::Labels;

use crate::{
    error::EvalError,
    eval::{
        EvalResult, Evaluator, Sink,
        arithmetic::{max, min},
        column::{Column, EvalSeries},
        grid::Grid,
        merge::NameRemover,
    },
    plan::tree::{ScalarOp, VectorOp},
};

impl Evaluator<'_> {
    /// Applies `f` to the values of each series and drops the metric name.
    pub(in crate::eval) fn map_columns(
        &self,
        arg: &VectorOp,
        grid: Grid,
        f: &dyn Fn(&mut Column),
        sink: &mut Sink<'_>,
    ) -> EvalResult {
        let mut names =
            NameRemover::new(arg.has_one_name(), self.plan.options.delayed_name_removal);
        self.vector(arg, grid, &mut |mut series| {
            self.update(&mut series.column, f)?;
            series.unless_empty(|series| names.add(series, sink))
        })?;
        names.finish(sink)
    }

    /// Evaluates `clamp`, `clamp_min` or `clamp_max`. Steps whose lower bound exceeds the upper bound have no value.
    pub(in crate::eval) fn clamp(
        &self,
        arg: &VectorOp,
        [lower, upper]: [Option<&ScalarOp>; 2],
        grid: Grid,
        sink: &mut Sink<'_>,
    ) -> EvalResult {
        let bound = |op: Option<&ScalarOp>, default| match op {
            Some(op) => self.scalar(op, grid),
            None => Ok(vec![default; grid.len]),
        };
        let lower = bound(lower, f64::NEG_INFINITY)?;
        let upper = bound(upper, f64::INFINITY)?;
        let clamp = |i: usize, value: f64| {
            let (lower, upper): (f64, f64) = (lower[i], upper[i]);
            if upper < lower {
                None
            } else {
                // Unlike `f64::clamp`, this returns NaN if a bound is NaN.
                Some(max(lower, min(upper, value)))
            }
        };
        self.map_columns(arg, grid, &|column| column.filter_map_floats(clamp), sink)
    }

    /// Evaluates `round`: rounds to the nearest multiple of `to`, and up if two are equally near.
    pub(in crate::eval) fn round(
        &self,
        arg: &VectorOp,
        to: &ScalarOp,
        grid: Grid,
        sink: &mut Sink<'_>,
    ) -> EvalResult {
        let to = self.scalar(to, grid)?;
        let round = |i: usize, value: f64| {
            // Like Prometheus, divide by the inverse, which is more precise than multiplying by `to`.
            let inverse = 1.0 / to[i];
            Some((value * inverse + 0.5).floor() / inverse)
        };
        self.map_columns(arg, grid, &|column| column.filter_map_floats(round), sink)
    }

    /// Evaluates `vector`: one series without labels.
    pub(in crate::eval) fn vector_from_scalar(
        &self,
        scalar: &ScalarOp,
        grid: Grid,
        sink: &mut Sink<'_>,
    ) -> EvalResult {
        let column = Column::full(self.scalar(scalar, grid)?);
        self.add_samples(column.size())?;
        sink(EvalSeries::new(Labels::empty(), column))
    }

    /// Evaluates `scalar`: the value of the only series, or NaN at steps that have none or several.
    pub(in crate::eval) fn scalar_from_vector(
        &self,
        arg: &VectorOp,
        grid: Grid,
    ) -> Result<Vec<f64>, EvalError> {
        let mut values: Vec<Option<f64>> = vec![None; grid.len];
        self.consume(arg, grid, &mut |series| {
            for (i, value) in series.column.floats() {
                let is_only = values[i].is_none();
                values[i] = Some(if is_only { value } else { f64::NAN });
            }
        })?;
        Ok(values.into_iter().map(|v| v.unwrap_or(f64::NAN)).collect())
    }
}
