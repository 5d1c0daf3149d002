//! The way from a question to its answer.
use model::{Labels, TimeRange};
use promql::ast::Expr;
use rules::replay::{History, ReplayError};

use crate::{
    Answer, Question, Result, Rule, Verdict,
    attribution::attribute,
    decompose::Decomposer,
    measure::Measure,
    observation::Observation,
    parse,
    reader::Reader,
    recorded,
    restrict::{matchers, restrict, selector},
    yesterday,
};

/// The most rules of one recorded metric that are searched one by one.
const MAX_INPUTS: usize = 4;

/// Answers `question`. Where the expression reads what one of `rules` records, it looks at the inputs of that rule.
///
/// # Errors
/// If the expression does not parse, a selector matches more than [`crate::MAX_SERIES`] series, or a query fails.
pub fn explain(history: &dyn History, rules: &[Rule], question: &Question) -> Result<Answer> {
    let (mut answer, lead) = attempt(history, rules, question)?;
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
        Some(Lead::OtherSide(expr)) => {
            let warning = format!(
                "{} has not changed, so this answer is about the other side of the comparison",
                answer.query
            );
            let mut other = with(question.scope.clone(), warning);
            other.expr = expr;
            Ok(explain(history, rules, &other)
                .ok()
                .filter(has_changed)
                .unwrap_or(answer))
        }
        Some(Lead::Inputs(inputs)) => {
            let unopened = format!("the inputs of {} gave no further label", inputs[0].0.name);
            for (rule, expr) in inputs {
                let name = selector(&rule.name, matchers(&rule.labels));
                let warning = format!("this answer is about the inputs of the recorded {name}");
                let mut below = with(Labels::empty(), warning);
                below.expr = expr.to_string();
                if let Ok((deeper, _)) = attempt(history, rules, &below)
                    && deeper.verdict == Verdict::Explained
                {
                    return Ok(deeper);
                }
            }
            answer.warnings.push(unopened);
            Ok(answer)
        }
        Some(Lead::Workload(scope)) => {
            let own = &answer.common;
            let warning = format!(
                "{own} is a single series, so it was compared with the other results of the expression"
            );
            // The first answer stands if the workload is too large, or has changed for another reason.
            let wider = attempt(history, rules, &with(scope, warning)).ok();
            let Some((wider, _)) = wider else {
                return Ok(answer);
            };
            Ok(match wider.causes.first().map(|cause| &cause.common) {
                // A label that singles out the series of the question says nothing new.
                Some(common) if common == own => Answer {
                    related: wider.related,
                    clues: wider.clues,
                    ..answer
                },
                Some(common) if common.with_defaults(own) == *own => wider,
                _ => answer,
            })
        }
    }
}

fn has_changed(answer: &Answer) -> bool {
    matches!(answer.verdict, Verdict::Explained | Verdict::Unexplained)
}

/// Returns the rules behind a recorded metric that was searched as it is, unless the `answer` already names more than a rule.
fn unopened(rules: &[Rule], measure: &Measure, answer: &Answer) -> Option<Lead> {
    let selectors = measure.numerator.first()?.leaves.vector_selectors();
    let mut inputs = recorded::inputs(rules, selectors.first()?);
    if let Some(cause) = answer.causes.first() {
        inputs.retain(|(rule, _)| {
            cause
                .labels
                .iter()
                .all(|(name, value)| rule.labels.get(name) == Some(value))
        });
    }
    let inputs = inputs.into_iter().take(MAX_INPUTS);
    let inputs = Vec::from_iter(inputs.map(|(rule, expr)| (rule.clone(), expr)));
    (!inputs.is_empty()).then_some(Lead::Inputs(inputs))
}

/// Another question that may have a better answer.
enum Lead {
    /// The inputs of these recorded metrics lack values, but the recorded series may have them.
    Recorded(Vec<String>),
    /// The total is unchanged, but the result with these labels is not.
    OneResult(Labels),
    /// The value is unchanged, but this expression, with which it is compared, may not be.
    OtherSide(String),
    /// The series of these rules have changed, and their inputs have more labels.
    Inputs(Vec<(Rule, Expr)>),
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
    let (marked, baseline) = (question.marked, question.baseline_length());
    let mut answer = Answer {
        query: expr.to_string(),
        ..Answer::empty(question, Verdict::Unchanged)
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
            let is_single = observation.table.labels.len() == 1;
            if let Some(name) = decomposer.averaged.filter(|_| !is_single) {
                reader.warn(format!(
                    "{name} does not add up from its series, so their average was searched"
                ));
            }
            if observation.has_changed() {
                attribute(&mut reader, &observation, baseline, &mut answer)?;
                reader.optional("yesterday was not compared", |reader| {
                    yesterday::compare(reader, &observation)
                })?;
                let workload = question
                    .scope
                    .filtered(|name| ["job", "namespace"].contains(&name));
                let wider =
                    (is_single && workload != question.scope).then_some(Lead::Workload(workload));
                lead = unopened(rules, &observation.measure, &answer).or(wider);
            } else {
                lead = observation
                    .changed_result(&mut reader)?
                    .map(Lead::OneResult)
                    .or(decomposer
                        .other_side
                        .map(|other| Lead::OtherSide(other.to_string())));
            }
        }
    }
    answer.threshold = decomposer.threshold;
    answer.warnings = reader.warnings;
    Ok((answer, lead))
}
