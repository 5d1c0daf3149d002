//! Turns the pages of a recording rule into the series that it writes.
use std::collections::BTreeMap;

use model::{Labels, STALE_NAN, Series, Value, is_stale_nan};

use super::{Member, Page, ReplayError};
use crate::{EvaluationError, Rule};

/// The series of the last evaluation that has succeeded.
#[derive(Default)]
pub(super) struct Recorder(Vec<Labels>);

impl From<EvaluationError> for ReplayError {
    fn from(error: EvaluationError) -> Self {
        Self::Failed(error.to_string())
    }
}

impl Recorder {
    /// Takes the series out of `step` that have ended in it and that `rule` may continue. Its next evaluation continues or ends them.
    pub(super) fn take_over(&mut self, rule: &Rule, step: &mut Vec<Series>) {
        let is_taken = |series: &mut Series| {
            series
                .samples
                .iter()
                .any(|sample| is_stale_nan(sample.value))
                && rule.may_produce(&series.labels)
        };
        self.0
            .extend(step.extract_if(.., is_taken).map(|series| series.labels));
    }

    /// Returns the samples and staleness markers of `page`.
    pub(super) fn record(
        &mut self,
        Member { group, rule, .. }: Member<'_>,
        page: Page,
    ) -> Result<Vec<Series>, ReplayError> {
        let empty = |labels: &Labels| Series::from_samples(labels.clone(), Vec::new());
        let mut all = BTreeMap::from_iter(
            self.0
                .iter()
                .map(|labels| (labels.clone(), (empty(labels), true))),
        );
        for series in page.series {
            all.entry(rule.recorded_labels(&series.labels))
                .or_insert_with_key(|labels| (empty(labels), false))
                .0
                .append(series);
        }
        let (times, mut continued) = (Vec::from_iter(page.steps.iter()), Vec::new());
        let mut counts = vec![0; times.len()];
        for (series, was_present) in all.values_mut() {
            let n_results = series.n_samples();
            series.sort();
            if series.n_samples() < n_results {
                return Err(EvaluationError::SameLabels("rule").into());
            }
            let mut own = Vec::from_iter(series.values().iter().map(|sample| sample.at))
                .into_iter()
                .peekable();
            for (at, count) in times.iter().zip(&mut counts) {
                let is_present = own.next_if_eq(at).is_some();
                *count += usize::from(is_present);
                if std::mem::replace(was_present, is_present) && !is_present {
                    series.push(*at, Value::Float(STALE_NAN));
                }
            }
            series.sort();
            continued.extend(was_present.then(|| series.labels.clone()));
        }
        if let Some(&got) = counts.iter().find(|got| (1..**got).contains(&group.limit)) {
            return Err(EvaluationError::Limit {
                limit: group.limit,
                got,
                what: "series",
            }
            .into());
        }
        self.0 = continued;
        Ok(all.into_values().map(|(series, _)| series).collect())
    }
}
