//! Waits until a cluster has settled after a change of its ingesters.
use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use anyhow::bail;
use cluster::Discoverers;
use hashring::ShardMap;
use model::Target;
use proto::v1;
use runtime::Channels;

/// The interval between two requests to the leader.
const POLL: Duration = Duration::from_millis(250);
/// How long a cluster may take to settle.
const LIMIT: Duration = Duration::from_secs(120);

/// Returns once `ingesters` ingesters are active and in the shard map, and each of them scrapes exactly the targets whose
/// shards it owns.
pub(super) async fn wait_until_settled(
    addresses: Vec<String>,
    channels: Channels,
    ingesters: usize,
) -> anyhow::Result<()> {
    let discoverers = Discoverers::new(addresses, channels);
    let mut pending = String::new();
    let settling = async {
        loop {
            match pending_change(&discoverers, ingesters).await {
                Ok(None) => return,
                Ok(Some(change)) => pending = change,
                Err(status) => status.message().clone_into(&mut pending),
            }
            tokio::time::sleep(POLL).await;
        }
    };
    match tokio::time::timeout(LIMIT, settling).await {
        Ok(()) => Ok(()),
        Err(_) => bail!("not settled after {} s: {pending}", LIMIT.as_secs()),
    }
}

/// Describes the first condition that is not met yet, if any.
async fn pending_change(
    discoverers: &Discoverers,
    ingesters: usize,
) -> Result<Option<String>, tonic::Status> {
    let state = discoverers.state().await?;
    let active: BTreeSet<u32> = state
        .members
        .iter()
        .filter(|m| m.role() == v1::Role::Ingester && m.state() == v1::MemberState::Active)
        .map(|m| m.node)
        .collect();
    if active.len() < ingesters {
        return Ok(Some(format!(
            "{} of {ingesters} ingesters are active",
            active.len()
        )));
    }
    let map = state
        .maps
        .last()
        .and_then(|m| ShardMap::decode(&m.map).ok());
    let Some(map) = map else {
        return Ok(Some("there is no shard map".to_owned()));
    };
    let mapped: BTreeSet<u32> = map.members().iter().map(|node| node.0).collect();
    if mapped != active {
        let n_mapped = mapped.len();
        return Ok(Some(format!(
            "{n_mapped} of {ingesters} ingesters are in the shard map"
        )));
    }
    let assigned = targets_per_node(&map, &discoverers.targets().await?.active);
    let assigned = |node: &u32| assigned.get(node).copied().unwrap_or(0);
    let scraped = |node: &u32| {
        let load = state.loads.iter().find(|load| load.node == *node);
        load.map_or(0, |load| load.n_targets)
    };
    let node = active.iter().find(|node| scraped(node) != assigned(node));
    Ok(node.map(|node| {
        let (scraped, assigned) = (scraped(node), assigned(node));
        format!("node {node} scrapes {scraped} of {assigned} assigned targets")
    }))
}

/// Returns the number of `targets` in the shards that each node owns.
fn targets_per_node(map: &ShardMap, targets: &[v1::Target]) -> BTreeMap<u32, u64> {
    let mut n_targets = BTreeMap::new();
    for target in targets
        .iter()
        .filter_map(|target| Target::try_from(target).ok())
    {
        for node in map.owners(target.key().shard()) {
            *n_targets.entry(node.0).or_insert(0) += 1;
        }
    }
    n_targets
}
