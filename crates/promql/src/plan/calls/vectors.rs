//! Functions that change the values of an instant vector, or its order.
use super::Arguments;
use crate::{
    ast::Node,
    error::EvalError,
    plan::tree::{ScalarOp, SortKey, VectorOp},
};

type PlanResult = Result<VectorOp, EvalError>;

pub(crate) fn vector(args: &mut Arguments<'_, '_>) -> PlanResult {
    Ok(VectorOp::FromScalar(args.scalar(0)?))
}

/// Returns the timestamps of the samples of a selector, or the evaluation time for any other vector.
pub(crate) fn timestamp(args: &mut Arguments<'_, '_>) -> PlanResult {
    let arg = args.expr(0);
    Ok(match &arg.node {
        Node::VectorSelector(selector) => {
            VectorOp::SampleTimestamps(args.planner.select(selector, &arg.span, args.context)?)
        }
        _ => VectorOp::StepTimestamps(args.vector(0)?),
    })
}

/// Returns the start timestamps of the samples of a selector; any other vector has none.
pub(crate) fn start_timestamp(args: &mut Arguments<'_, '_>) -> PlanResult {
    let arg = args.expr(0);
    Ok(match &arg.node {
        Node::VectorSelector(selector) => {
            VectorOp::StartTimestamps(args.planner.select(selector, &arg.span, args.context)?)
        }
        _ => VectorOp::Discard(args.vector(0)?),
    })
}

pub(crate) fn clamp(args: &mut Arguments<'_, '_>) -> PlanResult {
    Ok(VectorOp::Clamp {
        arg: args.vector(0)?,
        min: Some(args.scalar(1)?),
        max: Some(args.scalar(2)?),
    })
}

pub(crate) fn clamp_min(args: &mut Arguments<'_, '_>) -> PlanResult {
    Ok(VectorOp::Clamp {
        arg: args.vector(0)?,
        min: Some(args.scalar(1)?),
        max: None,
    })
}

pub(crate) fn clamp_max(args: &mut Arguments<'_, '_>) -> PlanResult {
    Ok(VectorOp::Clamp {
        arg: args.vector(0)?,
        min: None,
        max: Some(args.scalar(1)?),
    })
}

pub(crate) fn round(args: &mut Arguments<'_, '_>) -> PlanResult {
    let arg = args.vector(0)?;
    let to_nearest = if args.len() > 1 {
        args.scalar(1)?
    } else {
        ScalarOp::Number(1.0)
    };
    Ok(VectorOp::Round(arg, to_nearest))
}

pub(crate) fn sort(args: &mut Arguments<'_, '_>) -> PlanResult {
    sorted(args, SortKey::Value, false)
}

pub(crate) fn sort_desc(args: &mut Arguments<'_, '_>) -> PlanResult {
    sorted(args, SortKey::Value, true)
}

pub(crate) fn sort_by_label(args: &mut Arguments<'_, '_>) -> PlanResult {
    let labels = args.strings_from(1)?;
    sorted(args, SortKey::Labels(labels), false)
}

pub(crate) fn sort_by_label_desc(args: &mut Arguments<'_, '_>) -> PlanResult {
    let labels = args.strings_from(1)?;
    sorted(args, SortKey::Labels(labels), true)
}

fn sorted(args: &mut Arguments<'_, '_>, key: SortKey, descending: bool) -> PlanResult {
    Ok(VectorOp::Sort {
        arg: args.vector(0)?,
        key,
        descending,
        span: args.span.clone(),
    })
}
