//! Groups the series of two vectors by the labels that they are matched on.
use model::{Labels, LabelsBuffer};

use crate::{
    ast::{Grouping, VectorMatching},
    eval::label_map::{LabelMap, group_key},
};

/// Returns the labels that must be equal on both sides for series to match.
pub(super) fn match_labels(matching: &VectorMatching, labels: &Labels) -> Labels {
    group_key(&grouping(matching), labels, &mut LabelsBuffer::default()).to_labels()
}

fn grouping(matching: &VectorMatching) -> Grouping {
    let names = matching.labels.clone();
    if matching.on {
        Grouping::By(names)
    } else {
        Grouping::Without(names)
    }
}

/// The match groups of an operator, each with a state of type `G`.
pub(super) struct MatchGroups<G> {
    grouping: Grouping,
    pub(super) states: LabelMap<G>,
    buffer: LabelsBuffer,
}

impl<G> MatchGroups<G> {
    pub(super) fn new(matching: &VectorMatching) -> Self {
        Self {
            grouping: grouping(matching),
            states: LabelMap::default(),
            buffer: LabelsBuffer::default(),
        }
    }

    /// Returns the group of a series with `labels`, if it exists.
    pub(super) fn get(&mut self, labels: &Labels) -> Option<&mut G> {
        self.states
            .get(&group_key(&self.grouping, labels, &mut self.buffer))
    }

    /// Returns the group of a series with `labels`. If needed, `new` creates it from its number.
    pub(super) fn get_or_insert_with(
        &mut self,
        labels: &Labels,
        new: impl FnOnce(usize) -> G,
    ) -> &mut G {
        let (key, number) = (
            group_key(&self.grouping, labels, &mut self.buffer),
            self.states.len(),
        );
        self.states.get_or_insert_with(key, || new(number))
    }
}
