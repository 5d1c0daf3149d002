//! Times, clusters and answers for unit tests.
use std::{num::NonZeroU16, sync::Arc};

use cluster::Cluster;
use coverage::{Coverage, Lifetime, ShardSet, ShardTimes};
use hashring::{Health, Member, Replicas, ShardMap, Topology, place};
use model::{NodeId, ReplicationFactor, TimeRange, Timestamp};

use crate::read::Answers;

pub(crate) fn at(millis: i64) -> Timestamp {
    Timestamp::from_millis(millis)
}

pub(crate) fn range(start: i64, end: i64) -> TimeRange {
    TimeRange::new(at(start), at(end)).unwrap()
}

/// Returns a cluster of the ingesters `nodes`, which were always members.
pub(crate) fn cluster_of(nodes: &[u32]) -> Cluster {
    let lifetime = |node: &u32| Lifetime {
        node: NodeId(*node),
        joined: Timestamp::MIN,
        ended: None,
        is_lost: false,
    };
    Cluster {
        lifetimes: nodes.iter().map(lifetime).collect(),
        ..Cluster::default()
    }
}

/// Returns the answers of ingesters by number, each with the shards that it always had.
pub(crate) fn answers_of<T>(answers: impl Iterator<Item = (u32, ShardSet, T)>) -> Answers<T> {
    let mut all = Answers {
        answers: Vec::new(),
        coverages: Vec::new(),
        failures: Vec::new(),
        times: Vec::new(),
        missing: None,
        is_outdated: false,
        gaps: Vec::new(),
    };
    for (node, shards, answer) in answers {
        let coverage = Coverage {
            rows: ShardTimes::of(shards, Timestamp::MIN..Timestamp::MAX),
            ..Coverage::default()
        };
        all.coverages.push((NodeId(node), Arc::new(coverage)));
        all.answers.push((NodeId(node), answer));
    }
    all
}

/// Returns the replicas of a map of `nodes` with `copies` owners for each shard.
pub(crate) fn replicas_of(nodes: &[u32], copies: u8) -> Arc<Replicas> {
    let member = |node: &u32| Member {
        node: NodeId(*node),
        weight: NonZeroU16::MIN,
        zone: String::new(),
        health: Health::Active,
    };
    let members: Vec<Member> = nodes.iter().map(member).collect();
    let replication = ReplicationFactor::new(copies).unwrap();
    let topology = Topology::new(replication, members.iter().cloned());
    let map = place(&topology, &ShardMap::empty());
    Arc::new(Replicas::new(Arc::new(map), members))
}
