//! Binary operators on two values, each of which may be a float or a histogram.
//!
//! Source: `vectorElemBinop` in Prometheus, `promql/engine.go`.
use std::sync::Arc;

use model::{
    Histogram, ResetHint, Value,
    histogram::{IncompatibleBuckets, Reconciliation, Trim},
};

use crate::{
    annotations::{HistogramOperation, Note, Notes},
    ast::BinaryOp,
    eval::arithmetic::scalar_operator,
};

/// The result of an operator on two values.
pub(super) enum OperatorResult {
    /// The value of an arithmetic operator, with an optional annotation.
    Value(Value, Option<Note>),
    /// Whether a comparison is true.
    Comparison(bool),
    /// The operator is not defined for these values; the annotation says why.
    Undefined(Note),
}

/// Applies an arithmetic, comparison or trim operator.
pub(super) fn apply(op: BinaryOp, left: &Value, right: &Value) -> OperatorResult {
    let incompatible = |left, right| {
        OperatorResult::Undefined(Note::IncompatibleTypes {
            left,
            operator: op.as_str(),
            right,
        })
    };
    match (left, right) {
        (Value::Float(_), Value::Float(_)) if op.is_trim() => incompatible("float", "float"),
        (Value::Float(l), Value::Float(r)) => {
            let result = scalar_operator(op)(*l, *r);
            if op.is_comparison() {
                OperatorResult::Comparison(result != 0.0)
            } else {
                OperatorResult::Value(Value::Float(result), None)
            }
        }
        (Value::Float(factor), Value::Histogram(h)) => match op {
            BinaryOp::Mul => scale(h, |h| h.multiply(*factor)),
            _ => incompatible("float", "histogram"),
        },
        (Value::Histogram(h), Value::Float(number)) => match op {
            BinaryOp::Mul => scale(h, |h| h.multiply(*number)),
            BinaryOp::Div => scale(h, |h| h.divide(*number)),
            BinaryOp::TrimUpper => trim(h, *number, Trim::Upper),
            BinaryOp::TrimLower => trim(h, *number, Trim::Lower),
            _ => incompatible("histogram", "float"),
        },
        (Value::Histogram(l), Value::Histogram(r)) => match op {
            BinaryOp::Add => combine(op, l, r, Histogram::add, HistogramOperation::Addition),
            BinaryOp::Sub => combine(op, l, r, Histogram::sub, HistogramOperation::Subtraction),
            BinaryOp::Eq => OperatorResult::Comparison(l.eq_ignoring_hint(r)),
            BinaryOp::Ne => OperatorResult::Comparison(!l.eq_ignoring_hint(r)),
            _ => incompatible("histogram", "histogram"),
        },
    }
}

fn scale(histogram: &Histogram, scale: impl FnOnce(&mut Histogram)) -> OperatorResult {
    let mut result = histogram.clone();
    scale(&mut result);
    result.compact(0);
    OperatorResult::Value(Value::Histogram(Arc::new(result)), None)
}

fn trim(histogram: &Histogram, bound: f64, trim: Trim) -> OperatorResult {
    let result = histogram.trimmed(bound, trim);
    OperatorResult::Value(Value::Histogram(Arc::new(result)), None)
}

/// Adds or subtracts two histograms. The result is undefined if their reset hints contradict each other.
fn combine(
    op: BinaryOp,
    left: &Histogram,
    right: &Histogram,
    combine: impl FnOnce(&mut Histogram, &Histogram) -> Result<Reconciliation, IncompatibleBuckets>,
    operation: HistogramOperation,
) -> OperatorResult {
    let mut result = left.clone();
    let Ok(reconciled) = combine(&mut result, right) else {
        return OperatorResult::Undefined(Note::IncompatibleBuckets(op.as_str()));
    };
    if reconciled.hints_conflict {
        return OperatorResult::Undefined(Note::ResetCollision(operation));
    }
    if op == BinaryOp::Sub {
        result.reset_hint = ResetHint::Gauge;
    }
    result.compact(0);
    let note = reconciled
        .bounds_differ
        .then_some(Note::BoundsReconciled(operation));
    OperatorResult::Value(Value::Histogram(Arc::new(result)), note)
}

/// The annotations of an operator: at each step the last one, as in Prometheus.
#[derive(Default)]
pub(super) struct StepNotes(Vec<Option<Note>>);

impl StepNotes {
    /// Replaces the annotation of step `i`.
    pub(super) fn set(&mut self, i: usize, note: Note) {
        if self.0.len() <= i {
            self.0.resize(i + 1, None);
        }
        self.0[i] = Some(note);
    }

    /// Returns the distinct annotations of all steps.
    pub(super) fn into_notes(self) -> Notes {
        let mut notes = Notes::default();
        for note in self.0.into_iter().flatten() {
            notes.add(note);
        }
        notes
    }
}
