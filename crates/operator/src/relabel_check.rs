//! Search for the invalid relabeling rule of an object. Errors refer to the rules of the generated job, whose indexes
//! differ from those in the object.
use serde_json::{Value, json};

use crate::{
    field::{Field, Reason},
    generate::parse_config,
    relabel::translate,
};

/// The fields that contain relabeling rules, in objects and scrape classes.
const LISTS: [&str; 3] = ["relabelings", "metricRelabelings", "relabelingConfigs"];

/// Returns an error for the first rule below `field` that is invalid on its own.
pub(crate) fn invalid_rule(field: &Field<'_>) -> Option<Reason> {
    if let Ok(items) = field.items() {
        return items.iter().find_map(invalid_rule);
    }
    let fields = field.fields().unwrap_or_default();
    fields.into_iter().find_map(|(name, field)| {
        if !LISTS.contains(&name) {
            return invalid_rule(&field);
        }
        let rules = field.items().unwrap_or_default();
        rules.iter().find_map(|rule| {
            let message = rejection(&translate(rule).ok()?)?;
            Some(rule.reason(message))
        })
    })
}

/// Returns the error of a job that has only this rule.
fn rejection(rule: &Value) -> Option<String> {
    let jobs = json!({"scrape_configs": [{"job_name": "step", "relabel_configs": [rule]}]});
    Some(match parse_config(&jobs.to_string()).err()? {
        config::Error::Fields(errors) => {
            let errors = errors.into_iter().map(|error| error.message);
            errors.collect::<Vec<_>>().join("; ")
        }
        other => other.to_string(),
    })
}
