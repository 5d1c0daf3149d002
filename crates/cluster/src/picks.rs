//! To **pick** a group is to read it in the first call of a query, before the querier has compared its replicas.
//!
//! An ingester picks the groups that the querier would probably assign to it. The querier uses the result only if no ingester contradicts
//! that guess, so [`PickRule`] decides what a query costs, and never what it returns. `docs/internals/queries.md` has the protocol.
use std::hash::BuildHasher as _;

use foldhash::{HashMap, HashMapExt as _, quality::FixedState};
use hashring::{MIN_SHARED_INTERVAL, Replicas};
use model::{GroupContent, GroupKey, GroupSummary, InstanceHash, Millis, NodeId, Outcome, RowRun};
use proto::v1;

use crate::SentQuery;

/// Allows an ingester to pick groups.
#[derive(Clone, Debug, Default)]
pub struct PickRequest {
    /// The selections in which groups may be picked. Each entry has one selection, or the sides of an aggregated join.
    pub units: Vec<Vec<usize>>,
    /// The query, if some of these selections are aggregated.
    pub query: Option<SentQuery>,
    /// Whether the series of the other selections may be thinned.
    pub is_thinned: bool,
    /// Whether the range is so old that the replicas of a group probably have the same samples.
    pub is_settled: bool,
    /// The keys of groups and the hashes of instances for which picks have failed lately, ascending.
    pub contested: Vec<u64>,
}

/// What an ingester reports of some groups of a unit, in place of their summaries.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Picks {
    /// The groups that it reads, ascending, each with a hash of its content.
    pub groups: Vec<(GroupKey, u64)>,
    /// The instances of these groups. Each belongs to only one group of this ingester.
    pub instances: Vec<InstanceHash>,
    /// The number of their series.
    pub n_series: u64,
    /// The groups that it expects another replica to pick with the same hash.
    pub copies: Vec<(GroupKey, u64)>,
}

/// Guesses who reads a group. Replicas with the same content arrive at the same guess.
#[derive(Clone, Copy, Debug)]
pub struct PickRule<'a> {
    /// What the querier allows.
    pub request: &'a PickRequest,
    /// The ingesters to which replicas leave their copies.
    pub writers: &'a [NodeId],
    /// The replicas of each shard.
    pub replicas: &'a Replicas,
}

/// What the summaries of a group in all sides of a unit have in common.
struct Candidate {
    reader: Option<NodeId>,
    content: u64,
}

impl PickRule<'_> {
    /// Returns the ingester that should pick a group, or `None` if the querier should compare its replicas.
    pub fn reader(&self, summary: &GroupSummary) -> Option<NodeId> {
        let is_contested = |hash: u64| self.request.contested.binary_search(&hash).is_ok();
        if is_contested(summary.group.0) || summary.instances.iter().any(|one| is_contested(one.0))
        {
            return None;
        }

        let mut replicas = self.replicas.of(summary.group.shard());
        let n_replicas = replicas.clone().count();
        if n_replicas <= 1 {
            return replicas.next();
        }

        if let GroupContent::Rows(runs) = &summary.content {
            runs.iter().all(is_shipped).then_some(())?;
            let writer = runs.first()?.stamp.node;
            let has_all = runs.iter().all(|run| run.stamp.node == writer);
            let are_copies_left = replicas.clone().all(|node| self.writers.contains(&node));
            if has_all && are_copies_left && replicas.clone().any(|node| node == writer) {
                return Some(writer);
            }
        }

        let choice = summary.group.0 as usize % n_replicas;
        replicas.nth(choice).filter(|_| self.request.is_settled)
    }
}

/// Returns true if one ingester has scraped these rows for all replicas. Otherwise, each may have rows of its own.
fn is_shipped(run: &RowRun) -> bool {
    run.stamp.outcome == Outcome::Success
        && (run.interval == Millis::ZERO || run.interval >= MIN_SHARED_INTERVAL)
}

impl Picks {
    /// Removes the summaries of the groups that have a `reader` from the `sides` of a unit, and returns what the ingester `own` reports instead.
    ///
    /// Groups that may have series in common keep their summaries.
    pub fn take(
        sides: &mut [&mut Vec<GroupSummary>],
        own: NodeId,
        reader: impl Fn(&GroupSummary) -> Option<NodeId>,
    ) -> Self {
        let candidates = candidates(sides, reader);
        let mut picks = Self::default();
        for summaries in sides {
            summaries.retain(|summary| {
                let Candidate { reader, content } = candidates[&summary.group];
                if reader == Some(own) {
                    picks.groups.push((summary.group, content));
                    picks.instances.extend(&summary.instances);
                    picks.n_series += summary.n_series;
                } else if reader.is_some() {
                    picks.copies.push((summary.group, content));
                }
                reader.is_none()
            });
        }
        picks.groups.sort_unstable();
        picks.groups.dedup();
        picks
    }
}

fn candidates(
    sides: &[&mut Vec<GroupSummary>],
    reader: impl Fn(&GroupSummary) -> Option<NodeId>,
) -> HashMap<GroupKey, Candidate> {
    let n_groups = sides.iter().map(|side| side.len()).max().unwrap_or(0);
    let mut candidates = HashMap::with_capacity(n_groups);
    let mut first_groups = HashMap::with_capacity(n_groups);
    for (side, summaries) in sides.iter().enumerate() {
        for summary in summaries.iter() {
            let (key, reader) = (summary.group, reader(summary));
            let candidate = (candidates.entry(key)).or_insert(Candidate { reader, content: 0 });
            candidate.reader = candidate.reader.filter(|_| candidate.reader == reader);
            candidate.content =
                FixedState::default().hash_one((candidate.content, side, &summary.content));

            for instance in &summary.instances {
                let first = *first_groups.entry(*instance).or_insert(key);
                for sharing in [first, key].into_iter().filter(|_| first != key) {
                    (candidates.entry(sharing)).and_modify(|candidate| candidate.reader = None);
                }
            }
        }
    }
    candidates
}

impl From<&PickRequest> for v1::PickRequest {
    fn from(request: &PickRequest) -> Self {
        let unit = |sides: &Vec<usize>| v1::pick_request::Unit {
            selections: sides.iter().map(|side| *side as u32).collect(),
        };
        Self {
            units: request.units.iter().map(unit).collect(),
            query: request.query.as_ref().map(SentQuery::message),
            is_thinned: request.is_thinned,
            is_settled: request.is_settled,
            contested: request.contested.clone(),
        }
    }
}

impl From<v1::PickRequest> for PickRequest {
    fn from(message: v1::PickRequest) -> Self {
        let unit = |unit: v1::pick_request::Unit| {
            Vec::from_iter(unit.selections.into_iter().map(|side| side as usize))
        };
        Self {
            units: message.units.into_iter().map(unit).collect(),
            query: message.query.map(SentQuery::Encoded),
            is_thinned: message.is_thinned,
            is_settled: message.is_settled,
            contested: message.contested,
        }
    }
}

impl From<Picks> for v1::Picks {
    fn from(picks: Picks) -> Self {
        let flat = |pairs: Vec<(GroupKey, u64)>| {
            Vec::from_iter((pairs.into_iter()).flat_map(|(key, content)| [key.0, content]))
        };
        Self {
            groups: flat(picks.groups),
            instances: picks.instances.into_iter().map(|hash| hash.0).collect(),
            n_series: picks.n_series,
            copies: flat(picks.copies),
        }
    }
}

impl From<v1::Picks> for Picks {
    fn from(message: v1::Picks) -> Self {
        let pairs = |flat: Vec<u64>| {
            let (pairs, _) = flat.as_chunks();
            Vec::from_iter((pairs.iter()).map(|[key, content]| (GroupKey(*key), *content)))
        };
        Self {
            groups: pairs(message.groups),
            instances: message.instances.into_iter().map(InstanceHash).collect(),
            n_series: message.n_series,
            copies: pairs(message.copies),
        }
    }
}

#[cfg(test)]
mod tests {
    use std::{num::NonZeroU16, sync::Arc};

    use hashring::{Health, Member, ShardMap, Topology, place};
    use model::{ReplicationFactor, Stamp, Timestamp, TimestampRules};

    use super::*;

    const BOTH: [NodeId; 2] = [NodeId(1), NodeId(2)];

    /// Returns rows of the ingester `node` that are `seconds` apart.
    fn run(node: u32, outcome: Outcome, seconds: i64) -> RowRun {
        RowRun {
            first: Timestamp::default(),
            interval: Millis::from_seconds(seconds),
            n_rows: 2,
            stamp: Stamp {
                outcome,
                epoch: 1,
                rank: 0,
                node: NodeId(node),
                timestamps: TimestampRules::NONE,
            },
            is_in_range: true,
        }
    }

    /// Returns the readers of the groups 0 and 1 with this `content`, in the present and in settled data.
    fn readers(content: GroupContent, writers: &[NodeId], copies: u8) -> [[Option<u32>; 2]; 2] {
        let members = BOTH.map(|node| Member {
            node,
            weight: NonZeroU16::MIN,
            zone: String::new(),
            health: Health::Active,
        });
        let topology = Topology::new(ReplicationFactor::new(copies).unwrap(), members.clone());
        let map = Arc::new(place(&topology, &ShardMap::empty()));
        let replicas = &Replicas::new(map, members.into());
        [false, true].map(|is_settled| {
            let request = &PickRequest {
                is_settled,
                ..PickRequest::default()
            };
            let rule = PickRule {
                request,
                writers,
                replicas,
            };
            let mut readers = [0, 1].map(|key| {
                let reader = rule.reader(&GroupSummary {
                    group: GroupKey(key),
                    n_series: 1,
                    instances: Vec::new(),
                    label_sets: Vec::new(),
                    groupings: Vec::new(),
                    content: content.clone(),
                });
                reader.map(|node| node.0)
            });
            readers.sort_unstable();
            readers
        })
    }

    #[test]
    fn a_group_is_picked_by_its_writer_by_its_only_replica_or_when_it_has_settled() {
        use GroupContent::{Digest, Rows};
        let (nobody, in_turns) = ([None; 2], [Some(1), Some(2)]);
        let written = run(2, Outcome::Success, 15);
        assert_eq!(readers(Rows(vec![written]), &BOTH, 2), [[Some(2); 2]; 2]);

        let taken_over = vec![written, run(1, Outcome::Success, 15)];
        let relayed = vec![run(3, Outcome::Success, 15)];
        for (content, writers) in [
            (Rows(vec![written]), &BOTH[1..]),
            (Rows(taken_over), &BOTH),
            (Rows(relayed), &BOTH),
            (Digest(1), &BOTH),
        ] {
            assert_eq!(readers(content, writers, 2), [nobody, in_turns]);
        }

        for own in [run(2, Outcome::Failed, 15), run(2, Outcome::Success, 1)] {
            assert_eq!(readers(Rows(vec![own]), &BOTH, 2), [nobody; 2]);
            let [present, settled] = readers(Rows(vec![own]), &[], 1);
            assert!(present == settled && present[0].is_some());
        }
    }
}
