//! The number with which an alerting rule compares its values.
use promql::ast::{BinaryOp, Expr, Node, Span, ValueType};

/// The comparison of `a > 1`, and of `a > 1 and b`.
#[derive(Clone, Debug, PartialEq)]
pub struct Threshold {
    /// The query without the comparison.
    pub query: String,
    /// One of `>`, `>=`, `<` and `<=`.
    pub operator: BinaryOp,
    /// The number.
    pub value: f64,
    /// Where it is written.
    pub span: Span,
}

/// Thresholds in a form in which each means "at least".
pub(super) struct Scale {
    /// What values are multiplied by.
    pub(super) sign: f64,
    /// Ascending.
    bounds: Vec<f64>,
}

impl Threshold {
    /// Returns the threshold of `query`, if it has one.
    pub fn of(query: &str) -> Option<Self> {
        let mut expr = &promql::parse_with(query, promql::Options::ALL).ok()?;
        loop {
            let Node::Binary(binary) = &expr.unparenthesized().node else {
                return None;
            };
            match binary.op {
                BinaryOp::And | BinaryOp::Unless => expr = &binary.lhs,
                BinaryOp::Gt | BinaryOp::Ge | BinaryOp::Lt | BinaryOp::Le
                    if !binary.return_bool && binary.lhs.value_type() == ValueType::Vector =>
                {
                    let (value, span) = (
                        constant(&binary.rhs).filter(|value| value.is_finite())?,
                        binary.rhs.span.clone(),
                    );
                    let left = query
                        .get(..span.start)?
                        .trim_end()
                        .strip_suffix(binary.op.as_str())?
                        .trim_end();
                    return Some(Self {
                        query: [left, query.get(span.end..)?].concat(),
                        operator: binary.op,
                        value,
                        span,
                    });
                }
                _ => return None,
            }
        }
    }

    const fn sign(&self) -> f64 {
        if matches!(self.operator, BinaryOp::Gt | BinaryOp::Ge) {
            1.0
        } else {
            -1.0
        }
    }

    /// Returns this value and `others`. The one that is passed most easily comes first.
    pub(super) fn with(&self, others: &[f64]) -> Vec<f64> {
        let mut all = [others, &[self.value]].concat();
        all.sort_by(|a, b| (a * self.sign()).total_cmp(&(b * self.sign())));
        all.dedup();
        all
    }

    /// Returns the scale of `values` in the order of [`Self::with`].
    pub(super) fn scale(&self, values: impl Iterator<Item = f64>) -> Scale {
        let (sign, is_strict) = (
            self.sign(),
            matches!(self.operator, BinaryOp::Gt | BinaryOp::Lt),
        );
        Scale {
            sign,
            bounds: values
                .map(|value| {
                    if is_strict {
                        (value * sign).next_up()
                    } else {
                        value * sign
                    }
                })
                .collect(),
        }
    }
}

impl Scale {
    /// Returns the number of thresholds that `value` passes. The search begins at `level`.
    #[inline]
    pub(super) fn level(&self, value: f64, mut level: usize) -> usize {
        let passes = |bound: &f64| value * self.sign >= *bound;
        while self.bounds.get(level).is_some_and(passes) {
            level += 1;
        }
        while level > 0 && !passes(&self.bounds[level - 1]) {
            level -= 1;
        }
        level
    }
}

fn constant(expr: &Expr) -> Option<f64> {
    match &expr.unparenthesized().node {
        Node::Number(value) | Node::Duration(value) => Some(*value),
        Node::Binary(binary) => match (constant(&binary.lhs)?, binary.op, constant(&binary.rhs)?) {
            (a, BinaryOp::Add, b) => Some(a + b),
            (a, BinaryOp::Sub, b) => Some(a - b),
            (a, BinaryOp::Mul, b) => Some(a * b),
            (a, BinaryOp::Div, b) => Some(a / b),
            _ => None,
        },
        _ => None,
    }
}
