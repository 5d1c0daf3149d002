//! Functions that return a scalar.
use super::Arguments;
use crate::{
    error::EvalError,
    eval::arithmetic::{max, min},
    plan::tree::ScalarOp,
};

type PlanResult = Result<ScalarOp, EvalError>;

pub(crate) fn time(_: &mut Arguments<'_, '_>) -> PlanResult {
    Ok(ScalarOp::Time)
}

pub(crate) fn pi(_: &mut Arguments<'_, '_>) -> PlanResult {
    Ok(ScalarOp::Number(std::f64::consts::PI))
}

pub(crate) fn start(args: &mut Arguments<'_, '_>) -> PlanResult {
    let start = args.planner.steps().start();
    Ok(ScalarOp::Number(start.as_seconds()))
}

pub(crate) fn end(args: &mut Arguments<'_, '_>) -> PlanResult {
    Ok(ScalarOp::Number(args.planner.end() as f64 / 1000.0))
}

pub(crate) fn range(args: &mut Arguments<'_, '_>) -> PlanResult {
    Ok(ScalarOp::Number(args.planner.range_seconds()))
}

pub(crate) fn step(args: &mut Arguments<'_, '_>) -> PlanResult {
    Ok(ScalarOp::Number(args.planner.step_seconds()))
}

pub(crate) fn scalar(args: &mut Arguments<'_, '_>) -> PlanResult {
    Ok(ScalarOp::FromVector(args.vector(0)?))
}

pub(crate) fn max_of(args: &mut Arguments<'_, '_>) -> PlanResult {
    let sides = [args.scalar(0)?, args.scalar(1)?];
    Ok(ScalarOp::Binary(max, Box::new(sides)))
}

pub(crate) fn min_of(args: &mut Arguments<'_, '_>) -> PlanResult {
    let sides = [args.scalar(0)?, args.scalar(1)?];
    Ok(ScalarOp::Binary(min, Box::new(sides)))
}
