//! `/targets/relabel_steps`: the labels of a target after each relabeling rule of its job.
use std::{collections::BTreeMap, sync::Arc};

use axum::extract::State;
use model::{Labels, RelabelRule, quote::quote, relabel_steps};

use crate::{
    api::{Answered, Api, ApiError, Params, Reply},
    json::{Fields, Json},
};

/// `/api/v1/targets/relabel_steps`
pub(crate) async fn steps(State(api): State<Arc<Api>>, params: Params) -> Answered {
    let given = |name: &str| match params.get(name) {
        "" => Err(ApiError::bad_data(format!("no {name} parameter provided"))),
        value => Ok(value.to_owned()),
    };
    let job = given("scrapePool")?;
    let labels = labels(&given("labels")?)?;
    let configuration = api.engine.configuration();
    let rules = configuration.relabeling.get(&job).ok_or_else(|| {
        ApiError::bad_data(format!(
            "error retrieving scrape config: scrape pool {} not found",
            quote(&job)
        ))
    })?;
    let steps = rules.iter().zip(relabel_steps(&labels, rules));
    Ok(Reply::object(|fields| {
        fields.objects("steps", steps, |fields, (rule, output)| {
            write_rule(fields.key("rule"), rule);
            let keep = output.is_some();
            fields.labels("output", &output.unwrap_or_default());
            fields.boolean("keep", keep);
        });
    }))
}

fn labels(text: &str) -> Result<Labels, ApiError> {
    let pairs: BTreeMap<String, String> = serde_json::from_str(text)
        .map_err(|error| ApiError::bad_data(format!("error parsing labels: {error}")))?;
    let pairs = pairs.iter();
    Ok(pairs.map(|(n, v)| (n.as_str(), v.as_str())).collect())
}

/// Writes `rule` like Prometheus' `relabel.Config`, which omits some empty fields.
pub(crate) fn write_rule(json: &mut Json, rule: &RelabelRule) {
    json.object(|fields: &mut Fields<'_>| {
        if !rule.source_labels.is_empty() {
            fields.key("source_labels").strings(&rule.source_labels);
        }
        fields
            .string("separator", &rule.separator)
            .string("regex", rule.regex.as_str());
        if rule.modulus != 0 {
            fields.key("modulus").raw(&rule.modulus.to_string());
        }
        if !rule.target_label.is_empty() {
            fields.string("target_label", &rule.target_label);
        }
        fields
            .string("replacement", &rule.replacement)
            .string("action", rule.action.as_str());
    });
}
