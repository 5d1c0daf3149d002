//! The statistics of the database.
use std::{cmp::Reverse, sync::Arc};

use coverage::ShardSet;
use model::{DynSort as _, Matcher};
use proto::{WireError, v1};
use tonic::Status;
use tsdb::{CardinalityStats, Counted, LabelCardinality, LabelUsage, Tsdb};

use crate::{
    error::status,
    serve::Serving,
    targets::{Health, TargetState},
};

/// Returns the statistics of the database, with the cardinality of the shards in `request`.
pub(super) async fn stats(
    serving: &Arc<Serving>,
    request: v1::StatsRequest,
) -> Result<v1::StatsResponse, Status> {
    let shards = if request.shards.is_empty() {
        None
    } else {
        Some(ShardSet::decode(&request.shards).map_err(WireError::from)?)
    };
    let selectors = request.selectors.iter().map(Vec::<Matcher>::try_from);
    let selectors = selectors.collect::<Result<Vec<_>, _>>()?;
    let mut bytes_per_day = None;
    if let Some(shards) = shards.clone().filter(|_| request.estimates_disk) {
        let selectors = selectors.clone();
        let estimate =
            move |db: &Tsdb| db.estimate_bytes(|shard| shards.contains(shard), &selectors);
        let share = serving.storage.in_background(estimate).await;
        bytes_per_day = share
            .map_err(|error| status(&error))?
            .map(|share| share.bytes_per_day);
    }
    let largest_targets = largest_targets(serving, request.n_largest_targets as usize).await;
    let counted = match request.only_active {
        true => Counted::Active,
        false => Counted::InMemory,
    };
    let db = serving.storage.db.clone();
    let collect = move || {
        let limit = request.n_pairs as usize;
        let (mut cardinality, mut usage, mut groups) = (None, Vec::new(), Vec::new());
        if let Some(shards) = shards {
            let wanted = |shard| shards.contains(shard);
            if request.lists_groups {
                let keys = db.groups_in_memory(wanted, &selectors);
                groups.extend(keys.into_iter().map(|key| key.0));
            }
            match request.usage_by {
                Some(label) => {
                    usage = largest(db.label_usage(counted, wanted, &selectors, &label), limit)
                }
                None => {
                    cardinality = Some(db.cardinality_stats(counted, wanted, &selectors, limit))
                }
            }
        }
        (db.size(), db.stored_ranges(), cardinality, usage, groups)
    };
    let (size, days, cardinality, usage, groups) = serving.node.offload().run(collect).await;
    let times = size.time_range;
    Ok(v1::StatsResponse {
        days: days.into_iter().map(Into::into).collect(),
        queues: serving.forwarding.status(),
        ha_pairs: serving.pairs.status(),
        n_series: size.n_series,
        n_groups: size.n_groups,
        n_targets: serving.targets.len() as u64,
        n_appended_samples: size.n_samples,
        min_time_millis: times.map_or(0, |range| range.start().as_millis()),
        max_time_millis: times.map_or(0, |range| range.end().as_millis()),
        index: cardinality.map(index_stats),
        usage,
        groups,
        bytes_per_day,
        largest_targets,
        retention: serving
            .storage
            .retention()
            .map(|limits| v1::RetentionLimits {
                millis: limits.time.map(model::Millis::as_millis),
                bytes: limits.bytes,
            }),
    })
}

/// Returns the `limit` targets with the most active series, largest first.
async fn largest_targets(serving: &Serving, limit: usize) -> Vec<v1::TargetSize> {
    if limit == 0 {
        return Vec::new();
    }
    let (mut targets, now) = (serving.targets.all(), serving.node.now());
    // Before its first scrape since the start, the series of a target could only be counted on the disk.
    targets.retain(|state| state.last_scrape().health != Health::Unknown);
    let collect = move |db: &Tsdb| {
        let with_size = |state: Arc<TargetState>| {
            let n_series = db.n_active_scraped(state.key, now)?;
            (n_series > 0).then_some((state, n_series))
        };
        let mut sizes: Vec<_> = targets.into_iter().filter_map(with_size).collect();
        sizes.dyn_sort_by_key(|(_, n_series)| Reverse(*n_series));
        sizes.truncate(limit);
        sizes
    };
    let sizes = serving.storage.with_db(collect).await;
    let message = |(state, n_series): (Arc<TargetState>, u64)| v1::TargetSize {
        labels: Some((&state.target.labels).into()),
        n_series,
    };
    sizes.into_iter().map(message).collect()
}

/// Returns the `limit` entries with the most series.
fn largest(mut usage: Vec<LabelUsage>, limit: usize) -> Vec<v1::LabelUsage> {
    usage.dyn_sort_by_key(|entry| Reverse(entry.n_series));
    let message = |entry: LabelUsage| v1::LabelUsage {
        name: entry.name,
        n_series: entry.n_series,
        n_bytes: entry.n_bytes,
    };
    usage.into_iter().take(limit).map(message).collect()
}

fn index_stats(stats: CardinalityStats) -> v1::IndexStats {
    let count = |(name, n_series)| v1::SeriesCount { name, n_series };
    let label = |label: LabelCardinality| v1::LabelStats {
        values: label.values.hashes().collect(),
        n_bytes: label.n_bytes,
        name: label.name,
    };
    v1::IndexStats {
        n_series: stats.n_series,
        metrics: stats.metrics.into_iter().map(count).collect(),
        labels: stats.labels.into_iter().map(label).collect(),
        pairs: stats.pairs.into_iter().map(count).collect(),
    }
}
