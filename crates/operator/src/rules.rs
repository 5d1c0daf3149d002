//! PrometheusRules, which become one rule file each.
use serde_json::{Map, Value, json};

use crate::{
    enforce::enforce,
    field::{Field, Result},
    object::Object,
    settings::Settings,
};

/// Fields with durations. An empty duration is the same as an absent one.
const DURATIONS: [&str; 4] = ["interval", "query_offset", "for", "keep_firing_for"];

/// The fields of a group except its rules.
const GROUP: [&str; 6] = [
    "name",
    "interval",
    "query_offset",
    "limit",
    "labels",
    "partial_response_strategy",
];
/// The fields of a rule except its expression.
const RULE: [&str; 6] = [
    "record",
    "alert",
    "for",
    "keep_firing_for",
    "labels",
    "annotations",
];

/// Returns name and content of the rule file of `object`.
pub(crate) fn file(settings: &Settings, object: &Object<'_>) -> Result<(String, String)> {
    let label = settings.enforced_label(object)?;
    let spec = object.spec();
    let mut groups = Vec::new();
    for group in spec.object()?.get("groups").items()? {
        let mut written = fields(&group, &GROUP)?;
        let mut rules = Vec::new();
        for rule in group.get("rules").items()? {
            rules.push(Value::Object(self::rule(&rule, label, object.namespace)?));
        }
        written.insert("rules".to_owned(), Value::Array(rules));
        groups.push(Value::Object(written));
    }
    let name = format!("{}-{}-{}.yaml", object.namespace, object.name, object.uid);
    let mut text = serde_json::to_string_pretty(&json!({"groups": groups}))
        .expect("a tree of values can be written");
    if let Some(label) = label {
        text += &format!("\n{}{label}={}", config::CONFINED_MARK, object.namespace);
    }
    Ok((name, text))
}

/// Returns the fields of `from` that are in `known`, without empty durations. Like the API server, it ignores unknown
/// fields.
fn fields(from: &Field<'_>, known: &[&str]) -> Result<Map<String, Value>> {
    let mut fields = Map::new();
    for (name, field) in from.fields()? {
        let empty = DURATIONS.contains(&name) && field.text()?.is_none();
        if known.contains(&name) && !empty && field.is_present() {
            fields.insert(name.to_owned(), field.value());
        }
    }
    Ok(fields)
}

fn rule(from: &Field<'_>, label: Option<&str>, namespace: &str) -> Result<Map<String, Value>> {
    let mut rule = fields(from, &RULE)?;
    let field = from.get("expr");
    // The expression may be a number.
    let text = match field.value() {
        Value::Number(number) => number.to_string(),
        _ => field.str()?.unwrap_or("").to_owned(),
    };
    let text = match label {
        None => text,
        Some(label) => {
            let mut labels = from.get("labels").labels()?;
            labels.insert(label.to_owned(), namespace.to_owned());
            rule.insert("labels".to_owned(), json!(labels));
            let mut expr = promql::parse_with(&text, promql::Options::ALL)
                .map_err(|error| field.reason(error))?;
            enforce(&mut expr, label, namespace);
            expr.to_string()
        }
    };
    rule.insert("expr".to_owned(), text.into());
    Ok(rule)
}
