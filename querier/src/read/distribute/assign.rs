//! Decides which ingester reads each group of a selection, and whether it aggregates the group.
use std::{collections::BTreeMap, sync::Arc};

use cluster::{Division, Picks};
use foldhash::HashMap;
use merge::Sharing;
use model::{
    DynSort as _, GroupContent, GroupKey, GroupSlice, GroupSummary, InstanceHash, LabelSetHash,
    Millis, NodeId, SummaryOptions, TimeRange,
};
use smallvec::{SmallVec, smallvec};

use crate::read::explain::Handling;

/// Sending a series from all replicas takes about as long as reading this many for their digests.
pub(super) const SEND_COST: u64 = 8;
/// Another call to the ingesters takes about as long as reading this many series.
pub(super) const CALL_COST: u64 = 1000;
/// An ingester reads a bundle as a whole, on one thread. So the querier merges bundles of more groups, and for a longer range it first tries to
/// tell the groups apart by their label sets.
const MAX_BUNDLE: usize = 16;
const MAX_BUNDLED_RANGE: Millis = Millis::from_seconds(8 * 86_400);

/// Some replicas of a group. There are mostly two, and a query has thousands of groups.
type Nodes = SmallVec<[NodeId; 4]>;

/// What the ingesters have reported about one selection.
#[derive(Debug, Default)]
pub(super) struct Survey {
    selection: usize,
    groups: HashMap<GroupKey, Group>,
    /// What ingesters have reported in place of other groups, of this selection or of its join.
    picks: Vec<(NodeId, Picks)>,
    /// The content of the last summary. Those of a single ingester are all the same.
    last_content: Option<Arc<GroupContent>>,
    instances: Sharing,
    /// Exists while the label sets of all groups are known.
    label_sets: Option<Sharing>,
    /// The labels by which a nested aggregation groups the series first. Exists while the groupings of all groups are known.
    groupings: Option<(Vec<String>, Sharing)>,
}

/// A group in a selection, and the replicas from which it can be read.
#[derive(Clone, Debug)]
pub(super) struct Group {
    pub(super) key: GroupKey,
    selection: usize,
    pub(super) handling: Handling,
    /// Set if the group must be aggregated together with the others that have this value.
    bundle: Option<GroupKey>,
    /// The same for all groups that may share series, also if no ingester can aggregate them.
    pub(super) family: GroupKey,
    /// Whether no other group contributes to its results of the inner one of two nested aggregations.
    is_nested: bool,
    pub(super) n_series: u64,
    replicas: SmallVec<[(NodeId, Arc<GroupContent>); 2]>,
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
    is_nested: bool,
    pub(super) groups: Vec<Group>,
}

impl Job {
    /// Returns the selection of the groups. For an aggregated join, that is any of its sides.
    pub(super) fn selection(&self) -> usize {
        self.groups[0].selection
    }

    pub(super) fn keys(&self) -> Vec<GroupKey> {
        keys(&self.groups).collect()
    }

    pub(super) fn n_series(&self) -> u64 {
        self.groups.iter().map(|group| group.n_series).sum()
    }

    pub(super) fn division(&self) -> Division {
        let runs = self.groups.chunk_by(|a, b| a.bundle == b.bundle);
        let bundles = runs.take_while(|run| run[0].is_bundled());
        Division {
            bundle_sizes: bundles.map(|run| keys(run).count() as u32).collect(),
            is_nested: self.is_nested,
        }
    }
}

/// Iterates over the distinct keys of `groups`, in which the sides of a join follow each other.
fn keys(groups: &[Group]) -> impl Iterator<Item = GroupKey> {
    (groups.chunk_by(|a, b| a.key == b.key)).map(|sides| sides[0].key)
}

impl Survey {
    pub(super) fn new(
        selection: usize,
        options: SummaryOptions,
        grouping_labels: Option<Vec<String>>,
    ) -> Self {
        Self {
            selection,
            groupings: grouping_labels.map(|names| (names, Sharing::default())),
            label_sets: options.with_label_sets.then(Sharing::default),
            ..Self::default()
        }
    }

    /// Adds the groups that can be read from the ingester `node`.
    pub(super) fn add_summaries(&mut self, node: NodeId, summaries: Vec<GroupSummary>) {
        self.groups.reserve(summaries.len());
        self.instances.reserve(summaries.len());
        for summary in summaries {
            self.add_summary(node, summary);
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
        self.groupings.take_if(|_| summary.groupings.is_empty());
        if let Some((_, groupings)) = &mut self.groupings {
            groupings.add(summary.group, summary.groupings.iter().map(|hash| hash.0));
        }
        self.last_content.take_if(|last| **last != summary.content);
        let content = Arc::clone(
            self.last_content
                .get_or_insert_with(|| Arc::new(summary.content)),
        );
        let group = self.group(summary.group);
        group.n_series = group.n_series.max(summary.n_series);
        group.replicas.push((node, content));
    }

    /// Adds a group of which the querier has a replica already.
    pub(super) fn add_slice(&mut self, slice: &GroupSlice) {
        let all = slice.series.iter().map(|series| &series.labels);
        self.instances.add(
            slice.group,
            all.clone().map(|labels| InstanceHash::of(labels).0),
        );
        if let Some((names, groupings)) = &mut self.groupings {
            let hash = |labels| LabelSetHash::of_some(labels, names).0;
            groupings.add(slice.group, all.clone().map(hash));
        }
        if let Some(label_sets) = &mut self.label_sets {
            label_sets.add(slice.group, all.map(|labels| LabelSetHash::of(labels).0));
        }
        self.group(slice.group).handling = Handling::SmallSelection;
    }

    pub(super) fn add_picks(&mut self, node: NodeId, picks: Picks) {
        self.picks.push((node, picks));
    }

    pub(super) fn take_picks(&mut self) -> Vec<(NodeId, Picks)> {
        std::mem::take(&mut self.picks)
    }

    pub(super) fn has_group(&self, key: GroupKey) -> bool {
        self.groups.contains_key(&key)
    }

    pub(super) fn has_instance(&self, instance: InstanceHash) -> bool {
        self.instances.has(instance.0)
    }

    fn group(&mut self, key: GroupKey) -> &mut Group {
        self.groups.entry(key).or_insert(Group {
            key,
            selection: self.selection,
            handling: Handling::Aggregated,
            bundle: None,
            family: key,
            is_nested: false,
            n_series: 0,
            replicas: SmallVec::new(),
        })
    }

    /// Returns the groups of a selection, or of the `sides` of a join, with their replicas on the ingesters that `has_answered` in full.
    pub(super) fn groups(
        sides: Vec<Self>,
        may_aggregate: bool,
        has_answered: impl Fn(NodeId) -> bool,
    ) -> Vec<Group> {
        let (is_join, mut groups) = (sides.len() > 1, Vec::new());
        let mut sharings = sides.into_iter().map(|mut side| {
            if let Some((_, groupings)) = &mut side.groupings {
                for group in side.groups.values_mut() {
                    group.is_nested = groupings.bundle_of(group.key).is_none();
                }
            }
            groups.extend(side.groups.into_values());
            side.label_sets.unwrap_or(side.instances)
        });
        let mut sharing = sharings.next().unwrap_or_default();
        sharings.for_each(|other| sharing.add_all(other));
        groups.dyn_sort_by_key(|group| group.key);
        let decide = |mut group: Group| {
            group.replicas.retain(|(node, _)| has_answered(*node));
            group.bundle = sharing
                .bundle_of(group.key)
                .or(is_join.then_some(group.key));
            group.family = group.bundle.unwrap_or(group.key);
            group.handling = if group.handling == Handling::SmallSelection {
                Handling::SmallSelection
            } else if group.best_replicas().is_empty() {
                Handling::ReplicasDiffer
            } else if !may_aggregate {
                Handling::SamplesNeeded
            } else {
                Handling::Aggregated
            };
            group
        };
        let units = units(groups.into_iter().map(decide).collect());
        units.into_iter().flat_map(|unit| unit.groups).collect()
    }
}

impl Group {
    fn is_bundled(&self) -> bool {
        self.bundle.is_some()
    }

    /// Returns the ingesters whose replica is the result of merging all replicas.
    fn best_replicas(&self) -> Nodes {
        let is_best =
            |own: &GroupContent| self.replicas.iter().all(|(_, other)| own.includes(other));
        let best = self.replicas.iter().filter(|(_, own)| is_best(own));
        best.map(|(node, _)| *node).collect()
    }

    /// Returns the ingesters whose replica no other one includes. Of equal replicas, that is the first by `order`.
    fn needed_replicas<K: Ord>(&self, order: impl Fn(&NodeId) -> K) -> Nodes {
        let is_needed = |(node, own): &&(NodeId, Arc<GroupContent>)| {
            !self.replicas.iter().any(|(rival, other)| {
                other.includes(own) && (order(rival) < order(node) || !own.includes(other))
            })
        };
        self.replicas
            .iter()
            .filter(is_needed)
            .map(|(node, _)| *node)
            .collect()
    }

    /// Returns the group without the replica of `node`.
    pub(super) fn without(&self, node: NodeId) -> Self {
        let mut rest = self.clone();
        rest.replicas.retain(|(other, _)| *other != node);
        rest
    }
}

/// Returns true if comparing the selected samples of all `groups` and of `n_picked` more series is cheaper than sending those whose running digests differ.
pub(super) fn needs_exact_digests(groups: &[Group], n_picked: u64) -> bool {
    let is_undecided = |group: &&Group| {
        let mut contents = group.replicas.iter().map(|(_, content)| &**content);
        group.handling == Handling::ReplicasDiffer
            && contents.any(|content| matches!(content, GroupContent::RunningDigest(_)))
    };
    let n_series = |group: &Group| group.n_series;
    let n_undecided: u64 = groups.iter().filter(is_undecided).map(n_series).sum();
    let pushed = groups.iter().filter(|group| group.key.is_pushed());
    n_undecided * SEND_COST > pushed.map(n_series).sum::<u64>() + n_picked + CALL_COST
}

/// Returns true if comparing the label sets of all `groups` and of `n_picked` more series is cheaper than sending those that share an instance.
pub(super) fn needs_label_sets(groups: &[Group], n_picked: u64, range: TimeRange) -> bool {
    let is_long = range.end() - range.start() > MAX_BUNDLED_RANGE;
    let sharing = groups.iter().filter(|group| {
        group.handling == Handling::SharedInstance || (is_long && group.is_bundled())
    });
    sharing.map(|group| group.n_series).sum::<u64>() * SEND_COST
        > groups.iter().map(|group| group.n_series).sum::<u64>() + n_picked + CALL_COST
}

/// A bundle, or a group that stands alone.
struct Unit {
    groups: SmallVec<[Group; 1]>,
    /// The ingesters that have a best replica of each group.
    best: Nodes,
}

/// Puts the groups of each bundle together. If no ingester can aggregate all of them, they stand alone and are sent to the querier.
fn units(groups: Vec<Group>) -> Vec<Unit> {
    let alone = |group: Group| Unit {
        best: group.best_replicas(),
        groups: smallvec![group],
    };
    let (mut units, mut bundles) = (
        Vec::with_capacity(groups.len()),
        BTreeMap::<GroupKey, Vec<Group>>::new(),
    );
    for group in groups {
        match group.bundle {
            Some(bundle) => bundles.entry(bundle).or_default().push(group),
            None => units.push(alone(group)),
        }
    }
    for groups in bundles.into_values() {
        let mut best = groups[0].best_replicas();
        best.retain(|node| {
            groups.iter().all(|group| {
                group.handling == Handling::Aggregated && group.best_replicas().contains(node)
            })
        });
        if !best.is_empty() && keys(&groups).count() <= MAX_BUNDLE {
            units.push(Unit {
                groups: groups.into(),
                best,
            });
            continue;
        }
        for group in groups {
            let handling = match group.handling {
                Handling::Aggregated => Handling::SharedInstance,
                other => other,
            };
            units.push(alone(Group {
                handling,
                bundle: None,
                ..group
            }));
        }
    }
    units
}

/// Assigns each group to one of its best replicas, or to all that add something if there is no best one. Ingesters get about the same number
/// of series, and slow ones as few as possible.
pub(super) fn assign(groups: Vec<Group>, is_slow: impl Fn(NodeId) -> bool) -> Vec<Job> {
    let mut units = units(groups);
    // The groups with a choice come last, to even out the load.
    units.dyn_sort_by_key(|unit| unit.best.len());
    let mut loads: HashMap<NodeId, u64> = HashMap::default();
    let mut jobs: BTreeMap<_, Vec<Group>> = BTreeMap::new();
    for Unit { mut groups, best } in units {
        let order = |node: &NodeId| {
            (
                is_slow(*node),
                loads.get(node).copied(),
                groups[0].key.0 ^ u64::from(node.0),
            )
        };
        let chosen = match best[..] {
            [only] => Some(only),
            _ => best.iter().copied().min_by_key(order),
        };
        let nodes = match chosen {
            Some(node) => smallvec![node],
            None => {
                let needed = groups[0].needed_replicas(order);
                groups[0].handling = Handling::ReplicasDiffer;
                needed
            }
        };
        let is_nested =
            (groups.iter()).all(|group| group.is_nested && group.handling == Handling::Aggregated);
        for (node, group) in nodes
            .into_iter()
            .flat_map(|node| groups.iter().map(move |group| (node, group)))
        {
            *loads.entry(node).or_default() += group.n_series;
            let is_only_copy = !matches!(
                group.handling,
                Handling::SmallSelection | Handling::ReplicasDiffer
            );
            // One job aggregates all sides of a join, but sends the samples of one.
            let sent = (group.handling != Handling::Aggregated).then_some(group.selection);
            let job = (
                node,
                sent.is_none(),
                best.len() > 1,
                is_only_copy,
                is_nested,
                sent,
            );
            jobs.entry(job).or_default().push(group.clone());
        }
    }
    jobs.values_mut()
        .for_each(|groups| groups.dyn_sort_by_key(|group| !group.is_bundled()));
    let job = |((node, is_aggregated, is_replaceable, is_only_copy, is_nested, _), groups)| Job {
        node,
        is_aggregated,
        is_replaceable,
        is_only_copy,
        is_nested,
        groups,
    };
    jobs.into_iter().map(job).collect()
}

#[cfg(test)]
mod tests {
    use model::Labels;

    use super::*;

    /// Returns three groups with one instance on `nodes`, of which the last two differ only in the name of their metric.
    fn groups(lists_label_sets: [bool; 3], nodes: [&[u32]; 3]) -> Vec<Group> {
        let mut survey = Survey::new(
            0,
            SummaryOptions {
                with_label_sets: true,
                ..SummaryOptions::default()
            },
            None,
        );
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
                groupings: Vec::new(),
                content: GroupContent::Digest(1),
            };
            nodes[i]
                .iter()
                .for_each(|node| survey.add_summary(NodeId(*node), summary.clone()));
        }
        Survey::groups(vec![survey], true, |_| true)
    }

    fn handlings(lists_label_sets: [bool; 3]) -> Vec<Handling> {
        groups(lists_label_sets, [&[1], &[2], &[3]])
            .iter()
            .map(|group| group.handling)
            .collect()
    }

    #[test]
    fn groups_that_share_series_are_aggregated_by_an_ingester_that_has_them_all() {
        let all = groups([true; 3], [&[2], &[1, 2], &[2, 3]]);
        let [job] = &assign(all.clone(), |_| false)[..] else {
            panic!("several jobs")
        };
        assert_eq!(
            (job.node, job.is_aggregated, job.division().bundle_sizes),
            (NodeId(2), true, vec![2])
        );
        let others = assign(
            all.iter().map(|group| group.without(job.node)).collect(),
            |_| false,
        );
        assert_eq!(
            Vec::from_iter(others.iter().map(|job| (job.node.0, job.is_aggregated))),
            [(1, false), (3, false)]
        );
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
