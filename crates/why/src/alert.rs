//! Turns an alert into a question. The series `ALERTS_FOR_STATE` have the labels of alerts, and the times at which they became active.
use model::{Labels, Millis, Series, Steps, TimeRange, Timestamp, quote::quote};
use promql::ast::{Binary, BinaryOp, Expr, Node};
use rules::replay::{History, ReplayError};

use crate::{
    Question, Result, Rule, parse,
    reader::{HOUR, MINUTE, Reader, every},
    restrict::{matchers, restrict, selector},
};

/// Selects one alert.
#[derive(Clone, Debug)]
pub struct AlertChoice {
    /// The name of its rule.
    pub name: String,
    /// Some of its labels.
    pub labels: Labels,
    /// [`Labels::stable_hash`] of all its labels.
    pub id: Option<u64>,
    /// The alert is active at this time, or else was in the day before.
    pub at: Timestamp,
}

impl AlertChoice {
    /// Returns the question about the first hour of the alert. Of several alerts, it takes the newest.
    ///
    /// # Errors
    /// If there is no such rule or alert.
    pub fn question(&self, history: &dyn History, rules: &[Rule]) -> Result<Question> {
        let name = quote(&self.name);
        let mut namesakes = Vec::from_iter(
            rules
                .iter()
                .filter(|rule| rule.is_alerting && rule.name == self.name),
        );
        if namesakes.is_empty() {
            return Err(ReplayError::Failed(format!(
                "the server has no alerting rule with the name {name}"
            )));
        }
        let mut reader = Reader {
            history,
            warnings: Vec::new(),
        };
        let alerts = self.find(&mut reader)?;
        let Some((start, labels)) = alerts.iter().max() else {
            let id = self
                .id
                .map(|id| format!(" with the id {id:x}"))
                .unwrap_or_default();
            return Err(ReplayError::Failed(format!(
                "no alert {}{id} was active at that time or in the 24 hours before; ask about the expression of its rule, with a start and an end",
                self.labels.with("alertname", &self.name)
            )));
        };
        if alerts.len() > 1 {
            reader.warn(format!(
                "{name} has {} alerts, and this answer is about the newest one: {labels}",
                alerts.len()
            ));
        }
        let marked = TimeRange::between(*start, history.now().min(*start + HOUR));
        let agrees =
            |(name, value): (&str, &str)| value.contains("{{") || labels.value(name) == value;
        namesakes.sort_by_key(|rule| !rule.labels.iter().all(agrees));
        let mut found = None;
        for rule in &namesakes {
            if found.is_none() {
                found = source(&mut reader, rule, &parse(&rule.expr)?, labels, marked)?;
            }
        }
        let (expr, scope) = found.unwrap_or_else(|| {
            reader.warn(format!("the present expression of {name} does not return this alert for its time; if the rule was edited since, this answer is not about the alert"));
            (namesakes[0].expr.clone(), inherited(namesakes[0], labels))
        });
        Ok(Question {
            expr,
            scope,
            marked,
            baseline: None,
            warnings: reader.warnings,
        })
    }

    fn find(&self, reader: &mut Reader<'_>) -> Result<Vec<(Timestamp, Labels)>> {
        let active = selector(
            "ALERTS_FOR_STATE",
            matchers(&self.labels.with("alertname", &self.name)),
        );
        let alert = |series: Series| {
            let labels = series.labels.without_metric_name();
            let start = Timestamp::from_millis((series.samples.first()?.value * 1e3) as i64);
            self.id
                .is_none_or(|id| id == labels.stable_hash())
                .then_some((start, labels))
        };
        for query in [&active, &format!("last_over_time({active}[1d])")] {
            let found = Vec::from_iter(
                reader
                    .query(query, Steps::Instant(self.at))?
                    .into_iter()
                    .filter_map(alert),
            );
            if !found.is_empty() {
                return Ok(found);
            }
        }
        Ok(Vec::new())
    }
}

/// Returns the labels of `alert` that its rule has not set.
fn inherited(rule: &Rule, alert: &Labels) -> Labels {
    alert.filtered(|name| name != "alertname" && rule.labels.get(name).is_none())
}

/// Returns the side of each `or` in `expr` that has raised `alert`, and the labels of that result.
fn source(
    reader: &mut Reader<'_>,
    rule: &Rule,
    expr: &Expr,
    alert: &Labels,
    marked: TimeRange,
) -> Result<Option<(String, Labels)>> {
    if let Node::Binary(Binary {
        op: BinaryOp::Or,
        lhs,
        rhs,
        ..
    }) = &expr.unparenthesized().node
    {
        return match source(reader, rule, lhs, alert, marked)? {
            None => source(reader, rule, rhs, alert, marked),
            found => Ok(found),
        };
    }
    let known = inherited(rule, alert);
    let mut narrowed = expr.clone();
    for matcher in matchers(&known) {
        restrict(&mut narrowed, &matcher);
    }
    // The time at which the alert became active is rounded down to a second.
    let steps = every(
        MINUTE,
        marked.end().min(marked.start() + Millis::from_seconds(1)),
        marked.end(),
    );
    let results = reader
        .query(&narrowed.to_string(), steps)?
        .into_iter()
        .map(|series| series.labels.without_metric_name());
    let results = Vec::from_iter(results.filter(|result| inherited(rule, result) == known));
    // A template such as `eu-{{ $labels.zone }}` keeps the value of the result.
    let is_kept = |(name, value): (&str, &str)| {
        let template = rule.labels.value(name);
        let prefix = template.split("{{").next().unwrap_or_default();
        let suffix = template.rsplit("}}").next().unwrap_or_default();
        alert.value(name) == value || alert.value(name) == [prefix, value, suffix].concat()
    };
    let scope = match (
        &results[..],
        results.iter().find(|result| result.iter().all(is_kept)),
    ) {
        ([], _) => return Ok(None),
        (_, Some(result)) | ([result], _) => result.clone(),
        _ => {
            reader.warn(format!("the rule replaces the labels that tell its results apart, so this answer is about all results with {known}"));
            known
        }
    };
    Ok(Some((expr.to_string(), scope)))
}
