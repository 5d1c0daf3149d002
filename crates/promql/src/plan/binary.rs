//! Plans binary operations with a vector on at least one side.
use super::{
    context::Context,
    narrow,
    planner::{Planner, type_error},
    tree::{VectorOp, VectorScalarBinary, VectorVectorBinary},
};
use crate::{
    ast::{Binary, Cardinality, Span, ValueType, VectorMatching},
    error::EvalError,
};

impl Planner<'_> {
    // The sides are planned in the order of the text, which is also the order of their selections.
    pub(super) fn binary(
        &mut self,
        binary: &Binary,
        span: &Span,
        context: Context,
    ) -> Result<VectorOp, EvalError> {
        let (lhs, rhs) = (&*binary.lhs, &*binary.rhs);
        let context = if binary.op.is_trim() {
            context.with_buckets()
        } else {
            context
        };
        let (vector, scalar, scalar_first) = match (lhs.value_type(), rhs.value_type()) {
            (ValueType::Vector, ValueType::Vector) => {
                let sides = [self.vector(lhs, context)?, self.vector(rhs, context)?];
                let join = VectorVectorBinary {
                    op: binary.op,
                    matching: binary
                        .matching
                        .clone()
                        .unwrap_or_else(|| default_matching(binary)),
                    return_bool: binary.return_bool,
                    sides: Box::new(sides),
                    span: span.clone(),
                };
                self.selections
                    .implied
                    .extend(narrow::matchers(&join, &self.selections.list));
                return Ok(VectorOp::VectorVector(join));
            }
            (ValueType::Vector, ValueType::Scalar) => {
                let vector = self.vector(lhs, context)?;
                (vector, self.scalar(rhs, context)?, false)
            }
            (ValueType::Scalar, ValueType::Vector) => {
                let scalar = self.scalar(lhs, context)?;
                (self.vector(rhs, context)?, scalar, true)
            }
            (ValueType::Vector | ValueType::Scalar, _) => {
                return Err(type_error("binary expression", ValueType::Vector, rhs));
            }
            _ => return Err(type_error("binary expression", ValueType::Vector, lhs)),
        };
        Ok(VectorOp::VectorScalar(Box::new(VectorScalarBinary {
            op: binary.op,
            return_bool: binary.return_bool,
            vector,
            scalar,
            scalar_first,
            span: span.clone(),
        })))
    }
}

/// Returns the matching of an operation without a clause: by all labels.
fn default_matching(binary: &Binary) -> VectorMatching {
    VectorMatching {
        cardinality: if binary.op.is_set() {
            Cardinality::ManyToMany
        } else {
            Cardinality::OneToOne
        },
        ..VectorMatching::default()
    }
}
