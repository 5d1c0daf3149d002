//! Plans expressions by the type of their value.
use std::cell::Cell;

use model::{Millis, Statistic, Steps};

use super::{
    Cut, QueryOptions, Subexpression,
    context::{Context, HistogramDetail},
    selections::{Selections, TimeBounds},
    tree::{MatrixOp, Root, SampleSource, ScalarOp, VectorOp},
};
use crate::{
    ast::{Expr, Node, Sign, ValueType},
    error::EvalError,
    eval::{Grid, arithmetic::scalar_operator},
};

/// The state of planning.
pub(crate) struct Planner<'a> {
    steps: Steps,
    /// Whether the result at a step may depend on the range of the query.
    pub(super) uses_range: Cell<bool>,
    /// The cuts of aggregations.
    pub(super) cuts: Vec<Cut>,
    /// The cuts of the range functions outside of them.
    pub(super) range_cuts: Vec<Cut>,
    /// The selections that a `rate` or `increase` reads.
    pub(super) rate_selections: Vec<usize>,
    pub(super) selector_cuts: Vec<Cut>,
    pub(super) join_cuts: Vec<Cut>,
    pub(super) nested_cuts: Vec<Cut>,
    pub(super) options: &'a QueryOptions,
    pub(super) selections: Selections,
    pub(super) has_subquery: bool,
    pub(super) subquery_steps: Millis,
    /// The size of the regular expressions of `label_replace` so far, in bytes.
    pub(super) n_pattern_bytes: usize,
    /// The parts whose costs are measured, each before those inside it.
    pub(super) parts: Vec<Subexpression>,
    /// The number of parts around the current expression.
    depth: usize,
}

impl<'a> Planner<'a> {
    pub(super) fn new(steps: Steps, options: &'a QueryOptions) -> Self {
        Self {
            steps,
            uses_range: Cell::new(false),
            cuts: Vec::new(),
            range_cuts: Vec::new(),
            rate_selections: Vec::new(),
            selector_cuts: Vec::new(),
            join_cuts: Vec::new(),
            nested_cuts: Vec::new(),
            options,
            selections: Selections::default(),
            has_subquery: false,
            subquery_steps: Millis::ZERO,
            n_pattern_bytes: 0,
            parts: Vec::new(),
            depth: 0,
        }
    }

    pub(super) fn root(&mut self, expr: &Expr) -> Result<Root, EvalError> {
        let context = Context {
            bounds: TimeBounds {
                first: self.steps.start().as_millis(),
                last: self.steps.last().as_millis(),
            },
            grid: Some(Grid::of(self.steps, self.options)),
            step_invariant: false,
            histograms: HistogramDetail::Default,
        };
        Ok(match expr.value_type() {
            ValueType::Scalar => Root::Scalar(self.scalar(expr, context)?),
            ValueType::String => Root::String(string("query", expr)?.to_owned()),
            ValueType::Vector => Root::Vector(self.vector(expr, context)?),
            ValueType::Matrix => Root::Matrix(self.matrix(expr, None, context)?),
        })
    }

    /// Plans a scalar.
    pub(super) fn scalar(&mut self, expr: &Expr, context: Context) -> Result<ScalarOp, EvalError> {
        let expr = expr.unparenthesized();
        if let Node::Number(value) | Node::Duration(value) = expr.node {
            return Ok(ScalarOp::Number(value));
        }
        let (inner, once) = context.enter(expr);
        let op = match &expr.node {
            Node::Unary(unary) => {
                let arg = self.scalar(&unary.expr, inner)?;
                match unary.sign {
                    Sign::Plus => arg,
                    Sign::Minus => ScalarOp::Map(|v| -v, Box::new(arg)),
                }
            }
            Node::Binary(binary) => {
                let sides = [
                    self.scalar(&binary.lhs, inner)?,
                    self.scalar(&binary.rhs, inner)?,
                ];
                if binary.op.is_trim() {
                    return Err(EvalError::ScalarOperator(binary.op.as_str()));
                }
                ScalarOp::Binary(scalar_operator(binary.op), Box::new(sides))
            }
            Node::Call(call) => self.scalar_call(call, expr, inner)?,
            _ => return Err(type_error("scalar expression", ValueType::Scalar, expr)),
        };
        Ok(if once {
            ScalarOp::StepInvariant(Box::new(op))
        } else {
            op
        })
    }

    /// Plans an instant vector, which is a part of its own if costs are measured.
    pub(super) fn vector(&mut self, expr: &Expr, context: Context) -> Result<VectorOp, EvalError> {
        let expr = expr.unparenthesized();
        if !self.options.measure_parts {
            return self.vector_op(expr, context);
        }
        let part = self.parts.len();
        self.parts.push(Subexpression {
            span: expr.span.clone(),
            depth: self.depth,
        });
        self.depth += 1;
        let op = self.vector_op(expr, context)?;
        self.depth -= 1;
        Ok(VectorOp::Measured(part, Box::new(op)))
    }

    fn vector_op(&mut self, expr: &Expr, context: Context) -> Result<VectorOp, EvalError> {
        let (inner, once) = context.enter(expr);
        let op = match &expr.node {
            Node::VectorSelector(selector) => {
                let select = self.select(selector, &expr.span, inner)?;
                let cut = inner.grid.and_then(|grid| Cut::of_selector(&select, grid));
                self.selector_cuts.extend(cut);
                VectorOp::Select(select)
            }
            Node::Call(call) => self.vector_call(call, expr, inner)?,
            Node::Aggregate(aggregate) => {
                VectorOp::Aggregate(self.aggregate(aggregate, &expr.span, inner)?)
            }
            Node::Binary(binary) => self.binary(binary, &expr.span, inner)?,
            Node::Unary(unary) => {
                let arg = self.vector(&unary.expr, inner)?;
                match unary.sign {
                    Sign::Plus => arg,
                    Sign::Minus => VectorOp::Negate(Box::new(arg)),
                }
            }
            _ => return Err(type_error("vector expression", ValueType::Vector, expr)),
        };
        // Some operators are planned as their argument, which has its cut already.
        if let (VectorOp::Range(call), Some(grid)) = (&op, inner.grid)
            && call.span == expr.span
        {
            self.range_cuts.extend(Cut::of_range(call, grid));
            if let SampleSource::Select { selection, .. } = call.matrix.samples
                && call.counter_rate().is_some()
            {
                self.rate_selections.push(selection);
            }
        }
        Ok(if once {
            VectorOp::StepInvariant(Box::new(op))
        } else {
            op
        })
    }

    /// Plans a range vector for a function that needs `statistic` of each window, or every sample.
    pub(super) fn matrix(
        &mut self,
        expr: &Expr,
        statistic: Option<Statistic>,
        context: Context,
    ) -> Result<MatrixOp, EvalError> {
        let expr = expr.unparenthesized();
        match &expr.node {
            Node::MatrixSelector(matrix) => {
                self.range_select(matrix, statistic, &expr.span, context)
            }
            Node::Subquery(subquery) => self.subquery(subquery, context),
            _ => Err(type_error("range expression", ValueType::Matrix, expr)),
        }
    }

    /// Returns the steps of the query, for an expression whose value depends on them.
    pub(super) fn steps(&self) -> Steps {
        self.uses_range.set(true);
        self.steps
    }

    /// Returns the end of the query in milliseconds, which may be later than the last step.
    pub(super) fn end(&self) -> i64 {
        match self.steps() {
            Steps::Instant(at) => at.as_millis(),
            Steps::Range { range, .. } => range.end().as_millis(),
        }
    }

    /// Returns the time from the start of the query to its end, in seconds.
    pub(super) fn range_seconds(&self) -> f64 {
        let start = self.steps.start().as_millis();
        self.end().saturating_sub(start) as f64 / 1000.0
    }

    /// Returns the step of the query in seconds, or zero if it has a single evaluation time.
    pub(super) fn step_seconds(&self) -> f64 {
        match self.steps() {
            Steps::Range { range, step } if range.start() != range.end() => {
                Millis::new(i64::try_from(step.get()).unwrap_or(i64::MAX)).as_seconds()
            }
            _ => 0.0,
        }
    }
}

/// Returns the text of a string literal; `context` names the construct in an error.
pub(super) fn string<'e>(context: &'static str, expr: &'e Expr) -> Result<&'e str, EvalError> {
    match &expr.unparenthesized().node {
        Node::String(text) => Ok(text),
        _ => Err(type_error(context, ValueType::String, expr)),
    }
}

pub(super) fn type_error(context: &'static str, expected: ValueType, expr: &Expr) -> EvalError {
    EvalError::Type {
        context,
        expected,
        found: expr.value_type(),
    }
}
