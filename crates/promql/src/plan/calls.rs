//! Plans function calls.
pub(crate) mod absent;
pub(crate) mod buckets;
pub(crate) mod info;
pub(crate) mod labels;
pub(crate) mod scalars;
pub(crate) mod vectors;

use super::{
    context::Context,
    edges,
    planner::{Planner, string, type_error},
    tree::{MatrixOp, RangeCall, ScalarOp, VectorOp},
    windows::statistic_of,
};
use crate::{
    ast::{Call, Expr, Span, ValueType},
    error::EvalError,
    eval::range::{MixedFunction, RangeFunction},
    functions::Implementation,
};

impl Planner<'_> {
    /// Plans a call of a function that returns a scalar.
    pub(super) fn scalar_call(
        &mut self,
        call: &Call,
        expr: &Expr,
        context: Context,
    ) -> Result<ScalarOp, EvalError> {
        let Implementation::ScalarCall(plan) = call.function.implementation() else {
            return Err(type_error("scalar expression", ValueType::Scalar, expr));
        };
        plan(&mut Arguments {
            planner: self,
            call,
            span: &expr.span,
            context,
        })
    }

    /// Plans a call of a function that returns an instant vector.
    pub(super) fn vector_call(
        &mut self,
        call: &Call,
        expr: &Expr,
        context: Context,
    ) -> Result<VectorOp, EvalError> {
        edges::check(call)?;
        let mut args = Arguments {
            planner: self,
            call,
            span: &expr.span,
            context: context.of_arguments(call.function),
        };
        match call.function.implementation() {
            Implementation::Date(f) if call.args.is_empty() => {
                let time = Box::new(ScalarOp::Time);
                Ok(VectorOp::FromScalar(ScalarOp::Map(f, time)))
            }
            Implementation::Number(f) | Implementation::Date(f) => {
                Ok(VectorOp::Map(f, args.vector(0)?))
            }
            Implementation::Histogram(f) => Ok(VectorOp::MapHistograms(f, args.vector(0)?)),
            Implementation::Windows(floats, mixed) => args.range_call(floats, mixed),
            Implementation::VectorCall(plan) => plan(&mut args),
            Implementation::ScalarCall(_) => {
                Err(type_error("vector expression", ValueType::Vector, expr))
            }
        }
    }
}

/// The arguments of a call, for implementations that plan them one by one.
///
/// The parser has checked their number and types. The order of planning is the order of the selections.
pub(crate) struct Arguments<'c, 'p> {
    planner: &'c mut Planner<'p>,
    call: &'c Call,
    /// The position of the call.
    span: &'c Span,
    /// The context of the arguments.
    context: Context,
}

impl<'c> Arguments<'c, '_> {
    fn len(&self) -> usize {
        self.call.args.len()
    }

    /// Returns argument `i` without the parentheses around it.
    fn expr(&self, i: usize) -> &'c Expr {
        self.call.args[i].unparenthesized()
    }

    fn scalar(&mut self, i: usize) -> Result<ScalarOp, EvalError> {
        self.planner.scalar(&self.call.args[i], self.context)
    }

    fn vector(&mut self, i: usize) -> Result<Box<VectorOp>, EvalError> {
        let op = self.planner.vector(&self.call.args[i], self.context)?;
        Ok(Box::new(op))
    }

    fn matrix(&mut self, i: usize) -> Result<MatrixOp, EvalError> {
        let statistic = statistic_of(self.call.function);
        self.planner
            .matrix(&self.call.args[i], statistic, self.context)
    }

    fn string(&self, i: usize) -> Result<&'c str, EvalError> {
        string(self.call.function.name(), &self.call.args[i])
    }

    /// Returns the strings from argument `first` to the last.
    fn strings_from(&self, first: usize) -> Result<Vec<String>, EvalError> {
        (first..self.len())
            .map(|i| Ok(self.string(i)?.to_owned()))
            .collect()
    }

    /// Plans a function over a range vector, whose other arguments are scalars.
    fn range_call(
        &mut self,
        function: RangeFunction,
        mixed: MixedFunction,
    ) -> Result<VectorOp, EvalError> {
        let is_matrix = |i: &usize| self.call.args[*i].value_type() == ValueType::Matrix;
        let (matrices, scalars): (Vec<usize>, Vec<usize>) = (0..self.len()).partition(is_matrix);
        let matrix = self.matrix(matrices.first().copied().unwrap_or(0))?;
        let params = scalars.into_iter().map(|i| self.scalar(i));
        Ok(VectorOp::Range(Box::new(RangeCall {
            function,
            mixed,
            matrix,
            params: params.collect::<Result<_, _>>()?,
            first_arg: self.expr(0).span.clone(),
            span: self.span.clone(),
        })))
    }
}
