//! The facts about an alert. Unlike the search, they need a few small queries, and exist for any expression.
mod companions;
mod condition;
mod findings;
mod headline;
mod known;
mod moment;
mod sentences;
mod site;
mod surroundings;
mod table;

use model::{Labels, Millis, TimeRange, Timestamp};
use rules::replay::History;

pub use self::headline::Headline;
use self::{known::Known, site::Site, surroundings::Surroundings};
use crate::{
    Alert, Result, Rule, Subject, SubjectKind, parse,
    reader::{HOUR, MINUTE, Reader, SECOND},
    subject::Origin,
};

/// Facts reach back this far at most.
const MAX_WINDOW: Millis = Millis::from_seconds(7 * 86_400);
/// The shipped rules link to runbooks below this path of `$externalURL`, which only rulers know.
const OWN_RUNBOOKS: &str = "/runbooks/";

/// Returns the labels and the error of each target whose last scrape has failed.
pub type ScrapeErrors<'a> = dyn Fn() -> Result<Vec<(Labels, String)>> + 'a;

/// The server that has an alert.
#[derive(Clone, Copy)]
pub struct Server<'a> {
    /// Its series.
    pub history: &'a dyn History,
    /// Its rules.
    pub rules: &'a [Rule],
    /// Annotations may use these labels.
    pub external_labels: &'a Labels,
    /// Is called only if a target of an active alert is down.
    pub scrape_errors: &'a ScrapeErrors<'a>,
}

/// What is known about an alert.
#[derive(Clone, Debug)]
pub struct Facts {
    /// The most important facts.
    pub headline: Headline,
    /// `None` if the labels name nothing.
    pub subject: Option<Subject>,
    /// The annotations of the rule, expanded for the end of [`Self::compared`].
    pub annotations: Labels,
    /// The annotation `runbook_url` or `runbook`, if that is an address with `http` or `https`, or the path of a runbook on this server.
    pub runbook: Option<String>,
    /// From a time before the alert to the time of which the facts speak.
    pub compared: TimeRange,
    /// The parts of the expression. Each is followed by its own parts.
    pub condition: Vec<ConditionPart>,
    /// The most important fact comes first.
    pub known: Vec<Fact>,
    /// The alerts of the same node or workload that began within an hour of this one.
    pub companions: Vec<Companion>,
    /// Missing data, and what was left out.
    pub warnings: Vec<String>,
}

/// A statement about the subject of an alert, or about its surroundings.
#[derive(Clone, Debug)]
pub struct Fact {
    /// Its times have the form of RFC 3339, in UTC.
    pub text: String,
    /// The query whose result the text describes.
    pub query: String,
}

/// A part of an alert's expression, narrowed to the labels of the alert.
#[derive(Clone, Debug)]
pub struct ConditionPart {
    /// The number of parts that it belongs to.
    pub depth: usize,
    /// What joins it to the part before, such as `>` or `unless`; or else `absent`, `recorded as` or nothing.
    pub operator: &'static str,
    /// Its PromQL.
    pub query: String,
    /// Whether it reads no series.
    pub is_constant: bool,
    /// Its results at the start and at the end of [`Facts::compared`], unless it is constant or would take too long.
    pub readings: Option<[Reading; 2]>,
    /// Whether it is among the innermost parts that have changed most.
    pub has_changed: bool,
}

/// The results of a query at one time.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Reading {
    /// Their number, up to 100.
    pub n_series: usize,
    /// The largest value.
    pub value: Option<f64>,
}

/// The alerts of one rule that began together with another alert.
#[derive(Clone, Debug)]
pub struct Companion {
    /// The labels of the earliest one.
    pub labels: Labels,
    /// What that one is about.
    pub subject: Option<Subject>,
    /// When that one became active.
    pub start: Timestamp,
    /// The number of these alerts.
    pub count: usize,
}

/// Collects the facts about `alert`. A query that fails leaves a warning.
///
/// # Errors
/// If the server is unavailable, or the caller is gone.
pub fn describe(server: Server<'_>, alert: &Alert) -> Result<Facts> {
    let mut reader = Reader {
        history: server.history,
        warnings: alert.warnings.clone(),
    };
    let expr = parse(&alert.rule.expr)?;
    let compared = moment::choose(&mut reader, alert)?;
    let (at, now) = (compared.end(), server.history.now());
    let window = TimeRange::between((alert.start - HOUR).max(at - MAX_WINDOW), at);

    let condition = condition::parts(&mut reader, server.rules, &expr, &alert.scope, compared)?;
    let annotations = sentences::annotations(&mut reader, server.external_labels, alert, at)?;
    let runbook = ["runbook_url", "runbook"]
        .iter()
        .find_map(|name| annotations.get(name))
        .map(str::trim)
        .filter(|url| {
            ["http://", "https://", OWN_RUNBOOKS]
                .iter()
                .any(|start| url.starts_with(start))
        });

    let origin = Origin::new(&alert.scope.with_defaults(&alert.labels), Some(&expr));
    let site = Site::find(&mut reader, &origin.labels, at)?;
    let mut reader = Reader {
        history: &site,
        warnings: reader.warnings,
    };
    if origin.is_exported {
        reader.warn(
            "kube-state-metrics is scraped without honor_labels, so its facts are missing"
                .to_owned(),
        );
    }
    let around = reader.optional("the pods and nodes of the alert are unknown", |reader| {
        Surroundings::find(reader, &origin, window)
    })?;
    let subject = origin.subject().map(|subject| Subject {
        workload: (around.workload.clone())
            .filter(|_| subject.kind == SubjectKind::Pod)
            .map(|workload| workload.name),
        ..subject
    });

    let scrape_errors = alert.end.is_none().then_some(server.scrape_errors);
    let known = known::collect(&mut reader, &origin, &expr, &around, window, scrape_errors)?;
    let companions = reader.optional("other alerts were not read", |reader| {
        companions::find(
            reader,
            server.rules,
            alert,
            &around,
            alert.end.unwrap_or(now),
        )
    })?;

    let as_of = (now - at > SECOND).then(|| at.floor(MINUTE));
    let headline = Headline::new(&known, &condition, subject.as_ref(), alert, as_of);
    let narrowed = |Known { fact, .. }| {
        Ok(Fact {
            query: site.narrowed(&fact.query)?,
            ..fact
        })
    };
    Ok(Facts {
        headline,
        subject,
        runbook: runbook.map(str::to_owned),
        annotations,
        compared,
        condition,
        known: known.into_iter().map(narrowed).collect::<Result<_>>()?,
        companions,
        warnings: reader.warnings,
    })
}

/// Returns the subject of each of `alerts`, given the expression of its rule and its labels, and warnings.
///
/// # Errors
/// If the server is unavailable, or the caller is gone.
pub fn subjects(
    history: &dyn History,
    alerts: &[(&str, Labels)],
) -> Result<(Vec<Option<Subject>>, Vec<String>)> {
    let mut all = Vec::new();
    for of_rule in alerts.chunk_by(|a, b| a.0 == b.0) {
        let expr = parse(of_rule[0].0).ok();
        let subject = |(_, labels): &(_, Labels)| Origin::new(labels, expr.as_ref()).subject();
        all.extend(of_rule.iter().map(subject));
    }

    let pod_of = |subject: &Subject| {
        let namespace = subject.namespace.clone().unwrap_or_default();
        (subject.kind == SubjectKind::Pod).then(|| (namespace, subject.name.clone()))
    };
    let pods = all.iter().flatten().filter_map(pod_of).collect();
    let mut reader = Reader {
        history,
        warnings: Vec::new(),
    };
    let owners = reader.optional("the workloads of pods are unknown", |reader| {
        surroundings::owners(reader, &pods, history.now())
    })?;
    for subject in all.iter_mut().flatten() {
        let owner = pod_of(subject).and_then(|pod| owners.get(&pod));
        subject.workload = owner.map(|workload| workload.name.clone());
    }
    Ok((all, reader.warnings))
}
