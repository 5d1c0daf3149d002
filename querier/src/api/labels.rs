//! `/labels`, `/label/<name>/values` and `/series`: the union of what the ingesters return. As in Prometheus, only `/series` also asks
//! the servers of `remote_read`.
use std::{collections::BTreeSet, sync::Arc};

use axum::extract::{Path, State};
use cluster::{IngesterClient, IngesterError};
use coverage::Coverage;
use futures::TryFutureExt as _;
use model::{Labels, SeriesQuery};
use promql::source::Selection;
use runtime::RequestMemory;
use tokio::time::Instant;

use super::{Answered, Api, ApiError, Params, Reply, query::TRUNCATED};
use crate::{
    json::Json,
    read::Purpose,
    union::{Item, Union},
};

/// `/api/v1/labels`
pub(super) async fn names(State(api): State<Arc<Api>>, params: Params) -> Answered {
    let names = |ingester: IngesterClient, query, union: Arc<Union<String>>| {
        ingester.labels(None, query, move |batch| union.add(batch))
    };
    let query = series_query(&api, &params, ApiError::bad_data).await?;
    union(&api, query, names, |json, name| json.string(&name)).await
}

/// `/api/v1/label/<name>/values`
pub(super) async fn values(
    State(api): State<Arc<Api>>,
    Path(name): Path<String>,
    params: Params,
) -> Answered {
    let name = unescape(&name);
    if name.is_empty() {
        return Err(ApiError::bad_data("invalid label name: \"\""));
    }
    let values = |ingester: IngesterClient, query, union: Arc<Union<String>>| {
        ingester.labels(Some(name.clone()), query, move |batch| union.add(batch))
    };
    let query = series_query(&api, &params, ApiError::bad_data).await?;
    union(&api, query, values, |json, value| json.string(&value)).await
}

/// `/api/v1/series`
pub(super) async fn series(State(api): State<Arc<Api>>, params: Params) -> Answered {
    if params.all("match[]").next().is_none() {
        return Err(ApiError::bad_data("no match[] parameter provided"));
    }
    // Prometheus names the parameter in this error, but not in those of the calls where it is optional.
    let invalid = |why| ApiError::bad_parameter("match[]", why);
    let query = series_query(&api, &params, invalid).await?;
    let series = |ingester: IngesterClient, query, union: Arc<Union<Labels>>| {
        ingester.series(query, move |batch| union.add(batch))
    };
    let (engine, limit, memory) = (&api.engine, query.limit, api.engine.new_request());
    let selections = Vec::from_iter(query.selectors.iter().map(|matchers| Selection {
        matchers: matchers.clone(),
        range: query.range,
        windows: None,
    }));
    let (sources, deadline) = (
        &engine.configuration().sources,
        Instant::now() + engine.timeout(),
    );
    let foreign = engine
        .reader
        .read_sources(sources, selections.into_iter(), deadline)
        .await?;
    let (mut all, mut warnings) = collect(&api, query, series, &memory).await?;
    if let Some(foreign) = foreign {
        let found = foreign
            .slices
            .into_iter()
            .flat_map(|(_, slice)| slice.series);
        all.extend(found.map(|series| series.labels));
        warnings.extend(
            limit
                .filter(|limit| all.len() > *limit)
                .map(|_| TRUNCATED.to_owned()),
        );
        warnings.extend(foreign.warnings);
        warnings.dedup();
    }
    let all = all.into_iter().take(limit.unwrap_or(usize::MAX));
    Ok(
        Reply::streamed(["[", "]"], all, memory, |json, labels| json.labels(&labels))
            .with_warnings(warnings),
    )
}

/// Merges the sorted items that `read` requests from every ingester. Responds with them up to the limit of `query`.
async fn union<T, F>(
    api: &Api,
    query: SeriesQuery,
    read: impl Fn(IngesterClient, SeriesQuery, Arc<Union<T>>) -> F,
    write: fn(&mut Json, T),
) -> Answered
where
    T: Item + Send + 'static,
    F: Future<Output = Result<Arc<Coverage>, IngesterError>> + Send + 'static,
{
    let memory = api.engine.new_request();
    let (items, warnings) = collect(api, query, read, &memory).await?;
    Ok(Reply::streamed(["[", "]"], items.into_iter(), memory, write).with_warnings(warnings))
}

/// Returns the union of what `read` gets from each ingester, and the warnings about it.
pub(super) async fn collect<T, F>(
    api: &Api,
    query: SeriesQuery,
    read: impl Fn(IngesterClient, SeriesQuery, Arc<Union<T>>) -> F,
    memory: &Arc<RequestMemory>,
) -> Result<(BTreeSet<T>, Vec<String>), ApiError>
where
    T: Item + Send + 'static,
    F: Future<Output = Result<Arc<Coverage>, IngesterError>> + Send + 'static,
{
    let union = Arc::new(Union::new(query.limit, Arc::clone(memory)));
    // One item above the limit shows that the result is truncated.
    let one_more = SeriesQuery {
        limit: query.limit.map(|limit| limit.saturating_add(1)),
        ..query
    };
    let ask = |ingester| {
        let answer = read(ingester, one_more.clone(), Arc::clone(&union));
        answer.map_ok(|coverage| (coverage, ()))
    };
    let _permit = api.engine.permit().await?;
    let asked = api
        .engine
        .reader
        .ask(one_more.range, Purpose::Query, ask)
        .await?;
    let (items, is_truncated) = union.take()?;
    let truncated = is_truncated.then(|| TRUNCATED.to_owned());
    Ok((
        items,
        asked.warning().into_iter().chain(truncated).collect(),
    ))
}

/// Parses `match[]`, `start`, `end` and `limit`; `invalid` makes the error of an invalid selector.
async fn series_query(
    api: &Api,
    params: &Params,
    invalid: impl Fn(String) -> ApiError,
) -> Result<SeriesQuery, ApiError> {
    let limit = params.limit()?;
    let range = params.range()?;
    Ok(SeriesQuery {
        selectors: params.selectors(&api.engine, invalid).await?,
        range,
        limit,
    })
}

/// Decodes a label name that a client escaped because it has special characters: `U__`, and for each such character its
/// code point between underscores. Returns names that are not escaped as they are.
///
/// Source: `UnescapeName` in prometheus/common, `model/metric.go`.
fn unescape(name: &str) -> String {
    let decoded = name.strip_prefix("U__").and_then(|escaped| {
        let mut text = String::with_capacity(escaped.len());
        let mut rest = escaped;
        while let Some(c) = rest.chars().next() {
            rest = &rest[c.len_utf8()..];
            if c != '_' {
                text.push(c);
            } else if let Some(after) = rest.strip_prefix('_') {
                text.push('_');
                rest = after;
            } else {
                let (digits, after) = rest.split_once('_')?;
                let is_code = (1..=6).contains(&digits.len())
                    && digits.bytes().all(|b| b.is_ascii_hexdigit());
                let code = is_code.then(|| u32::from_str_radix(digits, 16).ok())??;
                text.push(char::from_u32(code)?);
                rest = after;
            }
        }
        Some(text)
    });
    decoded.unwrap_or_else(|| name.to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn escaped_names_are_decoded() {
        assert_eq!(unescape("job"), "job");
        assert_eq!(unescape("U__http_2e_status"), "http.status");
        assert_eq!(unescape("U__a__b_1f600_"), "a_b😀");
        for broken in ["U__a_", "U__a_2x_", "U__a_d800_", "U__a_1234567_b"] {
            assert_eq!(unescape(broken), broken);
        }
    }
}
