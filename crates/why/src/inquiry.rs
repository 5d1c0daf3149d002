//! The way from a question to its answer.
use model::{Labels, TimeRange};
use rules::replay::{History, ReplayError};

use crate::{
    Answer, Question, Result, Rule, Verdict,
    attribution::attribute,
    decompose::Decomposer,
    observation::Observation,
    parse,
    reader::{HOUR, Reader},
    restrict::{matchers, restrict},
};

/// Answers `question`. Where the expression reads what one of `rules` records, it looks at the inputs of that rule.
///
/// # Errors
/// If the expression does not parse, a selector matches more than [`crate::MAX_SERIES`] series, or a query fails.
pub fn explain(history: &dyn History, rules: &[Rule], question: &Question) -> Result<Answer> {
    let (answer, lead) = attempt(history, rules, question)?;
    let with = |scope: Labels, warning: String| Question {
        scope,
        warnings: [&question.warnings[..], &[warning]].concat(),
        ..question.clone()
    };
    match lead {
        None => Ok(answer),
        Some(Lead::Recorded(names)) => {
            let warning = format!(
                "the inputs of {} have too few values, so only the recorded labels were searched",
                names.join(" and ")
            );
            explain(history, &[], &with(question.scope.clone(), warning))
        }
        Some(Lead::OneResult(labels)) => {
            let warning = format!(
                "all results together have not changed, so this answer is about the one that has changed most: {labels}"
            );
            Ok(attempt(
                history,
                rules,
                &with(question.scope.with_defaults(&labels), warning),
            )?
            .0)
        }
        Some(Lead::Workload(scope)) => {
            let own = &answer.common;
            let warning = format!(
                "{own} is a single series, so it was compared with the other results of the expression"
            );
            let includes_own = |wider: &Answer| {
                wider
                    .causes
                    .first()
                    .is_some_and(|cause| cause.common.with_defaults(own) == *own)
            };
            // The first answer stands if the workload is too large, or has changed for another reason.
            let wider = attempt(history, rules, &with(scope, warning))
                .ok()
                .map(|(wider, _)| wider);
            Ok(wider.filter(includes_own).unwrap_or(answer))
        }
    }
}

/// Another question that may have a better answer.
enum Lead {
    /// The inputs of these recorded metrics lack values, but the recorded series may have them.
    Recorded(Vec<String>),
    /// The total is unchanged, but the result with these labels is not.
    OneResult(Labels),
    /// The scope has a single leaf, which may stand out in this wider scope.
    Workload(Labels),
}

fn attempt(
    history: &dyn History,
    rules: &[Rule],
    question: &Question,
) -> Result<(Answer, Option<Lead>)> {
    let mut reader = Reader {
        history,
        warnings: question.warnings.clone(),
    };
    let mut decomposer = Decomposer::new(rules);
    let mut expr = decomposer.subject(&parse(&question.expr)?).clone();
    for matcher in matchers(&question.scope) {
        if !restrict(&mut expr, &matcher) {
            return Err(ReplayError::Failed(format!(
                "the results of {expr} have no label to match {matcher}; write the matcher into the selectors"
            )));
        }
    }
    let marked = question.marked;
    let baseline = question
        .baseline
        .unwrap_or((marked.end() - marked.start()).max(HOUR));
    let mut answer = Answer {
        verdict: Verdict::Unchanged,
        query: expr.to_string(),
        scope: question.scope.clone(),
        common: Labels::empty(),
        threshold: decomposer.threshold,
        baseline: TimeRange::between(marked.start() - baseline, marked.start()),
        before: None,
        after: None,
        causes: Vec::new(),
        labels: Vec::new(),
        related: Vec::new(),
        warnings: Vec::new(),
    };
    let measure = decomposer.measure(&expr);
    for part in &decomposer.ignored {
        reader.warn(format!("this part of the expression was ignored: {part}"));
    }
    let mut lead = None;
    match measure
        .map(|measure| Observation::read(&mut reader, measure, marked, baseline))
        .transpose()?
    {
        None => {
            let obstacle = decomposer.obstacle.unwrap_or_default();
            answer.verdict = Verdict::Unsupported(format!(
                "{obstacle} is no sum, count or average of series, no ratio of sums, and no quantile of histograms"
            ));
        }
        Some(Err((reason, common))) => {
            answer.verdict = Verdict::NoData(reason);
            answer.common = common;
            lead = Some(decomposer.expanded)
                .filter(|names| !names.is_empty())
                .map(Lead::Recorded);
        }
        Some(Ok(observation)) => {
            answer.query = observation.measure.query();
            answer.common = observation.table.common(0..observation.table.labels.len());
            answer.baseline = TimeRange::between(observation.grid.baseline.start(), marked.start());
            [answer.before, answer.after] = observation.change.levels(&observation.curve);
            if observation.has_changed() {
                attribute(&mut reader, &observation, &mut answer)?;
                let workload = question
                    .scope
                    .filtered(|name| ["job", "namespace"].contains(&name));
                lead = (observation.table.labels.len() == 1 && workload != question.scope)
                    .then_some(Lead::Workload(workload));
            } else {
                lead = observation
                    .changed_result(&mut reader)?
                    .map(Lead::OneResult);
            }
        }
    }
    answer.warnings = reader.warnings;
    Ok((answer, lead))
}
