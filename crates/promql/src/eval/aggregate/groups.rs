//! Maps series to the groups of an aggregation.
use model::{Labels, LabelsBuffer};

use crate::{
    ast::Grouping,
    eval::{
        label_map::{LabelMap, group_key},
        merge::is_metadata_label,
    },
    plan::ResultOrder,
};

/// Returns the labels of the group that a series with `labels` belongs to.
pub(super) fn group_labels(grouping: &Grouping, labels: &Labels) -> Labels {
    group_key(grouping, labels, &mut LabelsBuffer::default()).to_labels()
}

/// Returns whether series are grouped regardless of the metric's name, type and unit.
pub(super) fn ignores_metadata(grouping: &Grouping) -> bool {
    match grouping {
        Grouping::By(names) => !names.iter().any(|name| is_metadata_label(name)),
        Grouping::Without(_) => true,
    }
}

/// The groups of an aggregation, each with a state of type `G`.
pub(super) struct Groups<G> {
    /// The [`Group::drop_name`] and the state of each group.
    states: LabelMap<(bool, G)>,
    buffer: LabelsBuffer,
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
            states: LabelMap::default(),
            buffer: LabelsBuffer::default(),
        }
    }

    pub(super) fn len(&self) -> usize {
        self.states.len()
    }

    /// Returns the state of the group that has exactly `labels`, created by `new` if needed.
    pub(super) fn of_labels(
        &mut self,
        labels: Labels,
        drop_name: bool,
        new: impl FnOnce() -> G,
    ) -> &mut G {
        let (is_marked, state) = self.states.get_or_insert_with(labels, || (false, new()));
        *is_marked |= drop_name;
        state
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
        let key = group_key(grouping, labels, &mut self.buffer);
        let (is_marked, state) = self.states.get_or_insert_with(key, || (false, new()));
        *is_marked |= drop_name;
        state
    }

    /// Returns the groups in the order of their first series.
    pub(super) fn into_list(self) -> impl Iterator<Item = Group<G>> {
        self.states.into_entries(false).map(Group::of)
    }

    /// Returns the groups. They are sorted by labels if a result with `order` may show where their series are stored.
    pub(super) fn into_ordered(self, order: ResultOrder) -> impl Iterator<Item = Group<G>> {
        self.states
            .into_entries(order == ResultOrder::ByOperators)
            .map(Group::of)
    }
}

impl<G> Group<G> {
    fn of((labels, (drop_name, state)): (Labels, (bool, G))) -> Self {
        Self {
            labels,
            drop_name,
            state,
        }
    }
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
            let groups = Vec::from_iter(groups.into_list());
            let [group] = &groups[..] else {
                panic!("{} groups", groups.len());
            };
            assert_eq!(
                (&group.labels, group.drop_name, group.state),
                (&labels, true, 2)
            );
        }
    }
}
