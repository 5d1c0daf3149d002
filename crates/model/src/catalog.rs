//! A compact summary of the metric names and jobs of a database.
use xxhash_rust::xxh3::xxh3_64_with_seed;

use crate::{JOB_LABEL, METRIC_NAME, MatchOp, Matcher};

/// With 10,000 names, 4 % of all other names seem to be present.
const N_BYTES: usize = 32 << 10;

/// A Bloom filter of metric names and jobs. It contains every name that was inserted, and may seem to contain others.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Catalog(Box<[u8]>);

impl Default for Catalog {
    fn default() -> Self {
        Self(vec![0; N_BYTES].into())
    }
}

impl Catalog {
    /// The labels whose values a catalog contains.
    pub const LABELS: [&str; 2] = [METRIC_NAME, JOB_LABEL];

    /// Decodes the result of [`Self::as_bytes`]. Returns `None` if the length is wrong.
    pub fn from_bytes(bytes: Vec<u8>) -> Option<Self> {
        (bytes.len() == N_BYTES).then(|| Self(bytes.into()))
    }

    /// Returns the bits of the filter.
    pub fn as_bytes(&self) -> &[u8] {
        &self.0
    }

    /// Returns a hash of the bits.
    pub fn hash(&self) -> u64 {
        xxh3_64_with_seed(&self.0, 0)
    }

    /// Inserts a label if it is one of [`Self::LABELS`].
    pub fn insert(&mut self, name: &str, value: &str) {
        if let Some((byte, bit)) = position(name, value) {
            self.0[byte] |= bit;
        }
    }

    /// Returns true if it is certain that no series matches all of `matchers`.
    pub fn excludes(&self, matchers: &[Matcher]) -> bool {
        matchers.iter().any(|matcher| match matcher.op() {
            MatchOp::Equal => self.lacks(matcher.name(), matcher.value()),
            MatchOp::Regex => {
                let values = matcher.regex().and_then(|regex| regex.set_matches());
                values.is_some_and(|values| {
                    values.iter().all(|value| self.lacks(matcher.name(), value))
                })
            }
            MatchOp::NotEqual | MatchOp::NotRegex => false,
        })
    }

    fn lacks(&self, name: &str, value: &str) -> bool {
        // The empty value matches the series without the label.
        !value.is_empty()
            && position(name, value).is_some_and(|(byte, bit)| self.0[byte] & bit == 0)
    }
}

/// Returns the index of the byte and the mask of the bit for a label. They must be the same in all releases.
fn position(name: &str, value: &str) -> Option<(usize, u8)> {
    let seed = Catalog::LABELS.iter().position(|label| *label == name)?;
    let hash = xxh3_64_with_seed(value.as_bytes(), seed as u64);
    Some(((hash / 8) as usize % N_BYTES, 1 << (hash % 8)))
}

#[cfg(test)]
mod tests {
    use expect_test::expect;

    use super::{MatchOp::*, *};

    #[test]
    fn only_selectors_that_cannot_match_are_excluded() {
        let mut catalog = Catalog::default();
        catalog.insert("job", "api");
        for (op, name, value, is_excluded) in [
            (Equal, "job", "db", true),
            (Equal, "__name__", "api", true),
            (Regex, "job", "(db|web)", true),
            (Equal, "job", "api", false),
            (Equal, "job", "", false),
            (Equal, "pod", "db", false),
            (Regex, "job", "db|api", false),
            (Regex, "job", "db|", false),
            (Regex, "job", "(?i)API", false),
            (Regex, "job", "a.*", false),
            (NotEqual, "job", "db", false),
            (NotRegex, "job", "db|web", false),
        ] {
            let matchers = [
                Matcher::equal("job", "api"),
                Matcher::new(op, name, value).unwrap(),
            ];
            assert_eq!(catalog.excludes(&matchers), is_excluded, "{matchers:?}");
        }
    }

    #[test]
    fn positions_are_stable() {
        let positions = Catalog::LABELS.map(|name| position(name, "up"));
        expect!["[Some((24108, 16)), Some((23639, 16))]"].assert_eq(&format!("{positions:?}"));
    }
}
