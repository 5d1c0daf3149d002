//! Kubernetes label selectors.
//!
//! Source: `LabelSelectorAsSelector` in apimachinery's `pkg/apis/meta/v1/helpers.go`.
mod syntax;

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt,
};

use model::quote::quote;

use crate::field::{Field, Result};

/// A label selector.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Selector {
    /// The requirements, all of which must be met: `matchLabels` by name, then `matchExpressions` in order.
    pub(crate) requirements: Vec<Requirement>,
}

/// A requirement for the value of a label.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Requirement {
    pub(crate) key: String,
    pub(crate) operator: Operator,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Operator {
    Equal(String),
    In(Vec<String>),
    NotIn(Vec<String>),
    Exists,
    DoesNotExist,
}

impl Selector {
    /// Parses a selector. An absent one is `None` and selects nothing, whereas an empty one selects everything.
    pub(crate) fn read(field: &Field<'_>) -> Result<Option<Self>> {
        if !field.is_present() {
            return Ok(None);
        }
        // Without its misspelt field, a selector would select everything.
        let is_unknown = |name: &&str| !["matchLabels", "matchExpressions"].contains(name);
        if let Some(name) = field.fields()?.into_keys().find(is_unknown) {
            let message = "unknown field: a selector has matchLabels and matchExpressions";
            return Err(field.get(name).reason(message));
        }
        let equal_field = field.get("matchLabels");
        let equal = equal_field.labels()?;
        for (key, value) in &equal {
            let message = syntax::key_error(key).or_else(|| syntax::value_error(value));
            if let Some(message) = message {
                return Err(equal_field.get(key).reason(message));
            }
        }
        let mut requirements: Vec<Requirement> = equal
            .into_iter()
            .map(|(key, value)| Requirement {
                key,
                operator: Operator::Equal(value),
            })
            .collect();
        for expression in field.get("matchExpressions").items()? {
            let key = expression.get("key").str()?.unwrap_or("").to_owned();
            if let Some(message) = syntax::key_error(&key) {
                return Err(expression.get("key").reason(message));
            }
            let values = expression.get("values").strings()?;
            if let Some(message) = values.iter().find_map(|value| syntax::value_error(value)) {
                return Err(expression.get("values").reason(message));
            }
            let values: Vec<String> = values.into_iter().map(str::to_owned).collect();
            let operator = expression.get("operator").str()?.unwrap_or("");
            let operator = match operator {
                "In" | "NotIn" if values.is_empty() => {
                    let message = "for 'in', 'notin' operators, values set can't be empty";
                    return Err(expression.get("values").reason(message));
                }
                "Exists" | "DoesNotExist" if !values.is_empty() => {
                    let message = "values set must be empty for exists and does not exist";
                    return Err(expression.get("values").reason(message));
                }
                "In" => Operator::In(values),
                "NotIn" => Operator::NotIn(values),
                "Exists" => Operator::Exists,
                "DoesNotExist" => Operator::DoesNotExist,
                _ => {
                    let message =
                        format!("{} is not a valid label selector operator", quote(operator));
                    return Err(expression.reason(message));
                }
            };
            requirements.push(Requirement { key, operator });
        }
        Ok(Some(Self { requirements }))
    }

    /// Returns whether `labels` meet all requirements.
    pub(crate) fn matches(&self, labels: &BTreeMap<String, String>) -> bool {
        self.requirements.iter().all(|requirement| {
            let value = labels.get(&requirement.key);
            match &requirement.operator {
                Operator::Equal(wanted) => value == Some(wanted),
                Operator::In(values) => value.is_some_and(|value| values.contains(value)),
                Operator::NotIn(values) => value.is_none_or(|value| !values.contains(value)),
                Operator::Exists => value.is_some(),
                Operator::DoesNotExist => value.is_none(),
            }
        })
    }
}

/// Writes the selector in the syntax of the API server, sorted by key: `app=web,env notin (dev,test),!old`.
impl fmt::Display for Selector {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut sorted: Vec<&Requirement> = self.requirements.iter().collect();
        sorted.sort_by_key(|requirement| &requirement.key);
        for (i, Requirement { key, operator }) in sorted.into_iter().enumerate() {
            let comma = if i == 0 { "" } else { "," };
            f.write_str(comma)?;
            let list = |values: &[String]| {
                let sorted: BTreeSet<&str> = values.iter().map(String::as_str).collect();
                sorted.into_iter().collect::<Vec<_>>().join(",")
            };
            match operator {
                Operator::Equal(value) => write!(f, "{key}={value}")?,
                Operator::In(values) => write!(f, "{key} in ({})", list(values))?,
                Operator::NotIn(values) => write!(f, "{key} notin ({})", list(values))?,
                Operator::Exists => f.write_str(key)?,
                Operator::DoesNotExist => write!(f, "!{key}")?,
            }
        }
        Ok(())
    }
}

/// The selectors for objects of a kind.
#[derive(Clone, Debug, Default)]
pub(crate) struct Selection {
    /// Selects objects by their labels; `None` selects nothing.
    pub(crate) objects: Option<Selector>,
    /// Selects namespaces by their labels; `None` selects the namespace of the `Prometheus` object.
    pub(crate) namespaces: Option<Selector>,
}

impl Selection {
    /// Returns the selected namespaces.
    pub(crate) fn namespaces<'n>(
        &self,
        own: &'n str,
        all: &'n BTreeMap<String, BTreeMap<String, String>>,
    ) -> BTreeSet<&'n str> {
        match &self.namespaces {
            None => BTreeSet::from([own]),
            Some(selector) => all
                .iter()
                .filter(|(_, labels)| selector.matches(labels))
                .map(|(name, _)| name.as_str())
                .collect(),
        }
    }
}
