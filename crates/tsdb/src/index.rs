//! Inverted indexes: postings by label, and the selection of series by matchers.
mod active_index;
mod cardinality;
mod day_index;

pub(crate) use active_index::{ActiveIndex, SeriesRef};
pub use cardinality::{CardinalityStats, LabelCardinality, LabelUsage};
pub(crate) use day_index::{DayIndex, PresentSeries, SeriesSet};
use model::{MatchOp, Matcher};
use roaring::RoaringBitmap;

use crate::error::TsdbError;

/// The postings of an index: of the active series, in memory, or of one day, in the store.
pub(crate) trait Postings {
    /// Returns all series.
    fn all(&self) -> Result<RoaringBitmap, TsdbError>;

    /// Returns the series whose label `name` has the non-empty value `value`.
    fn equal(&self, name: &str, value: &str) -> Result<RoaringBitmap, TsdbError>;

    /// Returns the series that have the label `name`.
    fn having(&self, name: &str) -> Result<RoaringBitmap, TsdbError>;

    /// Returns the series that match all of the equality `matchers`, or `None` if there are no matchers.
    fn all_equal(&self, matchers: &[&Matcher]) -> Result<Option<RoaringBitmap>, TsdbError> {
        intersect(None, matchers, |matcher| {
            self.equal(matcher.name(), matcher.value())
        })
    }

    /// Returns the series whose label `name` has a value that begins with `prefix` and passes `test`.
    fn passing(
        &self,
        name: &str,
        prefix: &str,
        test: &dyn Fn(&str) -> bool,
    ) -> Result<RoaringBitmap, TsdbError>;
}

/// Returns the series that match all of `matchers`.
///
/// Source of the semantics: `PostingsForMatchers` in Prometheus, `tsdb/querier.go`.
pub(crate) fn matching(
    postings: &impl Postings,
    matchers: &[Matcher],
) -> Result<RoaringBitmap, TsdbError> {
    // A matcher that rejects the empty value selects series that have the label. One that accepts it can only exclude
    // series, by the values that it rejects.
    let (excluding, selecting): (Vec<_>, Vec<_>) = matchers.iter().partition(|m| m.matches_empty());
    // Look-ups come before scans of values.
    let (equal, others): (Vec<_>, Vec<_>) = selecting
        .into_iter()
        .partition(|m| m.op() == MatchOp::Equal);
    let found = intersect(postings.all_equal(&equal)?, &others, |matcher| {
        with_label(postings, matcher)
    })?;
    let mut found = match found {
        Some(found) => found,
        None => postings.all()?,
    };
    for matcher in excluding {
        if found.is_empty() {
            break;
        }
        found -= without_label(postings, matcher)?;
    }
    Ok(found)
}

/// Restricts `found` to the series that `select` returns for each of `matchers`. `None` stands for all series.
fn intersect(
    mut found: Option<RoaringBitmap>,
    matchers: &[&Matcher],
    select: impl Fn(&Matcher) -> Result<RoaringBitmap, TsdbError>,
) -> Result<Option<RoaringBitmap>, TsdbError> {
    for matcher in matchers {
        match &mut found {
            Some(found) if found.is_empty() => break,
            Some(found) => *found &= select(matcher)?,
            None => found = Some(select(matcher)?),
        }
    }
    Ok(found)
}

/// Returns the series whose label value matches. The matcher must reject the empty value.
fn with_label(postings: &impl Postings, matcher: &Matcher) -> Result<RoaringBitmap, TsdbError> {
    let name = matcher.name();
    match matcher.op() {
        _ if is_presence_test(matcher) => postings.having(name),
        MatchOp::Equal => postings.equal(name, matcher.value()),
        MatchOp::Regex => match literals(matcher.value()) {
            Some(values) => values.iter().try_fold(RoaringBitmap::new(), |set, value| {
                Ok(set | postings.equal(name, value)?)
            }),
            None => {
                let prefix = literal_prefix(matcher.value());
                postings.passing(name, prefix, &|value| matcher.matches(value))
            }
        },
        MatchOp::NotEqual | MatchOp::NotRegex => {
            postings.passing(name, "", &|value| matcher.matches(value))
        }
    }
}

/// Returns the series whose label value does not match. The matcher must accept the empty value.
fn without_label(postings: &impl Postings, matcher: &Matcher) -> Result<RoaringBitmap, TsdbError> {
    let name = matcher.name();
    match matcher.op() {
        _ if is_presence_test(matcher) => postings.having(name),
        MatchOp::Regex if matcher.value() == ".*" => Ok(RoaringBitmap::new()),
        MatchOp::NotEqual => postings.equal(name, matcher.value()),
        MatchOp::NotRegex => match literals(matcher.value()) {
            Some(values) => values.iter().try_fold(RoaringBitmap::new(), |set, value| {
                Ok(set | postings.equal(name, value)?)
            }),
            None => {
                let prefix = literal_prefix(matcher.value());
                postings.passing(name, prefix, &|value| !matcher.matches(value))
            }
        },
        MatchOp::Equal | MatchOp::Regex => {
            postings.passing(name, "", &|value| !matcher.matches(value))
        }
    }
}

/// Returns true if `matcher` only asks whether its label exists.
fn is_presence_test(matcher: &Matcher) -> bool {
    let is_pattern = matches!(matcher.op(), MatchOp::Regex | MatchOp::NotRegex);
    matcher.value().is_empty() || (is_pattern && matcher.value() == ".+")
}

/// Returns true if `matcher` is resolved by one look-up, without a scan of label values.
pub(crate) fn is_look_up(matcher: &Matcher) -> bool {
    matches!(matcher.op(), MatchOp::Equal | MatchOp::NotEqual)
        || is_presence_test(matcher)
        || !matcher.value().contains(SPECIAL)
}

/// The characters with a special meaning in regular expressions.
const SPECIAL: &[char] = &[
    '\\', '.', '+', '*', '?', '(', ')', '|', '[', ']', '{', '}', '^', '$',
];

/// Returns the alternatives of a pattern such as `a|b|c`, or `None` if it is anything else.
pub(crate) fn literals(pattern: &str) -> Option<Vec<&str>> {
    let values: Vec<&str> = pattern.split('|').collect();
    let plain = |value: &&str| !value.is_empty() && !value.contains(SPECIAL);
    values.iter().all(plain).then_some(values)
}

/// Returns the prefix that all matches of `pattern` share.
pub(crate) fn literal_prefix(pattern: &str) -> &str {
    let end = pattern.find(SPECIAL).unwrap_or(pattern.len());
    let rest = &pattern[end..];
    // A repetition may make the character before it optional; an alternation has no common prefix.
    if pattern.contains('|') {
        return "";
    }
    match rest.chars().next() {
        Some('?' | '*' | '+' | '{') => {
            let last = pattern[..end].char_indices().next_back();
            &pattern[..last.map_or(0, |(at, _)| at)]
        }
        _ => &pattern[..end],
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn literals_are_found_in_patterns() {
        assert_eq!(literals("a|bc"), Some(vec!["a", "bc"]));
        for pattern in ["a|b.", "a|", "", "(a|b)", "(?i)a"] {
            assert_eq!(literals(pattern), None);
        }
    }

    #[test]
    fn a_literal_prefix_begins_every_match() {
        for (pattern, prefix) in [
            ("abc.*", "abc"),
            ("abc*", "ab"),
            ("ab{2}", "a"),
            ("a(b|c)", ""),
            (".*a", ""),
            ("é?", ""),
            ("abc\\.d", "abc"),
            ("(?i)abc", ""),
        ] {
            assert_eq!(literal_prefix(pattern), prefix, "{pattern}");
        }
    }
}
