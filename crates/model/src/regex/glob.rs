//! Matches short patterns of literals, `.`, `.*` and `.+`. Building an automaton for them would take longer than most queries.
use regex_syntax::hir::{Hir, HirKind};

use super::shape::{at_least_any, is_any};

/// The maximum number of characters of a pattern. Each character of a text may be compared with all of them.
const MAX_CHARS: usize = 64;

/// Characters that follow each other. `None` stands for any character.
type Run = Vec<Option<char>>;

/// Runs of characters that are separated by `.*`. There is at least one run.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Glob(Vec<Run>);

impl Glob {
    /// Returns the concatenation of `parts`, if it has this form.
    pub(super) fn of(parts: &[Hir]) -> Option<Self> {
        if parts.len() > MAX_CHARS {
            return None;
        }
        let (mut runs, mut run) = (Vec::new(), Run::new());
        for part in parts {
            match (part.kind(), at_least_any(part)) {
                (HirKind::Literal(literal), _) => {
                    let text = std::str::from_utf8(&literal.0).ok()?;
                    run.extend(text.chars().take(MAX_CHARS + 1).map(Some));
                }
                (_, Some(n @ (0 | 1))) => {
                    run.extend((n == 1).then_some(None));
                    runs.push(std::mem::take(&mut run));
                }
                _ if is_any(part) => run.push(None),
                _ => return None,
            }
        }
        runs.push(run);
        (runs.iter().map(Vec::len).sum::<usize>() <= MAX_CHARS).then_some(Self(runs))
    }

    /// Returns the size in bytes.
    pub(super) fn n_bytes(&self) -> usize {
        let runs = self.0.iter();
        runs.map(|run| size_of::<Run>() + size_of_val(&run[..]))
            .sum()
    }

    /// Matches the first run at the start and the last at the end, then searches for the others from left to right.
    pub(super) fn is_match(&self, text: &str) -> bool {
        match &self.0[..] {
            [first, middle @ .., last] => strip_prefix(text, first)
                .and_then(|rest| strip_suffix(rest, last))
                .and_then(|rest| middle.iter().try_fold(rest, skip_past))
                .is_some(),
            only => strip_prefix(text, &only[0]) == Some(""),
        }
    }
}

fn accepts(expected: Option<char>, found: Option<char>) -> bool {
    found.is_some() && (expected.is_none() || expected == found)
}

fn strip_prefix<'t>(text: &'t str, run: &Run) -> Option<&'t str> {
    let mut chars = text.chars();
    let is_match = run.iter().all(|c| accepts(*c, chars.next()));
    is_match.then_some(chars.as_str())
}

fn strip_suffix<'t>(text: &'t str, run: &Run) -> Option<&'t str> {
    let mut chars = text.chars();
    let is_match = run.iter().rev().all(|c| accepts(*c, chars.next_back()));
    is_match.then_some(chars.as_str())
}

/// Returns the rest of `text` after the first match of `run`.
fn skip_past<'t>(text: &'t str, run: &Run) -> Option<&'t str> {
    let mut chars = text.chars();
    loop {
        if let Some(rest) = strip_prefix(chars.as_str(), run) {
            return Some(rest);
        }
        chars.next()?;
    }
}
