//! Finds the aggregations, range functions, filters and selectors that can be evaluated where their series are stored.
use model::InstanceHash;

use super::{
    Plan,
    needs::unmeasured,
    tree::{
        AggregateCall, AggregateKind, InstantSelector, LabelRule, RangeCall, Root, SampleSource,
        ScalarOp, VectorOp, VectorScalarBinary, VectorVectorBinary,
    },
};
use crate::{
    ast::{Fill, Grouping, Span},
    eval::Grid,
    source::Selection,
};

/// The maximum number of steps of a cut. Only subqueries have more, and their states would be larger than the samples.
const MAX_STEPS: usize = 1 << 14;

/// A range function is cut if each step stands for at least this many milliseconds, so that its result is smaller than its samples.
const MIN_MILLIS_PER_STEP: i64 = 5 * 60 * 1000;

/// With at most this many steps, the result of a range function or a selector costs less to send than its samples, however few these are.
const FEW_STEPS: usize = 32;

/// An operator that is computed instance by instance, and whose [states](crate::partial) can be merged.
#[derive(Clone, Debug)]
pub struct Cut {
    /// The selection of each of its selectors. Only a join has several.
    selections: Vec<usize>,
    pub(crate) op: CutOp,
    pub(crate) grid: Grid,
    /// If the operator is an aggregation of another one: the labels by which that groups its series.
    inner_labels: Option<Vec<String>>,
    /// Whether the operator is a range function with few steps, whose selection would have no cut without it.
    is_last_resort: bool,
}

/// The operator of a [`Cut`].
#[derive(Clone, Debug)]
pub(crate) enum CutOp {
    /// An aggregation whose argument is computed series by series, or joins the series of each instance.
    Aggregate(AggregateCall),
    /// A range function outside of such an aggregation. Its state is its result.
    Range(RangeCall),
    /// A query that compares each series with a number, as most alerts do. Its state is its result.
    Filter(Box<VectorScalarBinary>),
    /// An instant selector with few steps, outside of all these. Its state is its result.
    Select(InstantSelector),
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
        let (selections, inner_labels) = match unmeasured(&call.arg) {
            VectorOp::Aggregate(AggregateCall {
                kind: AggregateKind::Fold(_),
                grouping: Grouping::By(names),
                arg,
                ..
            }) if !names.is_empty() => {
                let selections = local_selections(arg, |_| false).filter(|all| all.len() == 1)?;
                (selections, Some(names.clone()))
            }
            arg => {
                let may_write = |label: &str| !InstanceHash::LABELS.contains(&label);
                (local_selections(arg, may_write)?, None)
            }
        };
        (is_mergeable && grid.len <= MAX_STEPS).then(|| Self {
            selections,
            op: CutOp::Aggregate(call.clone()),
            grid,
            inner_labels,
            is_last_resort: false,
        })
    }

    /// Returns the cut of a range function, which is evaluated at `grid`, if it can have one.
    pub(super) fn of_range(call: &RangeCall, grid: Grid) -> Option<Self> {
        let selection = selection_of_range(call)?;
        (grid.len <= MAX_STEPS).then(|| Self {
            selections: vec![selection],
            op: CutOp::Range(call.clone()),
            grid,
            inner_labels: None,
            is_last_resort: false,
        })
    }

    /// Returns the cut of an instant selector, which is evaluated at `grid`, if it can have one.
    pub(super) fn of_selector(select: &InstantSelector, grid: Grid) -> Option<Self> {
        (grid.len <= FEW_STEPS && !select.smoothed).then(|| Self {
            selections: vec![select.selection],
            op: CutOp::Select(select.clone()),
            grid,
            inner_labels: None,
            is_last_resort: false,
        })
    }

    /// Returns true if each result depends on one series.
    pub const fn keeps_series(&self) -> bool {
        !matches!(self.op, CutOp::Aggregate(_))
    }

    /// Returns true if the operator aggregates a join.
    pub(crate) const fn is_join(&self) -> bool {
        self.selections.len() > 1
    }

    /// Returns true if the operator aggregates another aggregation. It can stand in for the cut of that one.
    pub(super) const fn is_nested(&self) -> bool {
        self.inner_labels.is_some()
    }

    /// Returns true if the operator reads the series of `selection` itself.
    fn reads(&self, selection: usize) -> bool {
        !self.is_nested() && self.selections.contains(&selection)
    }

    /// Returns false for a range function whose samples are few anyway, or thinned.
    fn pays(&self, selection: &Selection) -> bool {
        let millis = (selection.range.end() - selection.range.start()).as_millis();
        !matches!(self.op, CutOp::Range(_))
            || self.is_last_resort
            || (selection.windows.is_none() && millis >= MIN_MILLIS_PER_STEP * self.grid.len as i64)
    }

    /// Returns the position of the operator in the query.
    pub fn span(&self) -> Span {
        match &self.op {
            CutOp::Aggregate(call) => call.span.clone(),
            CutOp::Range(call) => call.span.clone(),
            CutOp::Filter(call) => call.span.clone(),
            CutOp::Select(select) => select.span.clone(),
        }
    }
}

impl Plan {
    /// Adds those `cuts` whose selections no other operator reads, and no other cut reduces already.
    pub(super) fn with_sole_readers(mut self, mut cuts: Vec<Cut>) -> Self {
        let is_own =
            |index: &usize| self.n_selectors[*index] == 1 && self.cuts_of(*index).is_empty();
        cuts.retain(|cut| cut.selections.iter().all(is_own));
        self.cuts.append(&mut cuts);
        self
    }

    /// Adds those `nested` cuts whose inner aggregation is the only reader of its selection.
    pub(super) fn with_nested(mut self, mut nested: Vec<Cut>) -> Self {
        nested.retain(|outer| self.cuts_of(outer.selections[0]).len() == 1);
        self.cuts.append(&mut nested);
        self
    }

    /// Adds a cut if the query is a filter of a selection that has none.
    pub(super) fn with_filter(mut self) -> Self {
        let grid = Grid::of(self.steps, &self.options);
        if let Root::Vector(root) = &self.root
            && let VectorOp::VectorScalar(call) = unmeasured(root)
            && call.op.is_comparison()
            && !call.return_bool
            && grid.len <= MAX_STEPS
            && let Some(selections) = local_selections(root, |_| false)
            && let [selection] = selections[..]
            && self.cuts_of(selection).is_empty()
        {
            self.cuts.push(Cut {
                selections,
                op: CutOp::Filter(call.clone()),
                grid,
                inner_labels: None,
                is_last_resort: false,
            });
        }
        self
    }

    /// Uses the cuts of range functions with few steps, as rules and refreshed graphs have them, for the selections that have no others.
    pub(super) fn with_few_steps(mut self) -> Self {
        let is_needed = |cut: &Cut| {
            matches!(cut.op, CutOp::Range(_))
                && cut.grid.len <= FEW_STEPS
                && self.cuts_of(cut.selections[0]).is_empty()
        };
        let needed = Vec::from_iter(self.cuts.iter().map(is_needed));
        for (cut, is_needed) in self.cuts.iter_mut().zip(needed) {
            cut.is_last_resort = is_needed;
        }
        self
    }

    /// Returns the index of the cut whose result is that of the query, if there is one.
    pub(crate) fn cut_of_filter(&self) -> Option<usize> {
        (self.cuts.iter()).position(|cut| matches!(cut.op, CutOp::Filter(_)))
    }

    /// Returns the index of the cut that aggregates the only cut of `selection` once more, and the labels by which the inner one groups.
    ///
    /// All series with the same values of these labels must be in one place to evaluate it there.
    pub fn nested_cut_of(&self, selection: usize) -> Option<(usize, &[String])> {
        self.cuts.iter().enumerate().find_map(|(index, cut)| {
            let labels = cut.inner_labels.as_deref()?;
            (cut.selections == [selection]).then_some((index, labels))
        })
    }

    /// Returns the index of the cut of `call`, if it has one.
    pub(crate) fn cut_of(&self, call: &AggregateCall) -> Option<usize> {
        (self.cuts.iter())
            .position(|cut| matches!(&cut.op, CutOp::Aggregate(own) if own.span == call.span))
    }

    /// Returns the index of the cut of `call`, if its series may be evaluated elsewhere.
    pub(crate) fn cut_of_range(&self, call: &RangeCall) -> Option<usize> {
        self.cuts.iter().position(|cut| {
            matches!(&cut.op, CutOp::Range(own) if own.span == call.span)
                && cut.pays(&self.selections[cut.selections[0]])
        })
    }

    /// Returns the index of the cut of `select`, if it has one.
    pub(crate) fn cut_of_selector(&self, select: &InstantSelector) -> Option<usize> {
        let is_own =
            |cut: &Cut| matches!(&cut.op, CutOp::Select(own) if own.selection == select.selection);
        self.cuts.iter().position(is_own)
    }

    /// Returns the selections that must be aggregated together with `selection`, which is among them: the sides of a join.
    pub fn sides_of(&self, selection: usize) -> Vec<usize> {
        let mut joins = self.cuts.iter().filter(|cut| cut.is_join());
        let join = joins.find(|cut| cut.selections.contains(&selection));
        join.map_or_else(|| vec![selection], |join| join.selections.clone())
    }

    /// Returns true if different series of an instance may meet in a cut of `selection`, because it joins them or writes labels.
    pub fn combines_series(&self, selection: usize) -> bool {
        let mut cuts = self.cuts.iter().filter(|cut| cut.reads(selection));
        cuts.any(|cut| match &cut.op {
            CutOp::Aggregate(call) => {
                cut.is_join() || local_selections(&call.arg, |_| false).is_none()
            }
            CutOp::Range(_) | CutOp::Filter(_) | CutOp::Select(_) => false,
        })
    }

    /// Returns the indexes of the cuts that read `selection`, or none if another operator needs its samples anyway.
    pub fn cuts_of(&self, selection: usize) -> Vec<usize> {
        let reads = |cut: &Cut| cut.reads(selection) && cut.pays(&self.selections[selection]);
        let cuts = Vec::from_iter((0..self.cuts.len()).filter(|cut| reads(&self.cuts[*cut])));
        if self.n_selectors.get(selection) == Some(&cuts.len()) {
            cuts
        } else {
            Vec::new()
        }
    }
}

/// Returns the selections of `op`, if the result for an instance depends only on the series of that instance, and `op` writes no other labels than those
/// that it `may_write`.
fn local_selections(op: &VectorOp, may_write: fn(&str) -> bool) -> Option<Vec<usize>> {
    let (arg, is_local) = match op {
        VectorOp::Select(select)
        | VectorOp::SampleTimestamps(select)
        | VectorOp::StartTimestamps(select) => {
            return Some(vec![select.selection]);
        }
        VectorOp::Range(call) => return Some(vec![selection_of_range(call)?]),
        VectorOp::VectorVector(join) if stays_within_instances(join) => {
            let [left, right] = &*join.sides;
            return Some(
                [
                    local_selections(left, may_write)?,
                    local_selections(right, may_write)?,
                ]
                .concat(),
            );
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
            (&**arg, may_write(destination))
        }
        _ => return None,
    };
    local_selections(arg, may_write).filter(|_| is_local)
}

/// Returns true for an arithmetic or comparison operator that matches on `job` and `instance`, as it does by default.
fn stays_within_instances(join: &VectorVectorBinary) -> bool {
    let matching = &join.matching;
    let is_matched = |name: &&str| matching.labels.iter().any(|label| label == name) == matching.on;
    !join.op.is_set() && matching.fill == Fill::NONE && InstanceHash::LABELS.iter().all(is_matched)
}

/// Returns the selection of a range function, if that is all that it reads.
fn selection_of_range(call: &RangeCall) -> Option<usize> {
    // A subquery can take any amount of time for few samples, which must not delay scrapes.
    let SampleSource::Select { selection, .. } = call.matrix.samples else {
        return None;
    };
    call.params.iter().all(needs_no_series).then_some(selection)
}

fn needs_no_series(op: &ScalarOp) -> bool {
    match op {
        ScalarOp::Number(_) | ScalarOp::Time => true,
        ScalarOp::FromVector(_) => false,
        ScalarOp::Map(_, arg) | ScalarOp::StepInvariant(arg) => needs_no_series(arg),
        ScalarOp::Binary(_, sides) => sides.iter().all(needs_no_series),
    }
}
