//! Compares the definitions and the health of rules, whatever their files and groups.
use std::collections::BTreeMap;

use model::{Labels, METRIC_NAME};
use serde_json::Value;

use super::{
    Area, Comparison,
    sides::{Both, Side},
};
use crate::api::{self, items, text};

/// A rule as the API describes it.
pub(super) struct Rule {
    pub(super) name: String,
    pub(super) query: String,
    /// The labels that all its series have.
    pub(super) output: Labels,
    /// What must be equal, with its name in messages.
    parts: [(&'static str, String); 6],
    error: String,
}

impl Rule {
    fn of(json: &Value) -> Self {
        let (name, query) = (text(&json["name"]), text(&json["query"]));
        let seconds = |key| format!("{}s", json[key].as_f64().unwrap_or_default());
        // Releases of Prometheus print expressions differently.
        let printed = promql::parse_with(query, promql::Options::ALL)
            .map_or_else(|_| query.to_owned(), |expr| expr.to_string());
        let output = if json["type"] == "alerting" {
            vec![(METRIC_NAME, "ALERTS"), ("alertname", name)]
        } else {
            vec![(METRIC_NAME, name)]
        };
        Self {
            name: name.to_owned(),
            query: query.to_owned(),
            output: Labels::from_pairs(output),
            error: text(&json["lastError"]).to_owned(),
            parts: [
                ("another expression", printed),
                ("other labels", api::labels(&json["labels"]).to_string()),
                ("another `for`", seconds("duration")),
                ("another `keep_firing_for`", seconds("keepFiringFor")),
                (
                    "other annotations",
                    api::labels(&json["annotations"]).to_string(),
                ),
                (
                    "another health",
                    if json["health"] == "err" {
                        "failing"
                    } else {
                        "ok"
                    }
                    .to_owned(),
                ),
            ],
        }
    }
}

/// Reports the rules that differ between the `groups` of both servers, and returns the others in their order.
pub(super) fn compare(groups: Both<&[Value]>, comparison: &mut Comparison<'_>) -> Vec<Rule> {
    let Both {
        prometheus: theirs,
        pleiades: own,
    } = groups.map(|groups| {
        let all = groups
            .iter()
            .flat_map(|group| items(&group["rules"]))
            .map(Rule::of);
        Vec::from_iter(all.filter(|rule| !comparison.servers.is_ignored(&rule.output)))
    });
    let (mut unmatched, mut shared) = (BTreeMap::<Labels, Both<Vec<Rule>>>::new(), Vec::new());
    for rule in &own {
        let absent = config::absent_own_metrics(&rule.query).into_iter();
        let notes = absent.map(|what| format!("The rule `{}` reads {what}.", rule.name));
        comparison.report.notes.extend(notes);
    }
    for rule in own {
        unmatched
            .entry(rule.output.clone())
            .or_default()
            .pleiades
            .push(rule);
    }
    for rule in theirs {
        let Both {
            prometheus: theirs,
            pleiades: own,
        } = unmatched.entry(rule.output.clone()).or_default();
        match own.iter().position(|other| other.parts == rule.parts) {
            Some(index) => {
                own.remove(index);
                shared.push(rule);
            }
            None => theirs.push(rule),
        }
    }
    comparison.report.count(Area::Rules, shared.len());
    for (
        output,
        Both {
            prometheus: mut theirs,
            pleiades: mut own,
        },
    ) in unmatched
    {
        while let Some((cause, example)) = describe(theirs.pop(), own.pop()) {
            comparison.report.count(Area::Rules, 1);
            comparison.report.add(Area::Rules, &cause, example);
            comparison.blame(output.clone(), cause);
        }
    }
    shared
}

/// Returns the cause and an example for two rules with one name.
fn describe(theirs: Option<Rule>, own: Option<Rule>) -> Option<(String, String)> {
    if let (Some(theirs), Some(own)) = (&theirs, &own) {
        let ((what, a), (_, b)) = theirs.parts.iter().zip(&own.parts).find(|(a, b)| a != b)?;
        let example = format!(
            "{a} in Prometheus, {b} in Pleiades. {}{}",
            theirs.error, own.error
        );
        return Some((
            format!("the rule `{}` has {what}", own.name),
            example.trim_end_matches([' ', '.']).to_owned(),
        ));
    }
    let side = if own.is_some() {
        Side::Pleiades
    } else {
        Side::Prometheus
    };
    Some((format!("rules exist only in {side}"), theirs.or(own)?.name))
}
