//! `/metadata` and `/targets/metadata`: the type, help and unit of metrics.
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use axum::extract::State;
use cluster::{IngesterClient, Listed};
use futures::TryFutureExt as _;
use model::{Labels, METRIC_NAME, Matcher, Metadata, Millis, SeriesQuery, TimeRange};
use proto::{metric_type, v1};
use runtime::RequestMemory;

use super::labels;
use crate::{
    api::{Answered, Api, ApiError, Params, Reply},
    json::{Fields, Json},
    read::Purpose,
    union::{Item, Union},
};

/// A team sees the metadata of the metrics that it had in this time.
const RECENT: Millis = Millis::from_seconds(3600);
/// What the name of a series may have beyond that of its metadata.
const SUFFIXES: [&str; 7] = [
    "", "_total", "_bucket", "_sum", "_count", "_gcount", "_info",
];

/// The metadata of a metric, with the target that exposes it.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Entry {
    metric: String,
    target: Labels,
    metadata: Metadata,
}

impl From<v1::MetricMetadata> for Entry {
    fn from(sent: v1::MetricMetadata) -> Self {
        Self {
            metric: sent.metric,
            target: sent.target.as_ref().map(Labels::from).unwrap_or_default(),
            metadata: Metadata {
                metric_type: metric_type(&sent.r#type),
                help: sent.help,
                unit: sent.unit,
            },
        }
    }
}

impl Item for Entry {
    fn n_bytes(&self) -> usize {
        let Metadata { help, unit, .. } = &self.metadata;
        self.metric.len() + self.target.n_bytes() + help.len() + unit.len()
    }
}

/// `/api/v1/metadata`
pub(crate) async fn of_metrics(State(api): State<Arc<Api>>, params: Params) -> Answered {
    let limit = params.loose_limit("limit")?.unwrap_or(usize::MAX);
    let per_metric = params.loose_limit("limit_per_metric")?;
    let per_metric = per_metric.filter(|n| *n > 0).unwrap_or(usize::MAX);
    let request = v1::MetadataRequest {
        metric: params.get("metric").to_owned(),
        without_targets: true,
    };
    let memory = api.engine.new_request();
    let (mut entries, warnings) = entries(&api, request, [Vec::new()].into(), &memory).await?;
    if !api.engine.visible().is_all() {
        let names = recent_names(&api, &memory).await?;
        let is_visible = |name: &str| {
            SUFFIXES
                .iter()
                .any(|end| names.contains(&format!("{name}{end}")))
        };
        entries.retain(|entry| is_visible(&entry.metric));
    }
    let mut metrics: BTreeMap<String, Vec<Metadata>> = BTreeMap::new();
    for entry in entries {
        metrics
            .entry(entry.metric)
            .or_default()
            .push(entry.metadata);
    }
    let write_metric = move |json: &mut Json, (metric, all): (String, Vec<Metadata>)| {
        json.string(&metric);
        json.raw(":");
        json.array(all.iter().take(per_metric), |json, metadata| {
            json.object(|fields| write(fields, metadata));
        });
    };
    let metrics = metrics.into_iter().take(limit);
    let reply = Reply::streamed(["{", "}"], metrics, memory, write_metric);
    Ok(reply.with_warnings(warnings))
}

async fn recent_names(
    api: &Api,
    memory: &Arc<RequestMemory>,
) -> Result<BTreeSet<String>, ApiError> {
    let now = api.engine.components.clock.now();
    let query = SeriesQuery {
        selectors: Vec::new(),
        range: TimeRange::between(now - RECENT, now),
        limit: None,
    };
    let names = labels::collect(api, query, Listed::Values(METRIC_NAME.to_owned()), memory);
    Ok(names.await?.0)
}

/// `/api/v1/targets/metadata`
pub(crate) async fn of_targets(State(api): State<Arc<Api>>, params: Params) -> Answered {
    let limit = params.loose_limit("limit")?.unwrap_or(usize::MAX);
    let matchers = match params.get("match_target") {
        "" => Vec::new(),
        text => {
            let selector = api.engine.parse_selector(text).await?;
            selector.map_err(|error| ApiError::bad_parameter("match_target", error))?
        }
    };
    let selectors = api.engine.visible().own_part(&matchers);
    let request = v1::MetadataRequest {
        metric: params.get("metric").to_owned(),
        without_targets: false,
    };
    let (has_names, memory) = (request.metric.is_empty(), api.engine.new_request());
    let (entries, warnings) = entries(&api, request, selectors.into(), &memory).await?;
    let entries = entries.into_iter().take(limit);
    let reply = Reply::streamed(["[", "]"], entries, memory, move |json, entry| {
        json.object(|fields| {
            fields.labels("target", &entry.target);
            if has_names {
                fields.string("metric", &entry.metric);
            }
            write(fields, &entry.metadata);
        });
    });
    Ok(reply.with_warnings(warnings))
}

fn write(fields: &mut Fields<'_>, metadata: &Metadata) {
    fields
        .string("type", metadata.metric_type.as_str())
        .string("help", &metadata.help)
        .string("unit", &metadata.unit);
}

/// Returns one entry for each metric.
pub(crate) async fn by_metric(
    api: &Api,
    memory: &Arc<RequestMemory>,
) -> Result<BTreeMap<String, Metadata>, ApiError> {
    let request = v1::MetadataRequest {
        metric: String::new(),
        without_targets: true,
    };
    let (entries, _) = entries(api, request, [Vec::new()].into(), memory).await?;
    Ok(entries
        .into_iter()
        .map(|entry| (entry.metric, entry.metadata))
        .collect())
}

/// Collects the entries of all ingesters whose target matches one of `selectors`; also returns a warning if some did not answer.
async fn entries(
    api: &Api,
    request: v1::MetadataRequest,
    selectors: Arc<[Vec<Matcher>]>,
    memory: &Arc<RequestMemory>,
) -> Result<(BTreeSet<Entry>, Option<String>), ApiError> {
    // Without a limit, batches need not be sorted.
    let union = Arc::new(Union::new(None, Arc::clone(memory)));
    let ask = |ingester: IngesterClient| {
        let (union, selectors) = (Arc::clone(&union), Arc::clone(&selectors));
        let answer = ingester.metadata(request.clone(), move |batch| {
            let entries = batch.into_iter().map(Entry::from);
            let matching = entries.filter(|entry| {
                selectors
                    .iter()
                    .any(|one| Matcher::all_match(one, &entry.target))
            });
            union.add(matching.collect())
        });
        answer.map_ok(|coverage| (coverage, ()))
    };
    let _permit = api.engine.permit().await?;
    let now = api.engine.components.clock.now();
    let asked = api
        .engine
        .reader
        .ask(TimeRange::at(now), Purpose::State, ask)
        .await?;
    let (entries, _) = union.take()?;
    Ok((entries, asked.warning()))
}
