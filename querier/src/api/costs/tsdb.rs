//! `/status/tsdb`: the cardinality of the series in memory over all ingesters, without counting replicas twice.
//!
//! Each ingester reports only the shards of which it is the first healthy replica.
//!
//! Source: `serveTSDBStatus` in Prometheus, `web/api/v1/api.go`.
use std::{
    collections::{BTreeMap, BTreeSet, HashMap},
    sync::Arc,
};

use axum::extract::State;
use cluster::{Cluster, IngesterClient, IngesterRpc};
use coverage::ShardSet;
use model::{CardinalitySketch, DynSort as _, Matcher, NodeId, Shard, TimeRange};
use proto::v1;

use crate::{
    api::{Answered, Api, ApiError, Params, Reply},
    json::Fields,
    read::{Answers, Purpose, ReadError},
};

/// The default length of the lists.
const DEFAULT_LIMIT: usize = 10;
/// The maximum length of the lists.
const MAX_LIMIT: usize = 10_000;
/// The minimum number of label values that each of several ingesters reports, largest first. The count of a value that some ingesters omit
/// is too low; such a value is far smaller than the first ones in the list.
const MIN_PAIRS: usize = 1000;

/// `/api/v1/status/tsdb`
pub(crate) async fn tsdb(State(api): State<Arc<Api>>, params: Params) -> Answered {
    let limit = limit(&params)?;
    let mut request = v1::StatsRequest {
        only_active: params.get("active") == "true",
        ..request(limit, None)
    };
    if api.engine.cluster()?.members_of(v1::Role::Ingester).count() == 1 {
        request.n_pairs = limit as u32;
    }
    let asked = ask_about(&api, Vec::new(), request).await?;
    let mut sum = Sum::default();
    let mut times: Option<(i64, i64)> = None;
    let warning = asked.warning();
    for (_, stats) in asked.answers {
        // These times are of all series.
        if stats.n_series > 0 && api.engine.visible().is_all() {
            let (min, max) = times.unwrap_or((i64::MAX, i64::MIN));
            times = Some((
                min.min(stats.min_time_millis),
                max.max(stats.max_time_millis),
            ));
        }
        sum.add(stats.index.unwrap_or_default());
    }
    let (min_time, max_time) = times.unwrap_or_default();
    let values = sum.values.iter().map(|(name, set)| (name, set.count()));
    let n_pairs: u64 = values.clone().map(|(_, n)| n).sum();
    let reply = Reply::object(|fields| {
        fields.key("headStats").object(|fields| {
            fields
                .integer("numSeries", sum.n_series as i64)
                .integer("numLabelPairs", n_pairs as i64)
                .integer("chunkCount", 0)
                .integer("minTime", min_time)
                .integer("maxTime", max_time);
        });
        let mut list = |name: &str, items: Vec<(&String, u64)>| write(fields, name, items, limit);
        list("seriesCountByMetricName", copied(&sum.metrics));
        list("labelValueCountByLabelName", values.collect());
        list("memoryInBytesByLabelName", copied(&sum.bytes));
        list("seriesCountByLabelValuePair", copied(&sum.pairs));
    });
    Ok(reply.with_warnings(warning))
}

pub(crate) fn limit(params: &Params) -> Result<usize, ApiError> {
    match params.get("limit") {
        "" => Ok(DEFAULT_LIMIT),
        text => match text.parse::<i64>() {
            Ok(limit @ 1..) if limit > MAX_LIMIT as i64 => Err(ApiError::bad_data(format!(
                "limit must not exceed {MAX_LIMIT}"
            ))),
            Ok(limit @ 1..) => Ok(limit as usize),
            _ => Err(ApiError::bad_data("limit must be a positive number")),
        },
    }
}

/// Requests the statistics of the visible series that are active.
pub(crate) async fn ask(
    api: &Api,
    limit: usize,
    usage_by: Option<&str>,
) -> Result<Answers<v1::StatsResponse>, ApiError> {
    ask_about(api, Vec::new(), request(limit, usage_by)).await
}

fn request(limit: usize, usage_by: Option<&str>) -> v1::StatsRequest {
    v1::StatsRequest {
        n_pairs: limit.max(MIN_PAIRS) as u32,
        usage_by: usage_by.map(str::to_owned),
        only_active: true,
        ..v1::StatsRequest::default()
    }
}

/// Adds the shards and the visible part of `selectors` to `request`, and sends it. If an ingester fails, other replicas report its shards.
pub(crate) async fn ask_about(
    api: &Api,
    selectors: Vec<Vec<Matcher>>,
    mut request: v1::StatsRequest,
) -> Result<Answers<v1::StatsResponse>, ApiError> {
    let mut cluster = api.engine.cluster()?;
    let now = TimeRange::at(api.engine.components.clock.now());
    let mut lost = BTreeSet::new();
    let selectors = api.engine.visible().restrict_list(selectors);
    request.selectors = Vec::from_iter(selectors.iter().map(|one| v1::Selector::from(&one[..])));
    loop {
        let shares = shares(&cluster, &lost);
        let ask = |node: NodeId, ingester: IngesterClient| {
            let request = v1::StatsRequest {
                shards: shares.get(&node).map_or_else(Vec::new, ShardSet::encode),
                ..request.clone()
            };
            let call = |mut rpc: IngesterRpc| async move { rpc.stats(request).await };
            ingester.call(call)
        };
        let asked = match api
            .engine
            .reader
            .ask_members(&cluster, now, Purpose::State, ask)
            .await
        {
            Err(ReadError::Retry(_)) => {
                cluster = api.engine.cluster()?;
                continue;
            }
            asked => asked?,
        };
        let answered = |node: &NodeId| asked.answers.iter().any(|(known, _)| known == node);
        let silent: Vec<NodeId> = shares.keys().copied().filter(|n| !answered(n)).collect();
        if silent.is_empty() {
            return Ok(asked);
        }
        lost.extend(silent);
    }
}

/// Assigns each shard to its first replica that is healthy and not in `lost`.
fn shares(cluster: &Cluster, lost: &BTreeSet<NodeId>) -> HashMap<NodeId, ShardSet> {
    let ingesters = cluster.members_of(v1::Role::Ingester);
    let ingesters = ingesters.filter(|m| !lost.contains(&NodeId(m.node)));
    let (well, ill): (Vec<_>, Vec<_>) =
        ingesters.partition(|m| m.state() == v1::MemberState::Active);
    let (well, ill) = (nodes(&well), nodes(&ill));
    let mut shares: BTreeMap<NodeId, Vec<Shard>> = BTreeMap::new();
    let Some(map) = cluster.map() else {
        return HashMap::new();
    };
    if let [only] = map.members() {
        let is_asked = well.contains(only) || ill.contains(only);
        return HashMap::from_iter(is_asked.then_some((*only, ShardSet::ALL)));
    }
    for shard in Shard::all() {
        let first = |of: &BTreeSet<NodeId>| map.owners(shard).find(|node| of.contains(node));
        if let Some(node) = first(&well).or_else(|| first(&ill)) {
            shares.entry(node).or_default().push(shard);
        }
    }
    let shares = shares.into_iter();
    shares
        .map(|(node, shards)| (node, shards.into_iter().collect()))
        .collect()
}

fn nodes(members: &[&v1::Member]) -> BTreeSet<NodeId> {
    members.iter().map(|member| NodeId(member.node)).collect()
}

/// The statistics of all shards.
#[derive(Default)]
struct Sum {
    n_series: u64,
    metrics: BTreeMap<String, u64>,
    values: BTreeMap<String, CardinalitySketch>,
    bytes: BTreeMap<String, u64>,
    pairs: BTreeMap<String, u64>,
}

impl Sum {
    fn add(&mut self, index: v1::IndexStats) {
        self.n_series += index.n_series;
        for (sums, counts) in [
            (&mut self.metrics, index.metrics),
            (&mut self.pairs, index.pairs),
        ] {
            for count in counts {
                *sums.entry(count.name).or_default() += count.n_series;
            }
        }
        for label in index.labels {
            *self.bytes.entry(label.name.clone()).or_default() += label.n_bytes;
            self.values
                .entry(label.name)
                .or_default()
                .extend(label.values);
        }
    }
}

fn copied(counts: &BTreeMap<String, u64>) -> Vec<(&String, u64)> {
    counts.iter().map(|(name, n)| (name, *n)).collect()
}

/// Writes the `limit` largest of `items`, largest first.
fn write(fields: &mut Fields<'_>, list: &str, mut items: Vec<(&String, u64)>, limit: usize) {
    items.dyn_sort_by(|(a, n), (b, m)| m.cmp(n).then_with(|| a.cmp(b)));
    items.truncate(limit);
    fields.objects(list, items, |fields, (name, n)| {
        fields.string("name", name).integer("value", n as i64);
    });
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::replicas_of;

    fn cluster(states: &[v1::MemberState]) -> Cluster {
        let nodes: Vec<u32> = (1..=states.len() as u32).collect();
        let member = |(node, state): (&u32, &v1::MemberState)| v1::Member {
            node: *node,
            role: v1::Role::Ingester.into(),
            state: (*state).into(),
            ..Default::default()
        };
        Cluster {
            members: nodes.iter().zip(states).map(member).collect(),
            replicas: replicas_of(&nodes, 2),
            ..Cluster::default()
        }
    }

    /// Returns the number of shards without an ingester; checks that each other shard has exactly one.
    fn n_missing(cluster: &Cluster, lost: &[u32]) -> usize {
        let lost = lost.iter().map(|node| NodeId(*node)).collect();
        let shares = shares(cluster, &lost);
        assert!(shares.keys().all(|node| !lost.contains(node)));
        let n_answers = |shard| shares.values().filter(|s| s.contains(shard)).count();
        assert!(Shard::all().all(|shard| n_answers(shard) <= 1));
        Shard::all().filter(|shard| n_answers(*shard) == 0).count()
    }

    #[test]
    fn every_shard_is_reported_once() {
        use v1::MemberState::{Active, Unhealthy};
        let well = cluster(&[Active; 3]);
        assert_eq!(n_missing(&well, &[]), 0);
        assert_eq!(n_missing(&well, &[2]), 0);
        assert!(n_missing(&well, &[1, 2]) > 0);
        let ill = cluster(&[Active, Unhealthy, Active]);
        assert_eq!(n_missing(&ill, &[]), 0);
        assert!(!shares(&ill, &BTreeSet::new()).contains_key(&NodeId(2)));
        // Unhealthy ingesters report the shards that have no other replica.
        assert_eq!(n_missing(&ill, &[1]), 0);
        let alone = cluster(&[Active]);
        assert_eq!(
            (n_missing(&alone, &[]), n_missing(&alone, &[1])),
            (0, 65_536)
        );
        assert_eq!(n_missing(&Cluster::default(), &[]), 65_536);
    }
}
