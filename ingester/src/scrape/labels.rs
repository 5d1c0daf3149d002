//! From the labels on a page to the labels of a stored series: target labels, metric relabeling, limits.
use std::sync::Arc;

use model::{
    DynSort as _, Labels, METRIC_NAME, NameValidation, RelabelRule, quote::quote, relabel_builder,
};

/// The prefix of labels on a page that conflict with a label of the target.
const EXPORTED: &str = "exported_";
/// The maximum number of characters of a name or value in an error.
const MAX_SHOWN: usize = 50;

/// How the series of one target are labeled.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct LabelRules {
    /// The labels of the target.
    pub(crate) target: Labels,
    /// Whether the labels on the page have precedence over those of the target.
    pub(crate) honor_labels: bool,
    /// `metric_relabel_configs`.
    pub(crate) relabel: Arc<[RelabelRule]>,
    pub(crate) name_validation: NameValidation,
    pub(crate) limits: LabelLimits,
}

/// Limits for the labels of a series; 0 sets no limit. Lengths are in bytes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct LabelLimits {
    pub(crate) labels: u64,
    pub(crate) name_length: u64,
    pub(crate) value_length: u64,
}

/// Why a series cannot be stored. The whole page is rejected.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum SeriesError {
    /// The series has no name.
    #[error("missing metric name (__name__ label)")]
    NoName,
    /// The name of the metric or of a label is invalid.
    #[error("invalid metric name or label names: {0}")]
    Invalid(Labels),
    /// The series has too many labels.
    #[error("label_limit exceeded (metric: {metric}, number of labels: {n}, limit: {limit})")]
    Labels {
        metric: String,
        n: usize,
        limit: u64,
    },
    /// The name of a label is too long.
    #[error(
        "label_name_length_limit exceeded (metric: {metric}, label name: {name}, length: {length}, limit: {limit})"
    )]
    NameLength {
        metric: String,
        name: String,
        length: usize,
        limit: u64,
    },
    /// The value of a label is too long.
    #[error(
        "label_value_length_limit exceeded (metric: {metric}, label name: {name}, value: {}, length: {length}, limit: {limit})", quote(.value)
    )]
    ValueLength {
        metric: String,
        name: String,
        value: String,
        length: usize,
        limit: u64,
    },
}

impl SeriesError {
    /// Returns true if the series exceeds one of the [`LabelLimits`].
    pub(crate) fn is_limit(&self) -> bool {
        !matches!(self, Self::NoName | Self::Invalid(_))
    }
}

impl LabelRules {
    /// Returns the labels of the stored series for a series on the page; `None` if relabeling drops it.
    ///
    /// `empty` names the labels that the page sets to the empty string. If they are honored, they keep those of the target off the series.
    pub(crate) fn apply(
        &self,
        page: &Labels,
        empty: &[String],
    ) -> Result<Option<Labels>, SeriesError> {
        let mut builder = page.to_builder();
        if self.honor_labels {
            let is_on_page =
                |name: &str| page.get(name).is_some() || empty.iter().any(|other| other == name);
            for (name, value) in self.target.iter().filter(|(name, _)| !is_on_page(name)) {
                builder.set(name, value);
            }
        } else {
            let mut conflicts: Vec<(&str, &str)> = Vec::new();
            for (name, value) in self.target.iter() {
                conflicts.extend(page.get(name).map(|exposed| (name, exposed)));
                builder.set(name, value);
            }
            // Shorter names first, so that `exported_a` cannot take the name that `a` needs.
            conflicts.dyn_sort_by_key(|(name, _)| name.len());
            for (name, value) in conflicts {
                let mut name = format!("{EXPORTED}{name}");
                while !builder.value(&name).is_empty() {
                    name.insert_str(0, EXPORTED);
                }
                builder.set(&name, value);
            }
        }
        if !relabel_builder(&mut builder, &self.relabel) {
            return Ok(None);
        }
        let labels = builder.build();
        if labels.is_empty() {
            Ok(None)
        } else {
            self.check(&labels).map(|()| Some(labels))
        }
    }

    /// Returns the labels of the synthetic series `name`.
    pub(crate) fn synthetic(&self, name: &str) -> Labels {
        self.target.with(METRIC_NAME, name)
    }

    fn check(&self, labels: &Labels) -> Result<(), SeriesError> {
        let metric = labels.get(METRIC_NAME).ok_or(SeriesError::NoName)?;
        let is_valid = self.name_validation.is_metric_name(metric)
            && labels
                .iter()
                .all(|(name, _)| self.name_validation.is_label_name(name));
        if !is_valid {
            return Err(SeriesError::Invalid(labels.clone()));
        }
        let is_above = |n: usize, limit: u64| limit > 0 && n as u64 > limit;
        let limits = self.limits;
        if is_above(labels.len(), limits.labels) {
            return Err(SeriesError::Labels {
                metric: shorten(metric),
                n: labels.len(),
                limit: limits.labels,
            });
        }
        for (name, value) in labels.iter() {
            if is_above(name.len(), limits.name_length) {
                return Err(SeriesError::NameLength {
                    metric: shorten(metric),
                    name: shorten(name),
                    length: name.len(),
                    limit: limits.name_length,
                });
            }
            if is_above(value.len(), limits.value_length) {
                return Err(SeriesError::ValueLength {
                    metric: shorten(metric),
                    name: shorten(name),
                    value: shorten(value),
                    length: value.len(),
                    limit: limits.value_length,
                });
            }
        }
        Ok(())
    }
}

fn shorten(text: &str) -> String {
    text.chars().take(MAX_SHOWN).collect()
}

#[cfg(test)]
mod tests {
    use expect_test::{Expect, expect};
    use model::{RelabelAction, regex::Regex};

    use super::*;

    fn rules(honor_labels: bool) -> LabelRules {
        LabelRules {
            target: Labels::from_pairs([
                ("job", "node"),
                ("instance", "a:1"),
                ("exported_job", "t"),
            ]),
            honor_labels,
            relabel: [].into(),
            name_validation: NameValidation::Utf8,
            limits: LabelLimits::default(),
        }
    }

    #[track_caller]
    fn check(rules: &LabelRules, page: &[(&str, &str)], expect: Expect) {
        let text = match rules.apply(&Labels::from_pairs(page.iter().copied()), &[]) {
            Ok(Some(labels)) => labels.to_string(),
            Ok(None) => "dropped".to_owned(),
            Err(error) => error.to_string(),
        };
        expect.assert_eq(&text);
    }

    #[test]
    fn conflicting_labels_of_the_page_are_renamed() {
        check(
            &rules(false),
            &[("__name__", "m"), ("job", "x"), ("exported_job", "y")],
            expect![[
                r#"{__name__="m", exported_exported_exported_job="y", exported_exported_job="x", exported_job="t", instance="a:1", job="node"}"#
            ]],
        );
    }

    #[test]
    fn honored_labels_have_precedence() {
        check(
            &rules(true),
            &[("__name__", "m"), ("job", "x")],
            expect![[r#"{__name__="m", exported_job="t", instance="a:1", job="x"}"#]],
        );
    }

    #[test]
    fn relabeling_can_drop_series_but_not_the_metric_name() {
        let mut rules = rules(false);
        let rule = |action, regex: &str| RelabelRule {
            source_labels: vec!["__name__".to_owned()],
            action,
            regex: Regex::new(regex).unwrap(),
            ..Default::default()
        };
        rules.relabel = [rule(RelabelAction::Drop, "go_.*")].into();
        check(&rules, &[("__name__", "go_threads")], expect!["dropped"]);
        let mut rule = rule(RelabelAction::LabelDrop, "__name__");
        rule.source_labels.clear();
        rules.relabel = [rule].into();
        check(
            &rules,
            &[("__name__", "m")],
            expect!["missing metric name (__name__ label)"],
        );
    }

    #[test]
    fn exceeded_limits_reject_the_series() {
        let mut rules = rules(false);
        rules.limits.labels = 3;
        check(
            &rules,
            &[("__name__", "m")],
            expect!["label_limit exceeded (metric: m, number of labels: 4, limit: 3)"],
        );
        rules.limits = LabelLimits {
            name_length: 20,
            ..Default::default()
        };
        check(
            &rules,
            &[("__name__", "m"), ("a_label_with_a_long_name", "1")],
            expect![
                "label_name_length_limit exceeded (metric: m, label name: a_label_with_a_long_name, length: 24, limit: 20)"
            ],
        );
        rules.limits = LabelLimits {
            value_length: 10,
            ..Default::default()
        };
        check(
            &rules,
            &[("__name__", "m"), ("x", "0123456789\"")],
            expect![[
                r#"label_value_length_limit exceeded (metric: m, label name: x, value: "0123456789\"", length: 11, limit: 10)"#
            ]],
        );
        rules.name_validation = NameValidation::Legacy;
        check(
            &rules,
            &[("__name__", "m.n")],
            expect![[
                r#"invalid metric name or label names: {__name__="m.n", exported_job="t", instance="a:1", job="node"}"#
            ]],
        );
    }
}
