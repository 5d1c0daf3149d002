//! Maps series to the groups of an aggregation.
use std::hash::{BuildHasher as _, Hasher as _};

use foldhash::{HashMap, HashMapExt as _, quality::FixedState};
use model::{Labels, METRIC_NAME};
use smallvec::SmallVec;

use crate::{ast::Grouping, eval::merge::is_metadata_label};

/// Returns the labels of the group that a series with `labels` belongs to.
pub(super) fn group_labels(grouping: &Grouping, labels: &Labels) -> Labels {
    labels.filtered(|name| is_group_label(grouping, name))
}

fn is_group_label(grouping: &Grouping, name: &str) -> bool {
    match grouping {
        Grouping::By(names) => names.iter().any(|n| n == name),
        Grouping::Without(names) => name != METRIC_NAME && names.iter().all(|n| n != name),
    }
}

/// Returns whether series are grouped regardless of the metric's name, type and unit.
pub(super) fn ignores_metadata(grouping: &Grouping) -> bool {
    match grouping {
        Grouping::By(names) => !names.iter().any(|name| is_metadata_label(name)),
        Grouping::Without(_) => true,
    }
}

/// The groups of an aggregation, each with a state of type `G`, in the order of their first series.
pub(super) struct Groups<G> {
    /// Indexes into `list` by the hash of the group's labels. On a collision, the hash is incremented.
    indexes: HashMap<u64, usize>,
    pub(super) list: Vec<Group<G>>,
}

/// A group and its state.
pub(super) struct Group<G> {
    pub(super) labels: Labels,
    /// Whether any series of the group is marked for name removal.
    pub(super) drop_name: bool,
    pub(super) state: G,
}

impl<G> Groups<G> {
    pub(super) fn new() -> Self {
        Self {
            indexes: HashMap::new(),
            list: Vec::new(),
        }
    }

    /// Returns the state of the group that has exactly `labels`, created by `new` if needed.
    pub(super) fn of_labels(
        &mut self,
        labels: Labels,
        drop_name: bool,
        new: impl FnOnce() -> G,
    ) -> &mut G {
        let hash = hash(labels.iter());
        self.find_or_insert(
            hash,
            |group| *group == labels,
            || labels.clone(),
            drop_name,
            new,
        )
    }

    /// Returns the state of the group that a series with `labels` belongs to, created by `new` if needed.
    ///
    /// Allocates no labels if the group exists.
    pub(super) fn of_series(
        &mut self,
        grouping: &Grouping,
        labels: &Labels,
        drop_name: bool,
        new: impl FnOnce() -> G,
    ) -> &mut G {
        let n_names = match grouping {
            Grouping::By(names) => names.len(),
            Grouping::Without(_) => usize::MAX,
        };
        let pairs = labels
            .iter()
            .filter(|(name, _)| is_group_label(grouping, name));
        let pairs: SmallVec<[_; 16]> = pairs.take(n_names).collect();
        self.find_or_insert(
            hash(pairs.iter().copied()),
            |group| group.iter().eq(pairs.iter().copied()),
            || group_labels(grouping, labels),
            drop_name,
            new,
        )
    }

    /// Returns the groups sorted by labels, so that their order does not depend on where their series are stored.
    pub(super) fn into_sorted(mut self) -> Vec<Group<G>> {
        self.list.sort_by(|a, b| a.labels.cmp(&b.labels));
        self.list
    }

    fn find_or_insert(
        &mut self,
        mut hash: u64,
        matches: impl Fn(&Labels) -> bool,
        labels: impl FnOnce() -> Labels,
        drop_name: bool,
        new: impl FnOnce() -> G,
    ) -> &mut G {
        let index = loop {
            match self.indexes.get(&hash) {
                Some(index) if matches(&self.list[*index].labels) => break *index,
                Some(_) => hash = hash.wrapping_add(1),
                None => {
                    self.indexes.insert(hash, self.list.len());
                    self.list.push(Group {
                        labels: labels(),
                        drop_name: false,
                        state: new(),
                    });
                    break self.list.len() - 1;
                }
            }
        };
        let group = &mut self.list[index];
        group.drop_name |= drop_name;
        &mut group.state
    }
}

fn hash<'l>(labels: impl Iterator<Item = (&'l str, &'l str)>) -> u64 {
    let mut hasher = FixedState::default().build_hasher();
    for (name, value) in labels {
        hasher.write(name.as_bytes());
        hasher.write(value.as_bytes());
    }
    hasher.finish()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_group_is_found_by_its_labels_and_by_those_of_a_series() {
        let series = Labels::from_pairs([("__name__", "x"), ("a", "1"), ("b", "2")]);
        for grouping in [
            Grouping::By(vec![]),
            Grouping::By(vec!["b".to_owned(), "c".to_owned()]),
            Grouping::Without(vec!["a".to_owned()]),
        ] {
            let mut groups = Groups::new();
            *groups.of_series(&grouping, &series, false, || 0) += 1;
            let labels = group_labels(&grouping, &series);
            *groups.of_labels(labels.clone(), true, || 0) += 1;
            let [group] = &groups.list[..] else {
                panic!("{} groups", groups.list.len());
            };
            assert_eq!(
                (&group.labels, group.drop_name, group.state),
                (&labels, true, 2)
            );
        }
    }
}
