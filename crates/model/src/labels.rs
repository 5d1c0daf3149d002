//! Label sets.
mod buffer;
mod encoded;
mod pair_list;
mod sort;

use std::{cmp::Ordering, fmt, sync::Arc};

use xxhash_rust::xxh3::Xxh3Default;

pub use self::{
    buffer::{BufferedLabels, LabelsBuffer},
    pair_list::PairList,
    sort::sort_by_labels,
};
use crate::Fingerprint;
use crate::quote::quote;

/// The label with the name of the metric.
pub const METRIC_NAME: &str = "__name__";
/// The label with the name of the scrape job.
pub const JOB_LABEL: &str = "job";
/// The label that identifies a target within its scrape job.
pub const INSTANCE_LABEL: &str = "instance";
/// The label with the upper bound of a bucket of a classic histogram.
pub const BUCKET_LABEL: &str = "le";
/// The label with the quantile of a summary.
pub const QUANTILE_LABEL: &str = "quantile";

/// An immutable set of labels, sorted by name, with unique names and without empty values.
///
/// An empty value is equivalent to an absent label. Sets are cheap to clone, and ordered like series in Prometheus:
/// label by label, first by name, then by value.
///
/// There may be millions of sets, so each is a single string: the number of labels, then the length and the text of
/// each name and value. Numbers are little-endian varints with six bits per byte and the continuation bit 64, which
/// keeps them ASCII and the string valid UTF-8.
#[derive(Clone, PartialEq, Eq, Hash, derive_more::Debug)]
#[debug("{self}")]
pub struct Labels(Arc<str>);

impl Labels {
    /// Returns the empty set.
    pub fn empty() -> Self {
        Self::from_sorted(std::iter::empty())
    }

    /// Creates a set from pairs in any order. The last pair of a name wins; empty values are left out.
    pub fn from_pairs<N: AsRef<str>, V: AsRef<str>>(
        pairs: impl IntoIterator<Item = (N, V)>,
    ) -> Self {
        let mut pairs: Vec<(N, V)> = pairs.into_iter().collect();
        pairs.sort_by(|a, b| a.0.as_ref().cmp(b.0.as_ref()));
        let last_of_name =
            |i: usize| i + 1 == pairs.len() || pairs[i].0.as_ref() != pairs[i + 1].0.as_ref();
        let kept =
            (0..pairs.len()).filter(|i| last_of_name(*i) && !pairs[*i].1.as_ref().is_empty());
        Self::from_sorted(kept.map(|i| (pairs[i].0.as_ref(), pairs[i].1.as_ref())))
    }

    /// Creates a set from pairs that are already sorted by name, unique and without empty values.
    pub fn from_sorted<'a>(pairs: impl Iterator<Item = (&'a str, &'a str)> + Clone) -> Self {
        let (mut n_pairs, mut n_bytes) = (0, 2);
        for (name, value) in pairs.clone() {
            n_pairs += 1;
            n_bytes += name.len() + value.len() + 4;
        }
        let mut text = String::with_capacity(n_bytes);
        push_number(&mut text, n_pairs);
        for part in pairs.flat_map(|(name, value)| [name, value]) {
            push_number(&mut text, part.len());
            text.push_str(part);
        }
        Self(text.into())
    }

    /// Returns the number of labels.
    pub fn len(&self) -> usize {
        self.iter().left
    }

    /// Returns the size of the allocation in bytes.
    pub fn n_bytes(&self) -> usize {
        2 * size_of::<usize>() + self.0.len()
    }

    /// Returns true if the set has no labels.
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// Iterates over the pairs of name and value, sorted by name.
    #[inline]
    pub fn iter(&self) -> Pairs<'_> {
        let (left, rest) = split_number(&self.0);
        Pairs { left, rest }
    }

    /// Returns the value of the label `name`.
    #[inline]
    pub fn get(&self, name: &str) -> Option<&str> {
        self.iter().find(|(n, _)| *n == name).map(|(_, v)| v)
    }

    /// Returns the value of the label `name`, or the empty string if it is absent.
    pub fn value(&self, name: &str) -> &str {
        self.get(name).unwrap_or("")
    }

    /// Returns the name of the metric, or the empty string.
    #[inline]
    pub fn metric_name(&self) -> &str {
        match self.iter().next() {
            Some((METRIC_NAME, name)) => name,
            _ => self.value(METRIC_NAME),
        }
    }

    /// Returns a builder initialized with this set.
    pub fn to_builder(&self) -> LabelsBuilder {
        LabelsBuilder {
            pairs: self
                .iter()
                .map(|(n, v)| (n.to_owned(), v.to_owned()))
                .collect(),
        }
    }

    /// Returns the labels for whose names `keep` returns true.
    pub fn filtered(&self, keep: impl FnMut(&str) -> bool) -> Self {
        LabelsBuffer::build(|buffer| buffer.filter(self, usize::MAX, keep))
    }

    /// Returns the labels whose names `keep` accepts, overridden by `new`, whose names must strictly ascend. An empty value removes a label.
    pub fn edited<'n>(
        &self,
        keep: impl FnMut(&str) -> bool,
        new: impl IntoIterator<Item = (&'n str, &'n str)>,
    ) -> Self {
        LabelsBuffer::build(|buffer| buffer.edit(self, keep, new.into_iter()))
    }

    /// Returns the set without the label `name`.
    pub fn without(&self, name: &str) -> Self {
        self.filtered(|n| n != name)
    }

    /// Returns the set without the name of the metric.
    pub fn without_metric_name(&self) -> Self {
        let mut pairs = self.iter();
        match pairs.next() {
            Some((METRIC_NAME, _)) => {
                LabelsBuffer::build(|buffer| buffer.set(pairs.left, pairs.rest))
            }
            Some((first, _)) if first < METRIC_NAME => self.without(METRIC_NAME),
            _ => self.clone(),
        }
    }

    /// Returns the set with `name` set to `value`. An empty value removes the label.
    pub fn with(&self, name: &str, value: &str) -> Self {
        self.edited(|_| true, [(name, value)])
    }

    /// Returns the set with those of `defaults` whose names it lacks.
    #[must_use]
    pub fn with_defaults(&self, defaults: &Self) -> Self {
        self.edited(
            |_| true,
            defaults.iter().filter(|(name, _)| self.get(name).is_none()),
        )
    }

    /// Returns the fingerprint of the set.
    pub fn fingerprint(&self) -> Fingerprint {
        Fingerprint::of(self.0.as_bytes())
    }

    /// Returns a hash that is the same in all processes and releases: XXH3 over `name ff value ff …`.
    pub fn stable_hash(&self) -> u64 {
        let mut hasher = Xxh3Default::new();
        for (name, value) in self.iter() {
            hasher.update(name.as_bytes());
            hasher.update(&[0xff]);
            hasher.update(value.as_bytes());
            hasher.update(&[0xff]);
        }
        hasher.digest()
    }
}

/// Iterates over the labels of a set, sorted by name.
#[derive(Clone, Debug)]
pub struct Pairs<'a> {
    left: usize,
    /// The encoding of the remaining pairs.
    rest: &'a str,
}

impl<'a> Iterator for Pairs<'a> {
    type Item = (&'a str, &'a str);

    #[inline(always)]
    fn next(&mut self) -> Option<Self::Item> {
        self.left = self.left.checked_sub(1)?;
        let (name, rest) = split_text(self.rest);
        let (value, rest) = split_text(rest);
        self.rest = rest;
        Some((name, value))
    }

    fn size_hint(&self) -> (usize, Option<usize>) {
        (self.left, Some(self.left))
    }
}

impl ExactSizeIterator for Pairs<'_> {}

/// Appends `number` in the encoding of [`Labels`].
#[inline]
fn push_number(text: &mut String, mut number: usize) {
    while number >= 64 {
        text.push(char::from(64 | (number & 63) as u8));
        number >>= 6;
    }
    text.push(char::from(number as u8));
}

/// Splits `text` into the name or value at its start and the rest.
#[inline(always)]
fn split_text(text: &str) -> (&str, &str) {
    let (length, rest) = split_number(text);
    rest.split_at(length)
}

/// Splits `text` into the number at its start and the rest.
#[inline]
fn split_number(text: &str) -> (usize, &str) {
    match text.bytes().next() {
        Some(byte @ ..64) => (byte.into(), &text[1..]),
        _ => split_long_number(text),
    }
}

#[inline(never)]
fn split_long_number(text: &str) -> (usize, &str) {
    let (mut number, mut shift) = (0, 0);
    for (i, byte) in text.bytes().enumerate() {
        number |= usize::from(byte & 63) << shift;
        if byte < 64 {
            return (number, &text[i + 1..]);
        }
        shift += 6;
    }
    (number, "")
}

impl Default for Labels {
    fn default() -> Self {
        Self::empty()
    }
}

impl PartialOrd for Labels {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl Ord for Labels {
    fn cmp(&self, other: &Self) -> Ordering {
        let (own, others) = (self.iter().rest, other.iter().rest);
        let n_equal = common_prefix(own.as_bytes(), others.as_bytes());
        if n_equal == own.len().min(others.len()) {
            return own.len().cmp(&others.len());
        }
        // The first name or value that does not lie within the common prefix of the encodings decides.
        let (bytes, mut start) = (own.as_bytes(), 0);
        loop {
            let end = match bytes[start] {
                length @ ..64 => start + 1 + usize::from(length),
                _ => own.len() - split_text(&own[start..]).1.len(),
            };
            if end > n_equal {
                return split_text(&own[start..])
                    .0
                    .cmp(split_text(&others[start..]).0);
            }
            start = end;
        }
    }
}

/// Returns the length of the longest common prefix.
fn common_prefix(a: &[u8], b: &[u8]) -> usize {
    let words = a.as_chunks::<8>().0.iter().zip(b.as_chunks::<8>().0);
    let n = 8 * words.take_while(|(a, b)| a == b).count();
    n + a[n..]
        .iter()
        .zip(&b[n..])
        .take_while(|(a, b)| a == b)
        .count()
}

impl<N: AsRef<str>, V: AsRef<str>> FromIterator<(N, V)> for Labels {
    fn from_iter<I: IntoIterator<Item = (N, V)>>(pairs: I) -> Self {
        Self::from_pairs(pairs)
    }
}

impl fmt::Display for Labels {
    /// Writes `{__name__="up", job="a"}`, like `Labels.String` in Prometheus. Names are quoted if necessary.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("{")?;
        for (i, (name, value)) in self.iter().enumerate() {
            if i > 0 {
                f.write_str(", ")?;
            }
            let plain = name.bytes().all(|b| b.is_ascii_alphanumeric() || b == b'_')
                && !name.starts_with(|c: char| c.is_ascii_digit());
            if plain {
                f.write_str(name)?;
            } else {
                f.write_str(&quote(name))?;
            }
            write!(f, "={}", quote(value))?;
        }
        f.write_str("}")
    }
}

/// A mutable set of labels, sorted by name.
#[derive(Clone, Debug, Default)]
pub struct LabelsBuilder {
    pairs: Vec<(String, String)>,
}

impl LabelsBuilder {
    /// Returns the value of the label `name`, or the empty string if it is absent.
    pub fn value(&self, name: &str) -> &str {
        match self.position(name) {
            Ok(i) => &self.pairs[i].1,
            Err(_) => "",
        }
    }

    /// Sets the label `name` to `value`. An empty value removes the label.
    pub fn set(&mut self, name: &str, value: &str) -> &mut Self {
        match (self.position(name), value.is_empty()) {
            (Ok(i), true) => {
                self.pairs.remove(i);
            }
            (Ok(i), false) => value.clone_into(&mut self.pairs[i].1),
            (Err(_), true) => {}
            (Err(i), false) => self.pairs.insert(i, (name.to_owned(), value.to_owned())),
        }
        self
    }

    /// Removes the label `name`.
    pub fn remove(&mut self, name: &str) -> &mut Self {
        self.set(name, "")
    }

    /// Removes the labels for whose names `keep` returns false.
    pub fn retain(&mut self, mut keep: impl FnMut(&str) -> bool) -> &mut Self {
        self.pairs.retain(|(n, _)| keep(n));
        self
    }

    /// Iterates over the pairs of name and value, sorted by name.
    pub fn iter(&self) -> impl Iterator<Item = (&str, &str)> + Clone {
        self.pairs.iter().map(|(n, v)| (n.as_str(), v.as_str()))
    }

    /// Returns the set.
    pub fn build(&self) -> Labels {
        Labels::from_sorted(self.iter())
    }

    fn position(&self, name: &str) -> Result<usize, usize> {
        self.pairs.binary_search_by(|(n, _)| n.as_str().cmp(name))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pairs_are_sorted_and_the_last_pair_of_a_name_wins() {
        let labels = Labels::from_pairs([("b", "1"), ("a", "2"), ("b", "3"), ("c", "")]);
        assert_eq!(labels.to_string(), r#"{a="2", b="3"}"#);
        assert_eq!(labels.get("b"), Some("3"));
        assert_eq!(labels.value("c"), "");
    }

    #[test]
    fn names_and_values_may_have_any_length() {
        let texts = [1, 63, 64, 4095, 4096, 300_000].map(|n| "ä".repeat(n));
        let pairs: Vec<_> = texts
            .iter()
            .map(|text| (text.as_str(), text.as_str()))
            .collect();
        let labels = Labels::from_pairs(pairs.clone());
        assert_eq!(labels.iter().collect::<Vec<_>>(), pairs);
        assert_eq!(labels.len(), 6);
        assert_eq!(labels.iter().skip(2).len(), 4);
        assert!(Labels::empty().is_empty());
    }

    #[test]
    fn a_builder_sets_and_removes_labels() {
        let mut builder = Labels::from_pairs([("a", "1")]).to_builder();
        builder.set("0", "x").set("a", "").set("z", "9");
        assert_eq!(
            builder.build(),
            Labels::from_pairs([("0", "x"), ("z", "9")])
        );
    }

    #[test]
    fn the_stable_hash_never_changes() {
        let labels = Labels::from_pairs([(METRIC_NAME, "up"), ("job", "node")]);
        assert_eq!(labels.stable_hash(), labels.clone().stable_hash());
        expect_test::expect!["85d666c28b445bb9"]
            .assert_eq(&format!("{:016x}", labels.stable_hash()));
    }

    #[test]
    fn sets_are_ordered_label_by_label() {
        let of = |pairs: &[(&str, &str)]| Labels::from_pairs(pairs.iter().copied());
        assert!(of(&[("a", "1")]) < of(&[("a", "1"), ("b", "1")]));
        assert!(of(&[("a", "1"), ("b", "1")]) < of(&[("a", "2")]));
        assert!(of(&[("a", "2")]) < of(&[("b", "1")]));
    }

    proptest::proptest! {
        #[test]
        fn sets_with_a_common_prefix_are_ordered_by_their_pairs(
            sets in proptest::array::uniform2(proptest::collection::vec(("[a-c]", "(x{9}|x{70})é?"), 0..5)),
        ) {
            let [a, b] = sets.map(Labels::from_pairs);
            assert_eq!(a.cmp(&b), a.iter().cmp(b.iter()));
        }
    }
}
