//! Builds the `__meta_` labels of a target from JSON.
use model::Labels;
use serde_json::Value;

use crate::names::sanitized;

/// The labels of a target, without the prefix of their mechanism.
#[derive(Clone)]
pub(super) struct Meta {
    mechanism: &'static str,
    pairs: Vec<(String, String)>,
}

/// Returns the text of a string, number or boolean; otherwise an empty one.
pub(super) fn text(value: &Value) -> String {
    match value {
        Value::String(text) => text.clone(),
        Value::Number(_) | Value::Bool(_) => value.to_string(),
        Value::Null | Value::Array(_) | Value::Object(_) => String::new(),
    }
}

/// Returns the items of a list that may be absent.
pub(super) fn items(value: &Value) -> &[Value] {
    value.as_array().map_or(&[], Vec::as_slice)
}

pub(super) fn port(value: &Value) -> u16 {
    text(value).parse().unwrap_or(0)
}

impl Meta {
    pub(super) fn new(mechanism: &'static str) -> Self {
        Self {
            mechanism,
            pairs: Vec::new(),
        }
    }

    pub(super) fn set(&mut self, name: &str, value: impl ToString) -> &mut Self {
        self.pairs.push((sanitized(name), value.to_string()));
        self
    }

    /// Sets labels to the values at JSON pointers. For a map, the name is the prefix of a label for each key.
    pub(super) fn take(&mut self, object: &Value, fields: &[(&str, &str)]) -> &mut Self {
        for (name, pointer) in fields {
            match object.pointer(pointer) {
                Some(Value::Object(map)) => self.pairs.extend(
                    map.iter()
                        .map(|(key, value)| (sanitized(&format!("{name}{key}")), text(value))),
                ),
                value => self
                    .pairs
                    .extend(value.map(|value| ((*name).to_owned(), text(value)))),
            }
        }
        self
    }

    /// Sets a label to a list with `separator` around each item, unless that is empty.
    pub(super) fn list(
        &mut self,
        name: &str,
        items: impl IntoIterator<Item = impl AsRef<str>>,
        separator: &str,
    ) -> &mut Self {
        match String::from_iter(
            items
                .into_iter()
                .map(|item| format!("{separator}{}", item.as_ref())),
        ) {
            none if none.is_empty() => self,
            joined => self.set(name, joined + separator),
        }
    }

    pub(super) fn to_labels(&self) -> Labels {
        self.pairs
            .iter()
            .map(|(name, value)| (format!("__meta_{}_{name}", self.mechanism), value))
            .collect()
    }
}
