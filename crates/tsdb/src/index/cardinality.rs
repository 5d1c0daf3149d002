//! The cardinality of metrics, labels and label values, to find the cause of too many series.
//!
//! Source: `MemPostings.Stats` in Prometheus, `tsdb/index/postings.go`.
use std::{cmp::Reverse, collections::BinaryHeap};

use model::{CardinalitySketch, GroupKey, METRIC_NAME, Matcher};
use roaring::RoaringBitmap;

use super::{ActiveIndex, matching};

/// The cardinality of the active series of some shards.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct CardinalityStats {
    /// The number of series.
    pub n_series: u64,
    /// The number of series of each metric, by name.
    pub metrics: Vec<(String, u64)>,
    /// The labels, by name.
    pub labels: Vec<LabelCardinality>,
    /// The label pairs with the most series, as `name=value`, most series first.
    pub pairs: Vec<(String, u64)>,
}

/// The cardinality of one label.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct LabelCardinality {
    /// The name of the label.
    pub name: String,
    /// The distinct values of the label.
    pub values: CardinalitySketch,
    /// The size of name and value, summed over the series that have the label.
    pub n_bytes: u64,
}

/// The active series with one label name or value.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LabelUsage {
    /// The name or value of the label.
    pub name: String,
    /// The number of series.
    pub n_series: u64,
    /// For a name, the size of that label in the series. For a value, the size of all their labels.
    pub n_bytes: u64,
}

impl ActiveIndex {
    /// Returns the series of the groups that `wanted` accepts, without dormant ones. Unless `selectors` is empty, they must match one of these.
    pub(crate) fn counted(
        &self,
        wanted: impl Fn(GroupKey) -> bool,
        selectors: &[Vec<Matcher>],
    ) -> RoaringBitmap {
        let ids = self.ids_of(wanted) - &self.dormant;
        let selected = selectors.iter().map(|matchers| self.matching(matchers));
        match selected.reduce(|all, more| all | more) {
            Some(selected) => ids & selected,
            None => ids,
        }
    }

    fn matching(&self, matchers: &[Matcher]) -> RoaringBitmap {
        matching(self, matchers).expect("an index in memory cannot fail")
    }

    /// Removes the series that pass `matchers` from `ids`, and returns them by the values of `label`, or else together under an empty value.
    /// Series without the label stay.
    pub(crate) fn take_matching(
        &self,
        ids: &mut RoaringBitmap,
        matchers: &[Matcher],
        label: Option<&str>,
    ) -> Vec<(String, RoaringBitmap)> {
        let found = self.matching(matchers) & &*ids;
        let Some(label) = label else {
            *ids -= &found;
            return vec![(String::new(), found)];
        };
        let Some(values) = self.names.get(label) else {
            return Vec::new();
        };
        *ids -= &found & &values.any;
        let by_value = values
            .postings
            .iter()
            .map(|(value, all)| (value, all & &found));
        by_value
            .filter(|(_, some)| !some.is_empty())
            .map(|(value, some)| (value.to_string(), some))
            .collect()
    }

    /// Returns the usage of each label name in the series `ids`.
    pub(crate) fn usage_by_name(&self, ids: &RoaringBitmap) -> Vec<LabelUsage> {
        let usage = self.names.iter().map(|(name, values)| {
            let sizes = values.postings.iter().map(|(value, postings)| {
                postings.intersection_len(ids) * (size(name) + size(value))
            });
            LabelUsage {
                name: name.to_string(),
                n_series: values.any.intersection_len(ids),
                n_bytes: sizes.sum(),
            }
        });
        usage.filter(|usage| usage.n_series > 0).collect()
    }

    /// Returns the usage of each value of `label` in the series `ids`.
    pub(crate) fn usage_by_value(&self, ids: &RoaringBitmap, label: &str) -> Vec<LabelUsage> {
        let mut sizes = vec![0; ids.max().map_or(0, |id| id as usize + 1)];
        for (name, values) in &self.names {
            for (value, postings) in &values.postings {
                for id in postings & ids {
                    sizes[id as usize] += size(name) + size(value);
                }
            }
        }
        let values = self.names.get(label).into_iter();
        let values = values.flat_map(|values| &values.postings);
        let usage = values.map(|(value, postings)| {
            let series = postings & ids;
            LabelUsage {
                name: value.to_string(),
                n_series: series.len(),
                n_bytes: series.iter().map(|id| sizes[id as usize]).sum(),
            }
        });
        usage.filter(|usage| usage.n_series > 0).collect()
    }

    /// Returns the cardinality of the series `ids`, with the `n_pairs` label pairs that have the most series.
    pub(crate) fn cardinality(&self, ids: &RoaringBitmap, n_pairs: usize) -> CardinalityStats {
        let is_all = ids.len() == self.len();
        let mut stats = CardinalityStats {
            n_series: ids.len(),
            ..CardinalityStats::default()
        };
        let mut largest = TopPairs::new(n_pairs);
        for (name, values) in &self.names {
            let mut label = LabelCardinality {
                name: name.to_string(),
                ..LabelCardinality::default()
            };
            for (value, postings) in &values.postings {
                let n_series = if is_all {
                    postings.len()
                } else {
                    postings.intersection_len(ids)
                };
                if n_series == 0 {
                    continue;
                }
                label.values.insert(value);
                label.n_bytes += n_series * (size(name) + size(value));
                if **name == *METRIC_NAME {
                    stats.metrics.push((value.to_string(), n_series));
                }
                largest.offer(n_series, name, value);
            }
            if label.n_bytes > 0 {
                stats.labels.push(label);
            }
        }
        stats.pairs = largest.sorted();
        stats
    }
}

/// Returns the size of a text within a label set, as Prometheus computes it.
fn size(text: &str) -> u64 {
    let length = if text.len() < 255 { 1 } else { 4 };
    (text.len() + length) as u64
}

/// The number of series of a label pair, which orders first, and its name and value in reverse order.
type Pair<'a> = (u64, Reverse<(&'a str, &'a str)>);

/// The label pairs with the most series.
struct TopPairs<'a> {
    pairs: BinaryHeap<Reverse<Pair<'a>>>,
    limit: usize,
}

impl<'a> TopPairs<'a> {
    fn new(limit: usize) -> Self {
        Self {
            pairs: BinaryHeap::new(),
            limit,
        }
    }

    /// Pairs must be offered in ascending order, so that one with as many series as the last of the top does not replace it.
    fn offer(&mut self, n_series: u64, name: &'a str, value: &'a str) {
        let least = self.pairs.peek().filter(|_| self.pairs.len() == self.limit);
        if least.is_some_and(|Reverse((n, _))| n_series <= *n) {
            return;
        }
        self.pairs.push(Reverse((n_series, Reverse((name, value)))));
        if self.pairs.len() > self.limit {
            self.pairs.pop();
        }
    }

    fn sorted(self) -> Vec<(String, u64)> {
        let sorted = self.pairs.into_sorted_vec().into_iter();
        let pair = |Reverse((n, Reverse((name, value)))): Reverse<Pair<'_>>| {
            (format!("{name}={value}"), n)
        };
        sorted.map(pair).collect()
    }
}

#[cfg(test)]
mod tests {
    use model::Labels;

    use super::*;
    use crate::{dictionary::Dictionary, row::DictionaryId};

    /// Series `i` belongs to shard `i % 2`.
    fn index() -> ActiveIndex {
        let series: [&[(&str, &str)]; 4] = [
            &[("__name__", "up"), ("job", "a")],
            &[("__name__", "up"), ("job", "b")],
            &[("__name__", "go"), ("job", "a")],
            &[("__name__", "up"), ("job", "a"), ("x", "1")],
        ];
        let mut index = ActiveIndex::default();
        for (i, pairs) in series.iter().enumerate() {
            let group = GroupKey((i as u64 % 2) << 48 | i as u64);
            let mut dictionary = Dictionary::new(DictionaryId(i as u32));
            dictionary.extend(&[Labels::from_pairs(pairs.iter().copied())]);
            index.add(group, &mut dictionary);
        }
        index
    }

    /// Returns the series of these shards.
    fn of(shards: &[u16]) -> RoaringBitmap {
        index().counted(|group| shards.contains(&group.shard().0), &[])
    }

    fn named(list: &[(&str, u64)]) -> Vec<(String, u64)> {
        list.iter()
            .map(|(name, n)| ((*name).to_owned(), *n))
            .collect()
    }

    #[test]
    fn series_are_counted_by_metric_label_and_value() {
        let cardinality = index().cardinality(&of(&[0, 1]), 3);
        assert_eq!(cardinality.n_series, 4);
        assert_eq!(cardinality.metrics, named(&[("go", 1), ("up", 3)]));
        assert_eq!(
            cardinality.pairs,
            named(&[("__name__=up", 3), ("job=a", 3), ("__name__=go", 1)])
        );
        let labels = cardinality.labels.iter();
        let labels = labels.map(|l| (l.name.as_str(), l.values.count(), l.n_bytes));
        assert_eq!(
            labels.collect::<Vec<_>>(),
            [("__name__", 2, 4 * 12), ("job", 2, 4 * 6), ("x", 1, 4)]
        );
    }

    #[test]
    fn usage_has_series_and_bytes() {
        let lines = |usage: Vec<LabelUsage>| -> Vec<String> {
            let line = |u: LabelUsage| format!("{} {} {}", u.name, u.n_series, u.n_bytes);
            usage.into_iter().map(line).collect()
        };
        let (all, even) = (&of(&[0, 1]), &of(&[0]));
        let index = index();
        assert_eq!(
            lines(index.usage_by_value(all, "job")),
            ["a 3 58", "b 1 18"]
        );
        assert_eq!(lines(index.usage_by_value(even, "job")), ["a 2 36"]);
        assert_eq!(
            lines(index.usage_by_name(even)),
            ["__name__ 2 24", "job 2 12"]
        );
        assert!(index.usage_by_value(all, "other").is_empty());
    }

    #[test]
    fn a_series_that_several_selectors_match_counts_once() {
        let (index, up) = (index(), [Matcher::equal("__name__", "up")]);
        let selectors = [up.to_vec(), vec![Matcher::equal("job", "b")]];
        assert_eq!(index.counted(|_| true, &selectors).len(), 3);

        let mut ids = of(&[0, 1]);
        let mut take = |matchers: &[Matcher], label| {
            Vec::from_iter(
                index
                    .take_matching(&mut ids, matchers, label)
                    .into_iter()
                    .map(|(value, some)| (value, some.len())),
            )
        };
        assert_eq!(take(&up, Some("x")), named(&[("1", 1)]));
        assert_eq!(take(&up, None), named(&[("", 2)]));
        assert_eq!(take(&[], Some("job")), named(&[("a", 1)]));
    }

    #[test]
    fn series_of_other_shards_are_not_counted() {
        let (even, odd) = (
            index().cardinality(&of(&[0]), 9),
            index().cardinality(&of(&[1]), 9),
        );
        assert_eq!(even.metrics, named(&[("go", 1), ("up", 1)]));
        assert_eq!(odd.metrics, named(&[("up", 2)]));
        assert_eq!(odd.pairs.len(), 4);
        assert_eq!(
            index().cardinality(&of(&[]), 9),
            CardinalityStats::default()
        );
    }
}
