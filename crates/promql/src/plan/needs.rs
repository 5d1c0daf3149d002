//! What the cuts of a selection depend on, so that the storage can leave out the rest.
//!
//! Series lose labels only on their way into an aggregation that cannot tell.
use super::{
    CutOp, Plan,
    tree::{AggregateCall, AggregateKind, SampleSource, VectorOp},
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

    /// Returns true if only one `rate` or `increase` reads `selection`. The storage may then pass its histograms as [columns](model::Series::columns).
    pub fn takes_histogram_columns(&self, selection: usize) -> bool {
        self.n_selectors.get(selection) == Some(&1) && self.rate_selections.contains(&selection)
    }

    /// Iterates over the cuts of `selection`, with `None` for one that is no aggregation.
    fn aggregations(&self, selection: usize) -> impl Iterator<Item = Option<&AggregateCall>> {
        self.cuts_of(selection)
            .into_iter()
            .map(|cut| match &self.cuts[cut].op {
                CutOp::Aggregate(call) => Some(call),
                CutOp::Range(_) | CutOp::Filter(_) | CutOp::Select(_) => None,
            })
    }
}

pub(super) fn unmeasured(op: &VectorOp) -> &VectorOp {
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

#[cfg(test)]
mod tests {
    use model::{Steps, Timestamp};

    use crate::{Options, QueryOptions};

    #[test]
    fn cuts_name_what_they_depend_on() {
        for (query, labels) in [
            ("sum(m)", Some("")),
            ("absent(m == 1)", Some("")),
            ("max by (a, b) (m == 1)", Some("a,b")),
            ("sum by (a) (m) / count by (b) (m)", Some("a,b")),
            ("sum by (a) (rate(m[5m]))", Some("a")),
            ("sum by (a) (m > time())", Some("a")),
            ("sum by (a) (timestamp(m))", None),
            ("sum by (a) (rate({job='j'}[5m]))", None),
            ("sum by (__name__) (rate(m[5m]))", None),
            ("sum without (a) (m)", None),
            ("sum by (a) (m * 2)", None),
            ("sum by (a) (label_join(m, 'a', '', 'b'))", None),
            ("topk by (a) (1, m)", None),
        ] {
            let expr = crate::parse_with(query, Options::ALL).unwrap();
            let plan = crate::plan(
                &expr,
                Steps::Instant(Timestamp::from_millis(0)),
                &QueryOptions::default(),
            )
            .unwrap();
            assert!(labels.is_none() || !plan.cuts_of(0).is_empty(), "{query}");
            let found = plan.grouping_labels(0).map(|names| names.join(","));
            assert_eq!(found.as_deref(), labels, "{query}");
        }
    }
}
