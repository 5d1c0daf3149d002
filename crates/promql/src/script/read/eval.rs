//! Parses `eval` commands with their expectations.
use model::{Millis, Steps, regex::Regex};

use super::{Lines, ParseResult, after, instant, range, word};
use crate::{
    quote::unquote,
    script::{Command, Eval, Expectation, ExpectedAnnotations, Pattern, SeriesValue, series},
};

/// Parses an `eval` command, whose first line is `line`.
pub(super) fn eval(line: &str, lines: &mut Lines<'_>) -> ParseResult<Command> {
    let number = lines.n_read;
    let (command, rest) = word(line);
    let (form, rest) = word(rest);
    let (steps, query) = match form {
        "instant" => {
            let (at, query) = word(after(rest, "at")?);
            (Steps::Instant(instant(at)?), query)
        }
        "range" => range(rest)?,
        _ => return Err(format!("invalid evaluation command {line:?}")),
    };
    let mut eval = EvalParser::new(steps);
    match command {
        "eval" => {}
        "eval_fail" => eval.failure = Some(Pattern::Any),
        "eval_warn" => eval.warnings = ExpectedAnnotations::Matching(vec![Pattern::Any]),
        "eval_info" => eval.infos = ExpectedAnnotations::Matching(vec![Pattern::Any]),
        "eval_ordered" => eval.ordered = true,
        _ => return Err(format!("invalid evaluation command {command:?}")),
    }
    while let Some(line) = lines.body_line() {
        if !eval.read(line)? {
            break;
        }
    }
    Ok(Command::Eval(eval.finish(number, query.trim())))
}

/// The state of parsing an `eval` command.
struct EvalParser {
    steps: Steps,
    failure: Option<Pattern>,
    ordered: bool,
    scalar: Option<f64>,
    text: Option<String>,
    /// The timestamps of a range vector that an instant query returns.
    window: Option<Steps>,
    series: Vec<(model::Labels, Vec<SeriesValue>)>,
    warnings: ExpectedAnnotations,
    infos: ExpectedAnnotations,
}

impl EvalParser {
    const fn new(steps: Steps) -> Self {
        Self {
            steps,
            failure: None,
            ordered: false,
            scalar: None,
            text: None,
            window: None,
            series: Vec::new(),
            warnings: ExpectedAnnotations::Any,
            infos: ExpectedAnnotations::Any,
        }
    }

    /// Parses a line of the body. Returns false if it is the last one.
    fn read(&mut self, line: &str) -> ParseResult<bool> {
        if self.failure.is_some() {
            if let Some(message) = line.strip_prefix("expected_fail_message") {
                self.failure = Some(Pattern::Text(message.trim().to_owned()));
                return Ok(false);
            }
            if let Some(pattern) = line.strip_prefix("expected_fail_regexp") {
                self.failure = Some(regex(pattern)?);
                return Ok(false);
            }
        }
        if let Some(rest) = line.strip_prefix("expect range vector") {
            self.window = Some(range(rest)?.0);
        } else if let Some(rest) = line.strip_prefix("expect string") {
            let text = unquote(rest.trim_start());
            self.text = Some(text.ok_or("expected string literal not valid")?);
        } else if line == "expect" || line.starts_with("expect ") {
            self.expectation(word(line).1)?;
        } else if let Some(value) = crate::script::histogram::number(line) {
            self.scalar = Some(value);
            return Ok(false);
        } else {
            let (labels, values) = series::read(line)?;
            if matches!(self.steps, Steps::Instant(_)) && values.len() > 1 && self.window.is_none()
            {
                return Err(
                    "expecting multiple values in instant evaluation not allowed".to_owned(),
                );
            }
            self.series.push((labels, values));
        }
        Ok(true)
    }

    /// Parses the rest of a line after `expect`.
    fn expectation(&mut self, text: &str) -> ParseResult<()> {
        let (kind, rest) = word(text);
        let rest = rest.trim_start();
        let pattern = if let Some(message) = rest.strip_prefix("msg:") {
            Pattern::Text(message.trim().to_owned())
        } else if let Some(pattern) = rest.strip_prefix("regex:") {
            regex(pattern)?
        } else if rest.is_empty() {
            Pattern::Any
        } else {
            return Err(format!("invalid token {rest:?} after {kind:?}"));
        };
        match kind {
            "ordered" => self.ordered = true,
            "fail" if self.failure.is_some() => {
                return Err("multiple expect fail lines are not allowed".to_owned());
            }
            "fail" => self.failure = Some(pattern),
            "warn" => self.warnings.add(pattern)?,
            "info" => self.infos.add(pattern)?,
            "no_warn" => self.warnings.forbid()?,
            "no_info" => self.infos.forbid()?,
            _ => return Err(format!("invalid expectation {kind:?}")),
        }
        Ok(())
    }

    fn finish(self, line: usize, query: &str) -> Eval {
        let values_at = self.window.unwrap_or(self.steps);
        let (start, end, step) = match values_at {
            Steps::Instant(at) => (at, at, Millis::ZERO),
            Steps::Range { range, step } => {
                (range.start(), range.end(), Millis::new(step.get() as i64))
            }
        };
        let expected = match (self.failure, self.scalar, self.text) {
            (Some(pattern), ..) => Expectation::Failure(pattern),
            (None, Some(value), _) => Expectation::Scalar(value),
            (None, None, Some(text)) => Expectation::String(text),
            (None, None, None) => Expectation::Series {
                ordered: self.ordered,
                window: self.window.is_some(),
                start,
                step,
                end,
                series: self.series,
            },
        };
        Eval {
            line,
            query: query.to_owned(),
            // A range vector is the result of an instant query at its end.
            steps: if self.window.is_some() {
                Steps::Instant(end)
            } else {
                self.steps
            },
            expected,
            warnings: self.warnings,
            infos: self.infos,
        }
    }
}

impl ExpectedAnnotations {
    fn add(&mut self, pattern: Pattern) -> ParseResult<()> {
        match self {
            Self::Any => *self = Self::Matching(vec![pattern]),
            Self::Matching(patterns) => patterns.push(pattern),
            Self::None => return Err("annotations are both expected and forbidden".to_owned()),
        }
        Ok(())
    }

    fn forbid(&mut self) -> ParseResult<()> {
        if matches!(self, Self::Matching(_)) {
            return Err("annotations are both expected and forbidden".to_owned());
        }
        *self = Self::None;
        Ok(())
    }
}

/// Returns a pattern that may match anywhere in a text.
fn regex(pattern: &str) -> ParseResult<Pattern> {
    let pattern = pattern.trim();
    Regex::new(&format!(".*(?:{pattern}).*"))
        .map(Pattern::Regex)
        .map_err(|e| format!("invalid regex {pattern}: {e}"))
}
