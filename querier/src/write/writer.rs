//! The series that the writer of a team may push.
use model::{Fingerprint, Labels, MatchOp, Matcher};
use remote::LabelPair;

/// Some teams that a request writes to.
#[derive(Clone, Debug)]
pub(crate) struct TeamWriter {
    /// Their names, joined as in the header.
    pub(super) name: String,
    matchers: Vec<Matcher>,
    /// Differs whenever other series may be written.
    hash: Fingerprint,
}

impl TeamWriter {
    pub(crate) fn new(names: &[String], matchers: &[Matcher]) -> Self {
        let texts = matchers
            .iter()
            .map(|one| (one.name(), one.op(), one.value()));
        Self {
            name: names.join("|"),
            hash: Fingerprint::of(format!("{:?}", Vec::from_iter(texts)).as_bytes()),
            matchers: matchers.to_vec(),
        }
    }

    /// Adds the labels that have one value in the team, where a series lacks them. Labels are sorted when they are decoded.
    pub(super) fn complete<'a>(&'a self, pairs: &mut Vec<LabelPair<'a>>) {
        let is_literal = |one: &&Matcher| one.op() == MatchOp::Equal && !one.matches_empty();
        for matcher in self.matchers.iter().filter(is_literal) {
            let (name, value) = (matcher.name().as_bytes(), matcher.value().as_bytes());
            match pairs.iter_mut().find(|(own, _)| *own == name) {
                Some((_, own)) if own.is_empty() => *own = value,
                Some(_) => {}
                None => pairs.push((name, value)),
            }
        }
    }

    /// Returns the key under which the cache has a series that has passed [`Self::check`].
    pub(super) const fn key(&self, Fingerprint([a, b]): Fingerprint) -> Fingerprint {
        Fingerprint([a ^ self.hash.0[0], b ^ self.hash.0[1]])
    }

    /// Returns the first matcher that a series with `labels` fails.
    pub(super) fn check(&self, labels: &Labels) -> Option<&Matcher> {
        let mut all = self.matchers.iter();
        all.find(|one| !one.matches(labels.value(one.name())))
    }
}
