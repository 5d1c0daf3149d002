//! Prints durations and duration expressions.
use std::fmt::{self, Display, Formatter};

use model::{Millis, format_duration};

use crate::ast::{Duration, DurationExpr, DurationNode};
use crate::number::decimal;

impl Display for Duration {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        match self {
            Self::Fixed(millis) => f.write_str(&format_duration(*millis)),
            Self::Computed(expr) => expr.fmt(f),
        }
    }
}

impl Display for DurationExpr {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        match &self.node {
            DurationNode::Number(seconds) => f.write_str(&decimal(*seconds)),
            DurationNode::Duration(seconds) => f.write_str(&duration(*seconds)),
            DurationNode::Step => f.write_str("step()"),
            DurationNode::Range => f.write_str("range()"),
            DurationNode::MinOf(sides) => write!(f, "min_of({}, {})", sides[0], sides[1]),
            DurationNode::MaxOf(sides) => write!(f, "max_of({}, {})", sides[0], sides[1]),
            DurationNode::Negated(inner) => write!(f, "-{inner}"),
            DurationNode::Paren(inner) => write!(f, "({inner})"),
            DurationNode::Binary(op, sides) => {
                write!(f, "{} {} {}", sides[0], op.as_str(), sides[1])
            }
        }
    }
}

/// Formats a number of seconds as a duration.
pub(super) fn duration(seconds: f64) -> String {
    format_duration(Millis::new((seconds * 1000.0) as i64))
}
