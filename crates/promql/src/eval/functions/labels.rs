//! `label_replace` and `label_join`.
use model::{Labels, METRIC_NAME};

use crate::{
    error::EvalError,
    eval::{Check, EvalResult, Evaluator, Sink, grid::Grid, merge::SeriesMerger},
    plan::tree::{LabelRule, VectorOp},
};

impl Evaluator<'_> {
    /// Sets a label of each series. The result is collected, because labels may become equal.
    pub(in crate::eval) fn relabel(
        &self,
        arg: &VectorOp,
        rule: &LabelRule,
        grid: Grid,
        sink: &mut Sink<'_>,
    ) -> EvalResult {
        let mut merger = SeriesMerger::default();
        self.vector(arg, grid, &mut |mut series| {
            if let Some((label, value)) = rule.apply(&series.labels, self.check)? {
                series.labels = series.labels.with(label, &value);
                series.drop_name &= label != METRIC_NAME;
            }
            merger.add(series)
        })?;
        merger.send_to(sink)
    }
}

impl LabelRule {
    /// Returns the label to set and its value, or `None` if the rule does not match the series.
    ///
    /// Each nested call can multiply the length of a value, so `check` is called before it is allocated.
    fn apply(
        &self,
        labels: &Labels,
        check: &Check<'_>,
    ) -> Result<Option<(&str, String)>, EvalError> {
        // The value is copied three times on its way into a label set.
        let check = |len: usize| check(len.saturating_mul(4));
        match self {
            Self::Replace {
                destination,
                replacement,
                source,
                pattern,
            } => {
                let Some(captures) = pattern.captures(labels.value(source)) else {
                    return Ok(None);
                };
                check(captures.expanded_len(replacement))?;
                Ok(Some((destination, captures.expand(replacement))))
            }
            Self::Join {
                destination,
                separator,
                sources,
            } => {
                let values: Vec<&str> = sources.iter().map(|s| labels.value(s)).collect();
                check(values.iter().map(|v| v.len() + separator.len()).sum())?;
                Ok(Some((destination, values.join(separator))))
            }
        }
    }
}
