//! The labels of a team's series.
use std::collections::{BTreeMap, BTreeSet};

use model::{MatchOp, Matcher, MatcherError, quote::quote, regex::Regex};

use crate::{
    Error,
    decode::{Decode, Fields},
    yaml::Node,
};

/// A series belongs to a team if each of these labels matches one of its patterns.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct TeamLabels {
    patterns: BTreeMap<String, Patterns>,
    matchers: Vec<Matcher>,
}

/// Regular expressions, one of which must match the whole value.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Patterns(BTreeSet<String>);

/// The name of a label.
pub(super) struct Name(pub(super) String);

impl TeamLabels {
    fn new(patterns: BTreeMap<String, Patterns>) -> Result<Self, MatcherError> {
        let matchers = patterns.iter().map(|(name, values)| values.matcher(name));
        Ok(Self {
            matchers: matchers.collect::<Result<_, _>>()?,
            patterns,
        })
    }

    /// Returns one matcher for each label. A label with a single value has the operator `=`.
    pub fn matchers(&self) -> &[Matcher] {
        &self.matchers
    }

    /// Returns these labels, and `name` with exactly `value`.
    ///
    /// # Errors
    /// [`MatcherError`] if the value is huge.
    pub fn with(&self, name: &str, value: &str) -> Result<Self, MatcherError> {
        let (mut patterns, escaped) = (self.patterns.clone(), Matcher::any_of(name, [value])?);
        let values = Patterns([escaped.value().to_owned()].into());
        patterns.insert(name.to_owned(), values);
        Self::new(patterns)
    }

    /// Returns selectors that together match the series of `all`. Teams that differ in the values of one label share a selector.
    ///
    /// # Errors
    /// [`MatcherError`] if the values are huge.
    pub fn union(all: &[&Self]) -> Result<Vec<Vec<Matcher>>, MatcherError> {
        if let [only] = all {
            return Ok(vec![only.matchers.clone()]);
        }
        let mut joined: Vec<BTreeMap<String, Patterns>> = Vec::new();
        for Self { patterns, .. } in all {
            let fits = |other: &&mut BTreeMap<String, Patterns>| {
                other.keys().eq(patterns.keys())
                    && other
                        .values()
                        .zip(patterns.values())
                        .filter(|(a, b)| a != b)
                        .count()
                        <= 1
            };
            match joined.iter_mut().find(fits) {
                Some(other) => other
                    .values_mut()
                    .zip(patterns.values())
                    .for_each(|(values, more)| values.0.extend(more.0.iter().cloned())),
                None => joined.push(patterns.clone()),
            }
        }
        joined
            .into_iter()
            .map(|patterns| Ok(Self::new(patterns)?.matchers))
            .collect()
    }
}

impl Patterns {
    /// Returns one expression for all. A flag such as `(?i)` stays with its own pattern.
    pub(super) fn joined(&self) -> String {
        let part = |pattern: &String| {
            if pattern.contains('(') {
                format!("(?:{pattern})")
            } else {
                pattern.clone()
            }
        };
        Vec::from_iter(self.0.iter().map(part)).join("|")
    }

    fn matcher(&self, name: &str) -> Result<Matcher, MatcherError> {
        let matcher = Matcher::new(MatchOp::Regex, name, &self.joined())?;
        Ok(match matcher.regex().and_then(Regex::set_matches) {
            Some([value]) => Matcher::equal(name, value),
            _ if matcher.value().is_empty() => Matcher::equal(name, ""),
            _ => matcher,
        })
    }
}

impl Decode for Patterns {
    fn decode(node: &Node) -> Result<Self, Error> {
        let items = node.items();
        if items.is_empty() {
            return Err(node.invalid("a label needs at least one value"));
        }
        let read = |item: &Node| {
            let pattern = String::decode(item)?;
            let invalid = |why: String| item.invalid(format!("{}: {why}", quote(&pattern)));
            let regex = Regex::new(&pattern).map_err(|error| invalid(error.to_string()))?;
            let means_absent = pattern.is_empty() && items.len() == 1 && !item.is_null();
            if regex.is_match("") && !means_absent {
                let why = "this also matches series without the label; write .+ for any value";
                return Err(invalid(why.to_owned()));
            }
            Ok(pattern)
        };
        items.iter().map(read).collect::<Result<_, _>>().map(Self)
    }
}

impl Decode for TeamLabels {
    fn decode(node: &Node) -> Result<Self, Error> {
        let (mut fields, mut patterns) = (Fields::new(node, "teams.Labels")?, BTreeMap::new());
        for (name, line, values) in fields.take_matching(|_| true) {
            if name.is_empty() {
                return Err(Error::invalid(line, "the name of a label is empty"));
            }
            patterns.insert(name.to_owned(), Patterns::decode(values)?);
        }
        fields.finish()?;
        Self::new(patterns).map_err(|error| node.invalid(error))
    }
}

impl Decode for Name {
    fn decode(node: &Node) -> Result<Self, Error> {
        let name = Some(String::decode(node)?).filter(|name| !name.is_empty());
        (name.map(Self)).ok_or_else(|| node.invalid("the name of a label is empty"))
    }
}
