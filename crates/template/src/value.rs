//! The values of templates.
use std::collections::BTreeMap;

use model::{Labels, Sample, number::general};

use super::{Budget, time};

/// The size of a node of a map, which has room for 11 entries.
const NODE_BYTES: usize = 11 * size_of::<(String, Value)>();

/// A dynamically typed value.
#[derive(Clone, Debug, PartialEq)]
pub enum Value {
    /// Go's `nil`.
    Nil,
    /// A boolean.
    Bool(bool),
    /// An integer.
    Int(i64),
    /// A float.
    Float(f64),
    /// A time in nanoseconds since 1970, which is shown in UTC.
    Time(i64),
    /// A duration in nanoseconds.
    Duration(i64),
    /// A string.
    Text(String),
    /// A list, such as the result of a query.
    List(Vec<Value>),
    /// A map or a struct. An absent key has the empty string as its value.
    Map(BTreeMap<String, Value>),
}

impl Value {
    /// Creates a map.
    pub fn map<'a>(pairs: impl IntoIterator<Item = (&'a str, Self)>) -> Self {
        let entry = |(name, value): (&str, Self)| (name.to_owned(), value);
        Self::Map(pairs.into_iter().map(entry).collect())
    }

    /// Creates a map of label names to values.
    pub fn from_labels(labels: &Labels) -> Self {
        let text = |(name, value): (&str, &str)| (name.to_owned(), Self::Text(value.to_owned()));
        Self::Map(labels.iter().map(text).collect())
    }

    /// Creates the struct of a sample in a query result.
    pub(super) fn from_sample(labels: &Labels, sample: Sample) -> Self {
        Self::map([
            ("Labels", Self::from_labels(labels)),
            ("Value", Self::Float(sample.value)),
        ])
    }

    /// Counts the memory of a copy of this value, which lies within `depth` others.
    pub(super) fn charge(&self, budget: &Budget, depth: usize) -> Result<(), String> {
        budget.check_depth(depth)?;
        match self {
            Self::Nil
            | Self::Bool(_)
            | Self::Int(_)
            | Self::Float(_)
            | Self::Time(_)
            | Self::Duration(_) => Ok(()),
            Self::Text(text) => budget
                .check_text(text.len())
                .and_then(|()| budget.spend_bytes(text.len())),
            Self::List(list) => {
                budget.spend_bytes(size_of_val(&list[..]))?;
                list.iter()
                    .try_for_each(|item| item.charge(budget, depth + 1))
            }
            Self::Map(map) => {
                budget.spend_bytes(
                    map.len().div_ceil(11) * NODE_BYTES
                        + map.keys().map(String::len).sum::<usize>(),
                )?;
                map.values()
                    .try_for_each(|item| item.charge(budget, depth + 1))
            }
        }
    }

    /// Returns a copy, for which `budget` pays.
    pub(super) fn copy(&self, budget: &Budget) -> Result<Self, String> {
        self.charge(budget, 0).map(|()| self.clone())
    }

    /// Returns false if the value is Go's zero value of its type.
    pub(super) fn is_true(&self) -> bool {
        match self {
            Self::Nil => false,
            Self::Time(_) | Self::Duration(_) => true,
            Self::Bool(value) => *value,
            Self::Int(number) => *number != 0,
            Self::Float(number) => *number != 0.0,
            Self::Text(text) => !text.is_empty(),
            Self::List(list) => !list.is_empty(),
            Self::Map(map) => !map.is_empty(),
        }
    }

    /// Returns the name of the type for error messages.
    pub(super) fn type_name(&self) -> &'static str {
        match self {
            Self::Nil => "nil",
            Self::Bool(_) => "bool",
            Self::Int(_) => "int",
            Self::Float(_) => "float64",
            Self::Time(_) => "time.Time",
            Self::Duration(_) => "time.Duration",
            Self::Text(_) => "string",
            Self::List(_) => "list",
            Self::Map(_) => "map",
        }
    }

    /// Formats the value like Go's `fmt.Print`.
    pub(super) fn print(&self) -> String {
        match self {
            Self::Nil => "<no value>".to_owned(),
            Self::Bool(value) => value.to_string(),
            Self::Int(number) => number.to_string(),
            Self::Float(number) => general(*number, None),
            Self::Time(nanos) => time::format(*nanos, time::DEFAULT_LAYOUT),
            Self::Duration(nanos) => time::format_duration(*nanos),
            Self::Text(text) => text.clone(),
            Self::List(list) => {
                let parts: Vec<String> = list.iter().map(Self::print).collect();
                format!("[{}]", parts.join(" "))
            }
            Self::Map(map) => {
                let part = |(name, value): (&String, &Self)| format!("{name}:{}", value.print());
                let parts: Vec<String> = map.iter().map(part).collect();
                format!("map[{}]", parts.join(" "))
            }
        }
    }
}
