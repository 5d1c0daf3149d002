//! Remembers the series of a recording rule, so that the labels of each are sent and derived only once.
use model::{Fingerprint, Labels, Timestamp, Value};

use crate::{Answer, Rule, RuleSample};

/// The series of the last result of a recording rule.
#[derive(Debug, Default)]
pub(crate) struct LastResult {
    /// The name and the labels that the rule had.
    definition: (String, Vec<(String, String)>),
    /// The fingerprint of each series in the result of the query.
    fingerprints: Vec<Fingerprint>,
    /// The labels under which each was recorded.
    recorded: Vec<Labels>,
}

impl LastResult {
    /// Returns the series whose labels `rule` does not need again.
    pub(crate) fn known(&self, rule: &Rule) -> &[Fingerprint] {
        let (name, labels) = &self.definition;
        if rule.alerting.is_none() && (name, labels) == (&rule.name, &rule.labels) {
            &self.fingerprints
        } else {
            &[]
        }
    }

    /// Returns the next result and its samples at the time `at`. The known series of `answer` come first.
    pub(crate) fn next(
        &self,
        rule: &Rule,
        answer: &Answer,
        at: Timestamp,
    ) -> (Self, Vec<RuleSample>) {
        let known = answer.known.iter().map(|&(i, value)| {
            (
                self.fingerprints[i],
                (self.recorded[i].clone(), at, Value::Float(value)),
            )
        });
        let new = answer.series.iter().map(|(labels, value)| {
            (
                labels.fingerprint(),
                (rule.recorded_labels(labels), at, value.clone()),
            )
        });
        let (fingerprints, samples): (_, Vec<RuleSample>) = known.chain(new).unzip();
        let next = Self {
            definition: (rule.name.clone(), rule.labels.clone()),
            fingerprints,
            recorded: samples.iter().map(|(labels, ..)| labels.clone()).collect(),
        };
        (next, samples)
    }
}
