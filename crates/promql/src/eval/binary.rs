//! Binary operators with a vector on at least one side.
mod join;
mod joiner;
mod match_groups;
mod operator;
mod set;

use model::Value;

use super::{
    EvalResult, Evaluator, Sink,
    arithmetic::{scalar_operator, zero_or_one},
    column::{Column, EvalSeries},
    grid::Grid,
    merge::NameRemover,
};
use crate::{
    ast::BinaryOp,
    plan::tree::{VectorScalarBinary, VectorVectorBinary},
};
use operator::{OperatorResult, StepNotes, apply};

/// Returns the result of a comparison: 0 or 1 with the `bool` modifier, otherwise `kept` if the comparison is true.
fn comparison_result(is_true: bool, return_bool: bool, kept: &Value) -> Option<Value> {
    if return_bool {
        Some(Value::Float(zero_or_one(is_true)))
    } else {
        is_true.then(|| kept.clone())
    }
}

/// Returns whether an operator drops the metric name because its result is a different quantity.
fn drops_name(op: BinaryOp, return_bool: bool) -> bool {
    return_bool || !(op.is_comparison() || op.is_set() || op.is_trim())
}

impl Evaluator<'_> {
    /// Evaluates an operator between a vector and a scalar.
    ///
    /// Comparisons without the `bool` modifier return the vector's values, on whichever side the vector is.
    pub(super) fn vector_scalar_operator(
        &self,
        call: &VectorScalarBinary,
        grid: Grid,
        sink: &mut Sink<'_>,
    ) -> EvalResult {
        let VectorScalarBinary {
            op,
            return_bool,
            vector,
            scalar,
            scalar_first,
            span,
        } = call;
        let scalars = self.scalar(scalar, grid)?;
        let f = scalar_operator(*op);
        let is_filter = op.is_comparison() && !return_bool;
        let apply_to_float = |i: usize, value: f64| {
            let result = if *scalar_first {
                f(scalars[i], value)
            } else {
                f(value, scalars[i])
            };
            if is_filter {
                (result != 0.0).then_some(value)
            } else {
                Some(result)
            }
        };
        let mut notes = StepNotes::default();
        let mut apply_to_values = |column: &Column| {
            let mut results = Column::default();
            for i in column.steps().iter() {
                let Some(value) = column.value(i) else {
                    continue;
                };
                let scalar = Value::Float(scalars[i]);
                let result = if *scalar_first {
                    apply(*op, &scalar, &value)
                } else {
                    apply(*op, &value, &scalar)
                };
                let result = match result {
                    OperatorResult::Value(result, _) => Some(result),
                    OperatorResult::Comparison(is_true) => {
                        comparison_result(is_true, *return_bool, &value)
                    }
                    OperatorResult::Undefined(note) => {
                        notes.set(i, note);
                        None
                    }
                };
                if let Some(result) = result {
                    results.set_value(i, result);
                }
            }
            results
        };
        let mut names = drops_name(*op, *return_bool).then(|| {
            NameRemover::new(
                vector.has_one_name(),
                self.plan.options.delayed_name_removal,
            )
        });
        self.vector(vector, grid, &mut |mut series: EvalSeries| {
            self.update(&mut series.column, |column| {
                if column.has_histograms() || op.is_trim() {
                    *column = apply_to_values(column);
                } else {
                    column.filter_map_floats(apply_to_float);
                }
            })?;
            if series.column.is_empty() {
                return Ok(());
            }
            match &mut names {
                Some(names) => names.add(series, sink),
                None => sink(series),
            }
        })?;
        self.annotate_all(notes.into_notes(), span);
        names.map_or(Ok(()), |names| names.finish(sink))
    }

    /// Evaluates an operator between two vectors.
    pub(super) fn vector_vector_operator(
        &self,
        call: &VectorVectorBinary,
        grid: Grid,
        sink: &mut Sink<'_>,
    ) -> EvalResult {
        match call.op {
            BinaryOp::And | BinaryOp::Unless => self.filter_left(call, grid, sink),
            BinaryOp::Or => self.union(call, grid, sink),
            _ => self.join(call, grid, sink),
        }
    }
}
