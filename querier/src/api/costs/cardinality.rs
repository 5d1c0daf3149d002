//! `/status/cardinality`: active series and the size of their labels. Not part of Prometheus' API.
use std::{cmp::Reverse, collections::BTreeMap, sync::Arc};

use axum::extract::State;
use model::DynSort as _;

use super::tsdb;
use crate::api::{Answered, Api, Params, Reply};

/// `/api/v1/status/cardinality`: an entry for each value of the label `by`, or for each label name without that parameter.
pub(crate) async fn cardinality(State(api): State<Arc<Api>>, params: Params) -> Answered {
    let limit = tsdb::limit(&params)?;
    let asked = tsdb::ask(&api, limit, Some(params.get("by"))).await?;
    let warning = asked.warning();
    let mut sums: BTreeMap<String, (u64, u64)> = BTreeMap::new();
    for usage in asked.answers.into_iter().flat_map(|(_, stats)| stats.usage) {
        let (n_series, n_bytes) = sums.entry(usage.name).or_default();
        *n_series += usage.n_series;
        *n_bytes += usage.n_bytes;
    }
    let mut entries: Vec<_> = sums.into_iter().collect();
    entries.dyn_sort_by_key(|(_, sum)| Reverse(*sum));
    entries.truncate(limit);
    let reply = Reply::of(|json| {
        json.array(entries, |json, (name, (n_series, n_bytes))| {
            json.object(|fields| {
                fields
                    .string("name", &name)
                    .integer("series", n_series as i64)
                    .integer("bytes", n_bytes as i64);
            });
        });
    });
    Ok(reply.with_warnings(warning))
}
