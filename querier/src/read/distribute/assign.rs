//! Decides which ingester reads each group of a selection, and whether it aggregates the group.
use std::{collections::BTreeMap, sync::Arc};

use foldhash::{HashMap, HashSet};
use model::{
    GroupContent, GroupKey, GroupSlice, GroupSummary, InstanceHash, LabelSetHash, NodeId,
    SummaryOptions,
};

use crate::read::explain::Handling;

/// Sending a series from all replicas takes about as long as reading this many for their digests.
const SEND_COST: u64 = 8;
/// Another call to the ingesters takes about as long as reading this many series.
const CALL_COST: u64 = 1000;

/// What the ingesters have reported about one selection.
#[derive(Debug, Default)]
pub(super) struct Survey {
    groups: BTreeMap<GroupKey, Group>,
    instances: Sharing,
    /// Exists while the label sets of all groups are known.
    label_sets: Option<Sharing>,
}

/// Finds the groups that have a hash in common with another one.
#[derive(Debug, Default)]
struct Sharing {
    /// The first group with each hash.
    owners: HashMap<u64, GroupKey>,
    groups: HashSet<GroupKey>,
}

/// A group, and the replicas from which it can be read.
#[derive(Clone, Debug)]
pub(super) struct Group {
    pub(super) key: GroupKey,
    pub(super) handling: Handling,
    n_series: u64,
    replicas: Vec<(NodeId, Arc<GroupContent>)>,
}

/// One call to an ingester.
#[derive(Debug)]
pub(super) struct Job {
    pub(super) node: NodeId,
    pub(super) is_aggregated: bool,
    /// Whether other replicas have the same samples of all groups.
    pub(super) is_replaceable: bool,
    /// Whether the querier uses no other replica of the groups, unless it discards the output of this job.
    pub(super) is_only_copy: bool,
    pub(super) groups: Vec<Group>,
}

impl Sharing {
    fn add(&mut self, key: GroupKey, hashes: impl Iterator<Item = u64>) {
        for hash in hashes {
            let owner = *self.owners.entry(hash).or_insert(key);
            if owner != key {
                self.groups.extend([owner, key]);
            }
        }
    }
}

impl Survey {
    pub(super) fn new(options: SummaryOptions) -> Self {
        Self {
            label_sets: options.with_label_sets.then(Sharing::default),
            ..Self::default()
        }
    }

    /// Adds a group that can be read from the ingester `node`.
    pub(super) fn add_summary(&mut self, node: NodeId, summary: GroupSummary) {
        self.instances
            .add(summary.group, summary.instances.iter().map(|hash| hash.0));
        self.label_sets.take_if(|_| summary.label_sets.is_empty());
        if let Some(label_sets) = &mut self.label_sets {
            label_sets.add(summary.group, summary.label_sets.iter().map(|hash| hash.0));
        }
        let group = self.group(summary.group);
        group.n_series = group.n_series.max(summary.n_series);
        group.replicas.push((node, Arc::new(summary.content)));
    }

    /// Adds a group of which the querier has a replica already.
    pub(super) fn add_slice(&mut self, slice: &GroupSlice) {
        let all = slice.series.iter().map(|series| &series.labels);
        self.instances.add(
            slice.group,
            all.clone().map(|labels| InstanceHash::of(labels).0),
        );
        if let Some(label_sets) = &mut self.label_sets {
            label_sets.add(slice.group, all.map(|labels| LabelSetHash::of(labels).0));
        }
        self.group(slice.group).handling = Handling::SmallSelection;
    }

    fn group(&mut self, key: GroupKey) -> &mut Group {
        self.groups.entry(key).or_insert(Group {
            key,
            handling: Handling::Aggregated,
            n_series: 0,
            replicas: Vec::new(),
        })
    }

    /// Returns the groups with their replicas on the ingesters that `has_answered` in full.
    pub(super) fn into_groups(
        self,
        may_aggregate: bool,
        has_answered: impl Fn(NodeId) -> bool,
    ) -> Vec<Group> {
        let sharing = self.label_sets.unwrap_or(self.instances).groups;
        let decide = |mut group: Group| {
            group.replicas.retain(|(node, _)| has_answered(*node));
            group.handling = if group.handling == Handling::SmallSelection {
                Handling::SmallSelection
            } else if group.best_replicas().is_empty() {
                Handling::ReplicasDiffer
            } else if !may_aggregate {
                Handling::SamplesNeeded
            } else if sharing.contains(&group.key) {
                Handling::SharedInstance
            } else {
                Handling::Aggregated
            };
            group
        };
        self.groups.into_values().map(decide).collect()
    }
}

impl Group {
    /// Returns the ingesters whose replica is the result of merging all replicas.
    fn best_replicas(&self) -> Vec<NodeId> {
        let is_best =
            |own: &GroupContent| self.replicas.iter().all(|(_, other)| own.includes(other));
        let best = self.replicas.iter().filter(|(_, own)| is_best(own));
        best.map(|(node, _)| *node).collect()
    }

    /// Returns the group without the replica of `node`.
    pub(super) fn without(&self, node: NodeId) -> Self {
        let mut rest = self.clone();
        rest.replicas.retain(|(other, _)| *other != node);
        rest
    }

    /// Returns the group without the replicas that are equal to that of `node`.
    pub(super) fn without_copies(&self, node: NodeId) -> Self {
        let own = self.replicas.iter().find(|(other, _)| *other == node);
        let mut rest = self.clone();
        rest.replicas
            .retain(|(_, other)| own.is_none_or(|(_, own)| own != other));
        rest
    }
}

/// Returns true if comparing the selected samples of all `groups` is cheaper than sending those whose running digests differ.
pub(super) fn needs_exact_digests(groups: &[Group]) -> bool {
    let is_undecided = |group: &&Group| {
        let mut contents = group.replicas.iter().map(|(_, content)| &**content);
        group.handling == Handling::ReplicasDiffer
            && contents.any(|content| matches!(content, GroupContent::RunningDigest(_)))
    };
    let n_series = |group: &Group| group.n_series;
    let n_undecided: u64 = groups.iter().filter(is_undecided).map(n_series).sum();
    let pushed = groups.iter().filter(|group| group.key.is_pushed());
    n_undecided * SEND_COST > pushed.map(n_series).sum::<u64>() + CALL_COST
}

/// Returns true if comparing the label sets of all `groups` is cheaper than sending those that share an instance.
pub(super) fn needs_label_sets(groups: &[Group]) -> bool {
    let sharing = groups
        .iter()
        .filter(|group| group.handling == Handling::SharedInstance);
    sharing.map(|group| group.n_series).sum::<u64>() * SEND_COST
        > groups.iter().map(|group| group.n_series).sum::<u64>() + CALL_COST
}

/// Assigns each group to one of its best replicas, or to all replicas if there is no best one. Ingesters get about the same number
/// of series, and slow ones as few as possible.
pub(super) fn assign(groups: Vec<Group>, is_slow: impl Fn(NodeId) -> bool) -> Vec<Job> {
    let mut groups: Vec<_> = groups
        .into_iter()
        .map(|group| (group.best_replicas(), group))
        .collect();
    // The groups with a choice come last, to even out the load.
    groups.sort_by_key(|(best, _)| best.len());
    let mut loads: HashMap<NodeId, u64> = HashMap::default();
    let mut jobs: BTreeMap<_, Vec<Group>> = BTreeMap::new();
    for (best, mut group) in groups {
        let order = |node: &NodeId| {
            (
                is_slow(*node),
                loads.get(node).copied(),
                group.key.0 ^ u64::from(node.0),
            )
        };
        let nodes = match best.iter().copied().min_by_key(order) {
            Some(node) => vec![node],
            None => {
                group.handling = Handling::ReplicasDiffer;
                group.replicas.iter().map(|(node, _)| *node).collect()
            }
        };
        for node in nodes {
            *loads.entry(node).or_default() += group.n_series;
            let is_only_copy = !matches!(
                group.handling,
                Handling::SmallSelection | Handling::ReplicasDiffer
            );
            let job = (
                node,
                group.handling == Handling::Aggregated,
                best.len() > 1,
                is_only_copy,
            );
            jobs.entry(job).or_default().push(group.clone());
        }
    }
    let job = |((node, is_aggregated, is_replaceable, is_only_copy), groups)| Job {
        node,
        is_aggregated,
        is_replaceable,
        is_only_copy,
        groups,
    };
    jobs.into_iter().map(job).collect()
}

#[cfg(test)]
mod tests {
    use model::Labels;

    use super::*;

    /// Returns the handling of three groups with one instance, of which the last two differ only in the name of their metric.
    fn handlings(lists_label_sets: [bool; 3]) -> Vec<Handling> {
        let mut survey = Survey::new(SummaryOptions {
            with_label_sets: true,
            ..SummaryOptions::default()
        });
        for (i, (name, cluster)) in [("a", "east"), ("a", "west"), ("b", "west")]
            .into_iter()
            .enumerate()
        {
            let labels = Labels::from_pairs([
                ("__name__", name),
                ("cluster", cluster),
                ("instance", "node"),
            ]);
            let summary = GroupSummary {
                group: GroupKey(i as u64),
                n_series: 1,
                instances: vec![InstanceHash::of(&labels)],
                label_sets: Vec::from_iter(lists_label_sets[i].then(|| LabelSetHash::of(&labels))),
                content: GroupContent::Digest(1),
            };
            survey.add_summary(NodeId(1), summary);
        }
        survey
            .into_groups(true, |_| true)
            .iter()
            .map(|group| group.handling)
            .collect()
    }

    #[test]
    fn label_sets_tell_groups_apart_only_if_all_ingesters_list_them() {
        use Handling::{Aggregated, SharedInstance};
        assert_eq!(
            handlings([true; 3]),
            [Aggregated, SharedInstance, SharedInstance]
        );
        assert_eq!(handlings([true, false, true]), [SharedInstance; 3]);
    }
}
