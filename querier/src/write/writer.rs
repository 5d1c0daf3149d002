//! The series that the writer of a team may push.
use model::{Fingerprint, Labels, MatchOp, Matcher};
use remote::LabelPair;

use crate::access::Access;

/// Some teams that a request writes to.
#[derive(Clone, Debug)]
pub(crate) struct TeamWriter {
    /// Their names, joined as in the header.
    pub(super) name: String,
    /// A series must match one of them.
    selectors: Vec<Vec<Matcher>>,
    /// The labels that have one value in all of them.
    literals: Vec<Matcher>,
    /// Whether other series are stored nevertheless.
    pub(super) is_dry_run: bool,
    /// Differs whenever other series may be written.
    hash: Fingerprint,
}

impl TeamWriter {
    /// Returns `None` if any series may be written.
    pub(crate) fn of(access: &Access) -> Option<Self> {
        let teams = access.teams.as_ref()?;
        let selectors = teams.selectors.clone();
        let texts = selectors.iter().map(|selector| {
            Vec::from_iter(
                selector
                    .iter()
                    .map(|one| (one.name(), one.op(), one.value())),
            )
        });
        let is_literal = |one: &&Matcher| {
            one.op() == MatchOp::Equal
                && !one.matches_empty()
                && selectors.iter().all(|selector| selector.contains(one))
        };
        Some(Self {
            name: teams.ids.join("|"),
            hash: Fingerprint::of(format!("{:?}", Vec::from_iter(texts)).as_bytes()),
            literals: selectors[0].iter().filter(is_literal).cloned().collect(),
            is_dry_run: access.dry_run.is_some(),
            selectors,
        })
    }

    /// Adds the labels that have one value in the team, where a series lacks them. Labels are sorted when they are decoded.
    pub(super) fn complete<'a>(&'a self, pairs: &mut Vec<LabelPair<'a>>) {
        for matcher in &self.literals {
            let (name, value) = (matcher.name().as_bytes(), matcher.value().as_bytes());
            match pairs.iter_mut().find(|(own, _)| *own == name) {
                Some((_, own)) if own.is_empty() => *own = value,
                Some(_) => {}
                None => pairs.push((name, value)),
            }
        }
    }

    /// Returns the key under which the cache has a series that has passed [`Self::has`].
    pub(super) const fn key(&self, Fingerprint([a, b]): Fingerprint) -> Fingerprint {
        Fingerprint([a ^ self.hash.0[0], b ^ self.hash.0[1]])
    }

    /// Returns true if the series with these `pairs` will be refused.
    pub(super) fn refuses(&self, pairs: &[LabelPair<'_>]) -> bool {
        let passes = |one: &Matcher| {
            let value = pairs
                .iter()
                .find(|(name, _)| *name == one.name().as_bytes())
                .map_or(&[][..], |(_, value)| value);
            one.matches(&String::from_utf8_lossy(value))
        };
        !self.is_dry_run
            && !self
                .selectors
                .iter()
                .any(|selector| selector.iter().all(passes))
    }

    /// Returns true if the series `labels` belongs to the teams.
    pub(super) fn has(&self, labels: &Labels) -> bool {
        self.selectors
            .iter()
            .any(|selector| Matcher::all_match(selector, labels))
    }

    /// Says why it does not.
    pub(super) fn refusal(&self, labels: &Labels) -> String {
        let failed = self.selectors.iter().filter_map(|selector| {
            selector
                .iter()
                .find(|one| !one.matches(labels.value(one.name())))
        });
        let needed = Vec::from_iter(failed.map(ToString::to_string)).join(" or ");
        format!(
            "{labels} was rejected: the series of the team {} need {needed}",
            self.name
        )
    }
}
