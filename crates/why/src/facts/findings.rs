//! Puts what the search has found into the sentences of a headline.
use model::{Labels, quote::quote};

use super::{Server, sentences};
use crate::{
    Answer, Cause, CauseKind, Question, Result, explain,
    reader::Reader,
    related::{Clue, Clues},
};

/// The number of clues in which labels are searched, and of those that are named if none has any.
const MAX_SEARCHES: usize = 5;
const MAX_NAMED: usize = 2;

/// Returns a sentence about the labels that explain the change by `search`, and one about other metrics of the same targets, if there are such.
pub(super) fn sentences(
    server: Server<'_>,
    question: &Question,
    search: &Answer,
) -> Result<Vec<String>> {
    let is_news = |clue: &&Clue| !question.expr.contains(&clue.metric);
    let clues = Vec::from_iter(search.clues.all.iter().filter(is_news));
    let cause = search.causes.first();

    let place = place(&search.clues, cause);
    let mut related = labeled_move(server, question, &clues, cause)?
        .map(|sum| format!("On {place} together, {sum}."));
    if cause.is_none() && related.is_none() && !clues.is_empty() {
        let texts = Vec::from_iter(clues.iter().take(MAX_NAMED).map(|clue| mean_move(clue)));
        related = Some(format!(
            "On average over {place}, {}.",
            texts.join(", and ")
        ));
    }
    Ok(Vec::from_iter(
        cause.map(explanation).into_iter().chain(related),
    ))
}

/// Describes the first of `clues` in which some series stand out, by other labels than those of the `known` cause.
fn labeled_move(
    server: Server<'_>,
    question: &Question,
    clues: &[&Clue],
    known: Option<&Cause>,
) -> Result<Option<String>> {
    let mut reader = Reader {
        history: server.history,
        warnings: Vec::new(),
    };
    for clue in clues.iter().take(MAX_SEARCHES) {
        let question = Question {
            expr: clue.query.clone(),
            scope: Labels::empty(),
            ..question.clone()
        };
        // The headline claims nothing about the other clues, so a failure needs no warning.
        let search =
            |_: &mut Reader<'_>| Ok(explain(server.history, server.rules, &question)?.causes);
        if let Some(cause) = reader.optional("", search)?.first()
            && let (CauseKind::Changed, Some(before), Some(after)) =
                (cause.kind, cause.before, cause.after)
            && known.is_none_or(|known| known.labels != cause.labels)
        {
            let (change, labels) = (change(before, after), labels_of(cause));
            return Ok(Some(format!("{} {change} for {labels}", clue.quantity)));
        }
    }
    Ok(None)
}

fn mean_move(clue: &Clue) -> String {
    format!("{} {}", clue.quantity, change(clue.before, clue.during))
}

/// `after` is a mean over the marked time, which may be longer than the change, or have several.
fn change(before: f64, after: f64) -> String {
    let [from, to] = [before, after].map(sentences::number);
    match after {
        _ if after > before => format!("rose from {from} to a mean of about {to}"),
        0.0 => format!("fell from {from} to 0"),
        _ => format!("fell from {from} to a mean of about {to}"),
    }
}

/// Names the targets of the `clues`, which are those of the `cause` if there is one.
fn place(clues: &Clues, cause: Option<&Cause>) -> String {
    let whose = cause.map_or("the targets of the alert", |_| "the same targets");
    match clues.n_targets {
        None => whose.to_owned(),
        Some(n) => format!("{n} of {whose}"),
    }
}

fn explanation(cause: &Cause) -> String {
    let labels = labels_of(cause);
    match (cause.share * 100.0).round() {
        100.0.. => format!("The series with {labels} explain the change."),
        percent => format!("The series with {labels} explain {percent}% of the change."),
    }
}

fn labels_of(cause: &Cause) -> String {
    let label = |(name, value): (&String, &String)| match value.as_str() {
        "" => format!("no {name}"),
        _ => format!("{name}={}", quote(value)),
    };
    Vec::from_iter(cause.labels.iter().map(label)).join(" and ")
}
