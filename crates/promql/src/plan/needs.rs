//! What the cuts of a selection depend on, so that the storage can leave out the rest.
use super::{
    CutOp, Plan,
    tree::{AggregateCall, AggregateKind, SampleSource, ScalarOp, VectorOp},
};
use crate::ast::Grouping;

impl Plan {
    /// Returns the labels by which the cuts of `selection` group its series, or `None` if a cut depends on other labels.
    ///
    /// The storage may reduce a series to these labels and its name, even if several series become equal. A series with a type or a unit
    /// must keep all labels.
    pub fn grouping_labels(&self, selection: usize) -> Option<Vec<&str>> {
        let mut all = Vec::new();
        for call in self.aggregations(selection) {
            let AggregateCall {
                kind: AggregateKind::Fold(_),
                grouping: Grouping::By(names),
                arg,
                ..
            } = call?
            else {
                return None;
            };
            let ignores_labels = match unmeasured(arg) {
                // A range function removes the name. With several names, it needs all labels to detect duplicate series.
                VectorOp::Range(call) => {
                    matches!(
                        call.matrix.samples,
                        SampleSource::Select { one_name: true, .. }
                    ) && !names.iter().any(|name| name.starts_with("__"))
                }
                arg => is_filtered_selector(arg),
            };
            all.extend(ignores_labels.then_some(names)?.iter().map(String::as_str));
        }
        Some(all)
    }

    /// Returns true if the states of the cuts of `selection` follow from their text and the latest value of each series, at any time.
    pub fn needs_only_latest_values(&self, selection: usize) -> bool {
        let is_timeless = |call: &AggregateCall| {
            let has_fixed_kind = match &call.kind {
                AggregateKind::Fold(_) => true,
                AggregateKind::Limit(_, param) => is_number(&param.op),
                _ => false,
            };
            has_fixed_kind && is_timeless(&call.arg)
        };
        self.has_independent_steps
            && self.steps.count() == 1
            && !(self.has_subquery || self.options.per_step_stats || self.options.measure_parts)
            && self
                .aggregations(selection)
                .all(|call| call.is_some_and(is_timeless))
    }

    /// Iterates over the cuts of `selection`, with `None` for a range function.
    fn aggregations(&self, selection: usize) -> impl Iterator<Item = Option<&AggregateCall>> {
        self.cuts_of(selection)
            .into_iter()
            .map(|cut| match &self.cuts[cut].op {
                CutOp::Aggregate(call) => Some(call),
                CutOp::Range(_) => None,
            })
    }
}

fn unmeasured(op: &VectorOp) -> &VectorOp {
    match op {
        VectorOp::Measured(_, op) => op,
        op => op,
    }
}

/// Returns true for a selector whose values are at most compared with scalars.
fn is_filtered_selector(op: &VectorOp) -> bool {
    match unmeasured(op) {
        VectorOp::Select(select) => !select.smoothed,
        VectorOp::VectorScalar(call) => {
            call.op.is_comparison() && !call.return_bool && is_filtered_selector(&call.vector)
        }
        _ => false,
    }
}

/// Returns true if the result of `op` depends on the latest values of its series, but not on their timestamps or the time of evaluation.
fn is_timeless(op: &VectorOp) -> bool {
    match op {
        VectorOp::Select(select) => !select.smoothed,
        VectorOp::Map(_, arg) | VectorOp::Negate(arg) | VectorOp::Relabel(arg, _) => {
            is_timeless(arg)
        }
        VectorOp::VectorScalar(call) => is_number(&call.scalar) && is_timeless(&call.vector),
        _ => false,
    }
}

const fn is_number(op: &ScalarOp) -> bool {
    matches!(op, ScalarOp::Number(_))
}

#[cfg(test)]
mod tests {
    use model::{Steps, Timestamp};

    use crate::{Options, QueryOptions};

    #[test]
    fn cuts_name_what_they_depend_on() {
        for (query, labels, is_timeless) in [
            ("sum(m)", Some(""), true),
            ("max by (a, b) (m == 1)", Some("a,b"), true),
            ("sum by (a) (m) / count by (b) (m)", Some("a,b"), true),
            ("sum by (a) (rate(m[5m]))", Some("a"), false),
            ("sum by (a) (m > time())", Some("a"), false),
            ("sum by (a) (m > end())", Some("a"), false),
            ("sum by (a) (timestamp(m))", None, false),
            ("sum by (a) (rate({job='j'}[5m]))", None, false),
            ("sum by (__name__) (rate(m[5m]))", None, false),
            ("sum without (a) (m)", None, true),
            ("sum by (a) (m * 2)", None, true),
            ("sum by (a) (label_join(m, 'a', '', 'b'))", None, true),
            ("topk by (a) (1, m)", None, true),
            ("topk(time(), m)", None, false),
        ] {
            let expr = crate::parse_with(query, Options::ALL).unwrap();
            let plan = crate::plan(
                &expr,
                Steps::Instant(Timestamp::from_millis(0)),
                &QueryOptions::default(),
            )
            .unwrap();
            let found = plan.grouping_labels(0).map(|names| names.join(","));
            assert_eq!(
                (found.as_deref(), plan.needs_only_latest_values(0)),
                (labels, is_timeless),
                "{query}"
            );
        }
    }
}
