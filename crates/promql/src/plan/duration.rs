//! Evaluates duration expressions, which may depend on the step and the range of the query.
//!
//! Source: Prometheus, `promql/durations.go`.
use model::{Millis, Steps};

use super::planner::Planner;
use crate::{
    ast::{BinaryOp, Duration, DurationExpr, DurationNode, MAX_SECONDS},
    error::EvalError,
    eval::arithmetic::{max, min, scalar_operator},
};

impl Planner<'_> {
    /// Returns an offset, which may be negative.
    pub(super) fn offset(&self, duration: &Duration) -> Result<Millis, EvalError> {
        self.duration(duration, |_| true)
    }

    /// Returns a range or a step, which must be greater than zero.
    pub(super) fn positive(&self, duration: &Duration) -> Result<Millis, EvalError> {
        self.duration(duration, |seconds| seconds > 0.0)
    }

    fn duration(
        &self,
        duration: &Duration,
        is_valid: fn(f64) -> bool,
    ) -> Result<Millis, EvalError> {
        let expr = match duration {
            Duration::Fixed(millis) => return Ok(*millis),
            Duration::Computed(expr) => expr,
        };
        let seconds = self.seconds(expr)?;
        if !seconds.is_finite() {
            Err(invalid(expr, "duration is NaN or infinite"))
        } else if !is_valid(seconds) {
            Err(invalid(expr, "duration must be greater than 0"))
        } else if seconds.abs() > MAX_SECONDS {
            Err(invalid(expr, "duration is out of range"))
        } else {
            Ok(Millis::new((seconds * 1000.0) as i64))
        }
    }

    fn seconds(&self, expr: &DurationExpr) -> Result<f64, EvalError> {
        let both = |sides: &[DurationExpr; 2]| -> Result<_, EvalError> {
            Ok((self.seconds(&sides[0])?, self.seconds(&sides[1])?))
        };
        Ok(match &expr.node {
            DurationNode::Number(seconds) | DurationNode::Duration(seconds) => *seconds,
            DurationNode::Step => match self.steps() {
                Steps::Instant(_) => 0.0,
                Steps::Range { step, .. } => step.get() as f64 / 1000.0,
            },
            DurationNode::Range => self.range_seconds(),
            DurationNode::MinOf(sides) => both(sides).map(|(a, b)| min(a, b))?,
            DurationNode::MaxOf(sides) => both(sides).map(|(a, b)| max(a, b))?,
            DurationNode::Negated(inner) => -self.seconds(inner)?,
            DurationNode::Paren(inner) => self.seconds(inner)?,
            DurationNode::Binary(op, sides) => {
                let (a, b) = both(sides)?;
                match op {
                    BinaryOp::Div if b == 0.0 => return Err(invalid(expr, "division by zero")),
                    BinaryOp::Mod if b == 0.0 => return Err(invalid(expr, "modulo by zero")),
                    _ => scalar_operator(*op)(a, b),
                }
            }
        })
    }
}

fn invalid(expr: &DurationExpr, reason: &'static str) -> EvalError {
    EvalError::Duration {
        span: expr.span.clone(),
        reason,
    }
}

#[cfg(test)]
mod tests {
    use std::num::NonZeroU64;

    use model::{TimeRange, Timestamp};

    use super::*;
    use crate::{QueryOptions, parse, plan};

    /// Returns the range of `x[duration]` in milliseconds, for a query of an hour with a step of a minute.
    fn range(duration: &str) -> Result<i64, String> {
        let at = Timestamp::from_millis;
        let steps = Steps::Range {
            range: TimeRange::new(at(0), at(3_600_000)).unwrap(),
            step: NonZeroU64::new(60_000).unwrap(),
        };
        let expr = parse(&format!("rate(x[{duration}])")).map_err(|e| e.to_string())?;
        let plan = plan(&expr, steps, &QueryOptions::default()).map_err(|e| e.to_string())?;
        // The range excludes its start.
        Ok(1 - plan.selections[0].range.start().as_millis())
    }

    #[test]
    fn duration_expressions_are_evaluated() {
        assert_eq!(range("5m * 2 - 30s"), Ok(570_000));
        assert_eq!(range("step() / 4"), Ok(15_000));
        assert_eq!(range("-step() + range()"), Ok(3_540_000));
        assert_eq!(range("min_of(step(), 10s) ^ 2"), Ok(100_000));
        assert_eq!(range("max_of(1, -2) + 7 % 4"), Ok(4_000));
    }

    #[test]
    fn invalid_durations_are_rejected_with_their_position() {
        let error = |duration| range(duration).unwrap_err();
        assert_eq!(
            error("step() - 1m"),
            "7:18: duration must be greater than 0"
        );
        assert_eq!(error("1 / (step() - 60)"), "7:23: division by zero");
        assert_eq!(error("1 % (step() - 60)"), "7:23: modulo by zero");
        assert_eq!(error("10 ^ step()"), "7:18: duration is out of range");
        assert_eq!(error("(-8) ^ 0.5"), "7:17: duration is NaN or infinite");
        assert_eq!(
            error("step() - (2m)"),
            "7:19: duration must be greater than 0"
        );
    }
}
