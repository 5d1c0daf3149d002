//! `/status/active_queries`, `/status/top_queries` and `/admin/queries/cancel`, for all queriers. Not part of Prometheus' API.
use std::sync::Arc;

use axum::{extract::State, http::StatusCode};
use model::{DynSort as _, Millis};
use proto::v1;

use super::admin;
use crate::{
    answers::{ActiveQuery, Number, QueryKind, TopQueries},
    api::{
        Answered, Api, ApiError, Params, Reply,
        common::members::{QuerierRpc, ask_queriers},
    },
    query::activity::add_up,
};

/// The defaults of `topN` and `maxLifetime`.
const N_TOP: usize = 20;
const LIFETIME: Millis = Millis::from_seconds(600);

async fn ask(
    api: &Api,
    ended_within: Option<Millis>,
) -> Result<(Vec<(String, v1::QueriesResponse)>, Vec<String>), ApiError> {
    let request = &v1::QueriesRequest {
        teams: api.engine.asker.teams.clone(),
        ended_within_millis: ended_within.map(|span| span.as_millis().max(0) as u64),
    };
    let call = |mut querier: QuerierRpc| async move { querier.queries(request.clone()).await };
    ask_queriers(api, call).await
}

/// Lists the longest first.
pub(crate) async fn active(State(api): State<Arc<Api>>) -> Answered {
    let (answers, warnings) = ask(&api, None).await?;
    let mut all = Vec::new();
    for (querier, answer) in &answers {
        all.extend(answer.running.iter().map(|query| (querier, query.clone())));
    }
    all.dyn_sort_by(|(_, a), (_, b)| b.seconds.total_cmp(&a.seconds));
    let entry = |(querier, query): (&String, v1::RunningQuery)| ActiveQuery {
        id: query.id,
        query: query.text,
        start: query.start_millis,
        end: query.end_millis,
        step: query.step_millis,
        duration: format!("{:.3}s", query.seconds),
        remote_addr: query.address,
        reader: query.reader,
        login: query.login,
        team: query.team,
        panel: query.panel,
        phase: query.phase,
        memory_bytes: query.memory_bytes,
        is_rule: query.is_rule,
        querier: querier.clone(),
    };
    Ok(Reply::typed(&Vec::from_iter(all.into_iter().map(entry))).with_warnings(warnings))
}

pub(crate) async fn top(State(api): State<Arc<Api>>, params: Params) -> Answered {
    let n_top = params.loose_limit("topN")?.unwrap_or(N_TOP);
    let lifetime = params.duration("maxLifetime");
    let lifetime = lifetime.map_err(|why| ApiError::bad_parameter("maxLifetime", why))?;
    let (answers, warnings) = ask(&api, Some(lifetime.unwrap_or(LIFETIME))).await?;
    let mut kinds = add_up(answers.into_iter().flat_map(|(_, answer)| answer.ended));
    let mut by = |cost: fn(&v1::QueryKind) -> f64| {
        kinds.dyn_sort_by(|a, b| {
            cost(b)
                .total_cmp(&cost(a))
                .then_with(|| a.shape.cmp(&b.shape))
        });
        kinds.iter().take(n_top).cloned().map(entry).collect()
    };
    let top = TopQueries {
        top_by_count: by(|kind| kind.count as f64),
        top_by_avg_duration: by(|kind| kind.seconds / kind.count as f64),
        top_by_sum_duration: by(|kind| kind.seconds),
        top_by_samples: by(|kind| kind.n_samples as f64),
        top_by_peak_memory: by(|kind| kind.peak_memory_bytes as f64),
    };
    Ok(Reply::typed(&top).with_warnings(warnings))
}

fn entry(kind: v1::QueryKind) -> QueryKind {
    QueryKind {
        query: kind.shape,
        slowest: kind.slowest,
        time_range_seconds: kind.range_seconds,
        count: kind.count,
        avg_duration_seconds: Number(kind.seconds / kind.count as f64),
        sum_duration_seconds: Number(kind.seconds),
        samples: kind.n_samples,
        peak_memory_bytes: kind.peak_memory_bytes,
        readers: kind.readers,
        is_rule: kind.is_rule,
    }
}

/// A team may end its own queries. To end those of anybody, a caller must be an admin of the teams file, or else the admin API must be on.
pub(crate) async fn cancel(
    State(api): State<Arc<Api>>,
    params: Params,
) -> Result<StatusCode, ApiError> {
    let teams = api.engine.asker.teams.clone();
    if api.access.file.is_none() {
        admin::enabled(&api).map_err(|_| {
            ApiError::unavailable("admin APIs disabled; cancelling needs --web.enable-admin-api")
        })?;
    } else if teams.is_empty() && !api.access.is_admin {
        return Err(ApiError::bad_data(
            "name the team of the query in X-Scope-OrgID",
        ));
    }
    let id = params.get("id").to_owned();
    let request = &v1::CancelRequest { teams, id };
    let call = |mut querier: QuerierRpc| async move { querier.cancel(request.clone()).await };
    let (answers, mut warnings) = ask_queriers(&api, call).await?;
    if answers.iter().any(|(_, answer)| answer.is_canceled) {
        return Ok(StatusCode::NO_CONTENT);
    }
    let unknown = || {
        ApiError::bad_parameter(
            "id",
            "no query with this ID is running, or it is that of a rule",
        )
    };
    Err(warnings.pop().map_or_else(unknown, ApiError::unavailable))
}
