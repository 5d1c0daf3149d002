//! Finds an alert, and turns it into a question. The series `ALERTS_FOR_STATE` have the labels of alerts, and the times at which they became active.
use model::{
    Labels, Millis, Sample, Series, Steps, TimeRange, Timestamp, format_duration, quote::quote,
};
use promql::ast::{Binary, BinaryOp, Expr, Node};
use rules::replay::{History, ReplayError};

use crate::{
    Episodes, Question, Result, Rule, episodes, parse,
    reader::{DAY, HOUR, MINUTE, Reader, SECOND, every},
    restrict::{matchers, restrict, selector},
};

/// The time in which the firings of an alert are counted.
pub(crate) const WEEK: Millis = Millis::from_seconds(7 * 86_400);

/// The time in which other exporters report the trouble of an alert that fires at once.
const REPORTING: Millis = Millis::from_seconds(2 * 60);

/// A condition mostly looks back this far, and so stays true for as long after a repair.
const LOOKBACK: Millis = Millis::from_seconds(5 * 60);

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

/// One alert, from the time at which it became active until its end.
#[derive(Clone, Debug)]
pub struct Alert {
    /// All its labels.
    pub labels: Labels,
    /// When it became active, which is before its `for` has passed.
    pub start: Timestamp,
    /// Its last evaluation, unless it is still active.
    pub end: Option<Timestamp>,
    /// How often an alert with these labels has fired in the last week.
    pub n_firings: usize,
    /// The latest time of which its facts may speak: when it fired, or else its last evaluation.
    pub(crate) described_at: Timestamp,
    /// The end of the time that the search explains, unless the trouble lasts. It leaves out the recovery, whose new pods would look like a cause.
    troubled_until: Option<Timestamp>,
    pub(crate) rule: Rule,
    /// The side of each `or` in the rule that has raised the alert.
    source: String,
    /// The labels of that result, if possible at `described_at`. Those that the rule removes may change while the alert lasts.
    pub(crate) scope: Labels,
    pub(crate) warnings: Vec<String>,
}

/// What the stored states say about one alert. [`Alert`] describes the fields.
struct Course {
    end: Option<Timestamp>,
    n_firings: usize,
    /// Its first evaluation in the state `firing`, if there was one in the last week.
    fired_at: Option<Timestamp>,
}

/// How the labels of a result must compare with those of an alert.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Likeness {
    Same,
    /// The result may have further labels, which a rule removes by an empty value.
    Wider,
}

impl Alert {
    /// Returns the value that the rule's expression has for this alert `at` a time, or `None` if the condition is false then.
    pub(crate) fn value(&self, reader: &mut Reader<'_>, at: Timestamp) -> Result<Option<f64>> {
        Ok(self
            .values(reader, Steps::Instant(at))?
            .pop()
            .map(|sample| sample.value))
    }

    /// Like [`Self::value`], at several `steps`.
    fn values(&self, reader: &mut Reader<'_>, steps: Steps) -> Result<Vec<Sample>> {
        let mut expr = parse(&self.rule.expr)?;
        for matcher in matchers(&self.scope) {
            restrict(&mut expr, &matcher);
        }
        let mut results = reader.query(&expr.to_string(), steps)?.into_iter();
        let own = results.find(|series| series.labels.without_metric_name() == self.scope);
        Ok(own.map(|series| series.samples).unwrap_or_default())
    }

    /// Returns a time before the repair, if the condition has become false. With `keep_firing_for`, the alert outlasts that.
    fn before_repair(&self, reader: &mut Reader<'_>) -> Result<Option<Timestamp>> {
        let last = self.end.unwrap_or(reader.history.now());
        let until = last.min(self.start + HOUR + LOOKBACK);
        let steps = every(MINUTE, self.described_at, until.max(self.described_at));
        let values = reader.optional("the end of the condition is unknown", |reader| {
            self.values(reader, steps)
        })?;

        let last_true = values.last().map(|sample| sample.at);
        let last_true = last_true.filter(|at| self.end.is_some() || *at < steps.last());
        Ok(last_true
            .or(self.end)
            .map(|at| (at - LOOKBACK).max(self.described_at)))
    }

    /// Returns the question about the `marked` time, or else about the first hour of the alert.
    pub fn question(&self, now: Timestamp, marked: Option<TimeRange>) -> Question {
        let last = self.end.unwrap_or(now);
        let until = self.troubled_until.unwrap_or(now);
        let mut warnings = self.warnings.clone();
        if marked.is_none() && last > self.start + HOUR + HOUR {
            let hours = Millis::from_seconds((last - self.start).as_seconds() as i64 / 3600 * 3600);
            warnings.push(format!(
                "the search is about the first hour of an alert that has lasted for {}; to explain a later change, mark its time",
                format_duration(hours)
            ));
        }
        Question {
            expr: self.source.clone(),
            scope: self.scope.clone(),
            marked: marked.unwrap_or(TimeRange::between(self.start, until.min(self.start + HOUR))),
            baseline: None,
            warnings,
        }
    }
}

impl AlertChoice {
    /// Finds the alert. Of several alerts, it takes the newest.
    ///
    /// # Errors
    /// If there is no such rule or alert.
    pub fn find(&self, history: &dyn History, rules: &[Rule]) -> Result<Alert> {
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
        let alerts = self.candidates(&mut reader)?;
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
        let Course {
            end,
            n_firings,
            fired_at,
        } = self.course(&mut reader, labels, *start)?;

        let last = end.unwrap_or(history.now());
        let described_at = fired_at.map_or(last, |at| at.max(*start + REPORTING).min(last));
        let first_hour = TimeRange::between(*start, last.min(*start + HOUR));
        let agrees =
            |(name, value): (&str, &str)| value.contains("{{") || labels.value(name) == value;
        namesakes.sort_by_key(|rule| !rule.labels.iter().all(agrees));
        let mut found = None;
        // A single evaluation mostly has the result, and costs much less than an hour.
        let first = TimeRange::at(first_hour.end().min(*start + SECOND));
        let likenesses = [Likeness::Same, Likeness::Wider];
        let times = [TimeRange::at(described_at), first, first_hour];
        let attempts = times.map(|time| likenesses.map(|likeness| (time, likeness)));
        for (time, likeness) in attempts.into_iter().flatten() {
            for rule in &namesakes {
                if found.is_none() {
                    let expr = parse(&rule.expr)?;
                    let result = source(&mut reader, rule, &expr, labels, time, likeness)?;
                    found = result.map(|result| (*rule, result));
                }
            }
        }
        let (rule, (source, scope)) = found.unwrap_or_else(|| {
            reader.warn(format!("the present expression of {name} does not return this alert for its time; if the rule was edited since, this answer is not about the alert"));
            (namesakes[0], (namesakes[0].expr.clone(), inherited(namesakes[0], labels)))
        });
        let mut alert = Alert {
            labels: labels.clone(),
            start: *start,
            end,
            n_firings,
            described_at,
            troubled_until: None,
            rule: rule.clone(),
            source,
            scope,
            warnings: Vec::new(),
        };
        alert.troubled_until = alert.before_repair(&mut reader)?;
        alert.warnings = reader.warnings;
        Ok(alert)
    }

    /// Returns the course of the alert with `labels` that became active at `start`.
    fn course(&self, reader: &mut Reader<'_>, labels: &Labels, start: Timestamp) -> Result<Course> {
        let now = reader.history.now();
        let mut samples = |metric: &str, labels: &Labels, range: &str| -> Result<Vec<Sample>> {
            let query = format!("{}{range}", selector(metric, matchers(labels)));
            let mut all = reader.query(&query, Steps::Instant(now))?.into_iter();
            let own = all.find(|series| series.labels.without_metric_name() == *labels);
            Ok(own.map(|series| series.samples).unwrap_or_default())
        };
        let range = format!("[{}]", format_duration(WEEK.max(now - self.at + DAY)));
        let states = samples("ALERTS_FOR_STATE", labels, &range)?;
        let is_own = |state: &Sample| active_since(state) == start;
        let is_active = samples("ALERTS_FOR_STATE", labels, "")?.iter().any(is_own);
        let last = states.iter().rfind(|state| is_own(state));

        let range = format!("[{}]", format_duration(WEEK));
        let firing = samples("ALERTS", &labels.with("alertstate", "firing"), &range)?;
        let mut firings = Episodes::new();
        episodes::add(&mut firings, &states, &firing);
        Ok(Course {
            end: last.filter(|_| !is_active).map(|state| state.at),
            n_firings: firings.len(),
            fired_at: firings.get(&start).map(|episode| episode.start()),
        })
    }

    fn candidates(&self, reader: &mut Reader<'_>) -> Result<Vec<(Timestamp, Labels)>> {
        let active = selector(
            "ALERTS_FOR_STATE",
            matchers(&self.labels.with("alertname", &self.name)),
        );
        let alert = |series: Series| {
            let labels = series.labels.without_metric_name();
            let start = active_since(series.samples.first()?);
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

/// Returns the time in a sample of `ALERTS_FOR_STATE`.
pub(crate) fn active_since(state: &Sample) -> Timestamp {
    Timestamp::from_millis((state.value * 1e3) as i64)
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
    likeness: Likeness,
) -> Result<Option<(String, Labels)>> {
    if let Node::Binary(Binary {
        op: BinaryOp::Or,
        lhs,
        rhs,
        ..
    }) = &expr.unparenthesized().node
    {
        return match source(reader, rule, lhs, alert, marked, likeness)? {
            None => source(reader, rule, rhs, alert, marked, likeness),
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
        marked.end().min(marked.start() + SECOND),
        marked.end(),
    );
    let results = reader
        .query(&narrowed.to_string(), steps)?
        .into_iter()
        .map(|series| series.labels.without_metric_name());
    let is_compared = |name: &str| likeness == Likeness::Same || known.get(name).is_some();
    let is_like = |result: &Labels| inherited(rule, result).filtered(is_compared) == known;
    let results = Vec::from_iter(results.filter(is_like));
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
