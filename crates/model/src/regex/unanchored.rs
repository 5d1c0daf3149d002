//! Patterns that may match anywhere in a text, as those of templates do.
use regex_automata::meta;

use super::{Captures, RegexError, compile_unanchored, parse};

/// A pattern as Go's `regexp.Compile` reads it: without anchors, and `.` matches no line feed.
#[derive(Clone, Debug)]
pub struct Unanchored {
    groups: Vec<Option<Box<str>>>,
    automaton: meta::Regex,
    class_cost: usize,
}

impl Unanchored {
    /// Compiles `pattern`.
    ///
    /// # Errors
    /// [`RegexError`] if Go rejects the pattern, or if its automaton is too large.
    pub fn new(pattern: &str) -> Result<Self, RegexError> {
        let parse::Parsed {
            hir,
            groups,
            class_cost,
        } = parse::parse_with(pattern, false)?;
        Ok(Self {
            automaton: compile_unanchored(pattern, &hir, groups.len())?,
            groups,
            class_cost,
        })
    }

    /// Returns the approximate memory of the compiled pattern and of a search, in bytes.
    pub fn n_bytes(&self) -> usize {
        self.class_cost + self.automaton.memory_usage() * (1 + self.groups.len())
    }

    /// Returns the matches in `text` from left to right, each with the offset of its start.
    pub fn matches<'t>(&self, text: &'t str) -> impl Iterator<Item = (usize, Captures<'_, 't>)> {
        self.automaton.captures_iter(text).filter_map(move |found| {
            let groups = found
                .iter()
                .map(|span| span.map(|span| &text[span.range()]))
                .collect();
            Some((
                found.get_match()?.start(),
                Captures {
                    names: &self.groups,
                    groups,
                },
            ))
        })
    }
}
