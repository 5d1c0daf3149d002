//! Finds the aggregations that can be evaluated where their series are stored.
use model::InstanceHash;

use super::{
    Plan,
    tree::{AggregateCall, AggregateKind, LabelRule, SampleSource, ScalarOp, VectorOp},
};
use crate::{ast::Span, eval::Grid};

/// The maximum number of steps of a cut. Only subqueries have more, and their states would be larger than the samples.
const MAX_STEPS: usize = 1 << 14;

/// An aggregation whose argument is computed series by series from one selection, and whose [states](crate::partial) can be
/// merged.
#[derive(Clone, Debug)]
pub struct Cut {
    selection: usize,
    pub(crate) call: AggregateCall,
    pub(crate) grid: Grid,
}

impl Cut {
    /// Returns the cut of `call`, which is evaluated at `grid`, if it can have one.
    pub(super) fn of(call: &AggregateCall, grid: Grid) -> Option<Self> {
        let is_mergeable = match &call.kind {
            AggregateKind::LimitRatio(_) => false,
            AggregateKind::Fold(_) | AggregateKind::CountValues(_) => true,
            AggregateKind::Limit(_, param) | AggregateKind::Quantile(param) => {
                needs_no_series(&param.op)
            }
        };
        let selection = only_selection(&call.arg)?;
        (is_mergeable && grid.len <= MAX_STEPS).then(|| Self {
            selection,
            call: call.clone(),
            grid,
        })
    }

    /// Returns the position of the aggregation in the query.
    pub fn span(&self) -> Span {
        self.call.span.clone()
    }
}

impl Plan {
    /// Returns the indexes of the cuts that read `selection`, or none if another operator needs its samples anyway.
    pub fn cuts_of(&self, selection: usize) -> Vec<usize> {
        let cuts = (0..self.cuts.len()).filter(|cut| self.cuts[*cut].selection == selection);
        let cuts: Vec<usize> = cuts.collect();
        if self.n_selectors.get(selection) == Some(&cuts.len()) {
            cuts
        } else {
            Vec::new()
        }
    }
}

/// Returns the selection of `op`, if the result for an instance depends only on the series of that instance in it.
fn only_selection(op: &VectorOp) -> Option<usize> {
    let (arg, is_local) = match op {
        VectorOp::Select(select)
        | VectorOp::SampleTimestamps(select)
        | VectorOp::StartTimestamps(select) => {
            return Some(select.selection);
        }
        VectorOp::Range(call) => {
            // A subquery can take any amount of time for few samples, which must not delay scrapes.
            let SampleSource::Select { selection, .. } = call.matrix.samples else {
                return None;
            };
            return call.params.iter().all(needs_no_series).then_some(selection);
        }
        VectorOp::StepTimestamps(arg)
        | VectorOp::Map(_, arg)
        | VectorOp::MapHistograms(_, arg)
        | VectorOp::Negate(arg)
        | VectorOp::StepInvariant(arg)
        | VectorOp::Measured(_, arg) => (&**arg, true),
        VectorOp::Clamp { arg, min, max } => (&**arg, min.iter().chain(max).all(needs_no_series)),
        VectorOp::Round(arg, to) => (&**arg, needs_no_series(to)),
        VectorOp::VectorScalar(binary) => (&binary.vector, needs_no_series(&binary.scalar)),
        VectorOp::Relabel(arg, rule) => {
            let (LabelRule::Replace { destination, .. } | LabelRule::Join { destination, .. }) =
                &**rule;
            (
                &**arg,
                !InstanceHash::LABELS.contains(&destination.as_str()),
            )
        }
        _ => return None,
    };
    only_selection(arg).filter(|_| is_local)
}

fn needs_no_series(op: &ScalarOp) -> bool {
    match op {
        ScalarOp::Number(_) | ScalarOp::Time => true,
        ScalarOp::FromVector(_) => false,
        ScalarOp::Map(_, arg) | ScalarOp::StepInvariant(arg) => needs_no_series(arg),
        ScalarOp::Binary(_, sides) => sides.iter().all(needs_no_series),
    }
}
