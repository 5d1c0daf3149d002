//! What each discovery section of a job contributes to its targets.
use std::sync::Arc;

use config::{Discovery, TargetGroup};

use super::Groups;

/// One discovery section of a job.
pub(super) struct Section {
    /// Stands for the mechanism and the position among its sections, so that it outlasts edits and leaders. Ingesters store it.
    pub(super) number: u32,
    /// Whether its provider has not reported yet.
    pub(super) is_pending: bool,
    /// The groups of its provider. Until there are any, those of the sections that it has replaced.
    pub(super) groups: Vec<Arc<Vec<TargetGroup>>>,
    discovery: Discovery,
}

impl Section {
    /// Returns the sections `all` with the groups that their providers have `found`. The job had the sections `before`.
    pub(super) fn all(all: &[Discovery], found: Vec<Groups>, before: &[Self]) -> Vec<Self> {
        let carried_over =
            |discovery: &Discovery| match before.iter().find(|old| old.discovery == *discovery) {
                Some(same) => same.groups.clone(),
                None => before
                    .iter()
                    .filter(|old| !all.contains(&old.discovery))
                    .flat_map(|old| old.groups.clone())
                    .collect(),
            };
        let sections = all
            .iter()
            .zip(found)
            .enumerate()
            .map(|(index, (discovery, groups))| {
                let n_earlier = all[..index]
                    .iter()
                    .filter(|other| mechanism(other) == mechanism(discovery))
                    .count();
                Self {
                    number: (n_earlier as u32) << 8 | mechanism(discovery),
                    is_pending: groups.is_none(),
                    groups: groups.map_or_else(|| carried_over(discovery), |groups| vec![groups]),
                    discovery: discovery.clone(),
                }
            });
        sections.collect()
    }

    /// Returns whether the groups are identical. Only pointers are compared.
    pub(super) fn has_groups_of(&self, other: &Self) -> bool {
        self.groups
            .iter()
            .map(Arc::as_ptr)
            .eq(other.groups.iter().map(Arc::as_ptr))
    }
}

const fn mechanism(discovery: &Discovery) -> u32 {
    match discovery {
        Discovery::Static(_) => 1,
        Discovery::File(_) => 2,
        Discovery::Kubernetes(_) => 3,
        Discovery::Http(_) => 4,
        Discovery::Dns(_) => 5,
        Discovery::Consul(_) => 6,
        Discovery::Docker(_) => 7,
        Discovery::Polled(_) => 8,
        Discovery::Unsupported { .. } => 9,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_new_section_carries_the_groups_of_a_replaced_one_until_it_reports() {
        let mut sections = Vec::new();
        // Each letter is a section. Capital ones have reported.
        let mut n_groups_after = |letters: &str| {
            let discovery = |letter: char| Discovery::Unsupported {
                field: letter.to_lowercase().collect(),
                line: 1,
            };
            let found = letters
                .chars()
                .map(|letter| letter.is_uppercase().then(Arc::default));
            sections = Section::all(
                &Vec::from_iter(letters.chars().map(discovery)),
                found.collect(),
                &sections,
            );
            Vec::from_iter(sections.iter().map(|section| section.groups.len()))
        };
        assert_eq!(n_groups_after("ABs"), [1, 1, 0]);
        assert_eq!(n_groups_after("cs"), [2, 0]);
        assert_eq!(n_groups_after("cs"), [2, 0]);
        assert_eq!(n_groups_after("Cs"), [1, 0]);
        assert_eq!(n_groups_after("s"), [0]);
    }
}
