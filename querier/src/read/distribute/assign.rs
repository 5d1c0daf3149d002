//! Decides which ingester reads each group of a selection, and whether it aggregates the group.
use std::{collections::BTreeMap, sync::Arc};

use foldhash::{HashMap, HashSet};
use model::{GroupContent, GroupKey, GroupSlice, GroupSummary, InstanceHash, NodeId};

use crate::read::explain::Handling;

/// Sending a series from all replicas takes about as long as reading this many for their digests.
const SEND_COST: u64 = 8;
/// Another call to the ingesters takes about as long as reading this many series.
const CALL_COST: u64 = 1000;

/// What the ingesters have reported about one selection.
#[derive(Debug, Default)]
pub(super) struct Survey {
    groups: BTreeMap<GroupKey, Group>,
    /// The first group with each instance.
    owners: HashMap<InstanceHash, GroupKey>,
    /// The groups that have an instance in common with another one.
    sharing: HashSet<GroupKey>,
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

impl Survey {
    /// Adds a group that can be read from the ingester `node`.
    pub(super) fn add_summary(&mut self, node: NodeId, summary: GroupSummary) {
        let group = self.group(summary.group, summary.instances);
        group.n_series = group.n_series.max(summary.n_series);
        group.replicas.push((node, Arc::new(summary.content)));
    }

    /// Adds a group of which the querier has a replica already.
    pub(super) fn add_slice(&mut self, slice: &GroupSlice) {
        let instances = slice
            .series
            .iter()
            .map(|series| InstanceHash::of(&series.labels));
        self.group(slice.group, instances).handling = Handling::SmallSelection;
    }

    fn group(
        &mut self,
        key: GroupKey,
        instances: impl IntoIterator<Item = InstanceHash>,
    ) -> &mut Group {
        for instance in instances {
            let owner = *self.owners.entry(instance).or_insert(key);
            if owner != key {
                self.sharing.extend([owner, key]);
            }
        }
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
        let decide = |mut group: Group| {
            group.replicas.retain(|(node, _)| has_answered(*node));
            group.handling = if group.handling == Handling::SmallSelection {
                Handling::SmallSelection
            } else if group.best_replicas().is_empty() {
                Handling::ReplicasDiffer
            } else if !may_aggregate {
                Handling::SamplesNeeded
            } else if self.sharing.contains(&group.key) {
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
