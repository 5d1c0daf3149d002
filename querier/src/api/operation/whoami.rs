//! `/whoami`: the teams of the caller, with their limits and use. Not part of Prometheus' API.
use std::sync::Arc;

use axum::{
    Extension,
    extract::State,
    http::HeaderMap,
    response::{IntoResponse as _, Response},
};
use config::Teams;
use web::Caller;

use crate::{
    access::{Choices, Grant},
    answers::{Team, TeamLimits, WhoAmI},
    api::{Api, Reply, common::admission::refuse},
};

pub(crate) async fn whoami(
    State(api): State<Arc<Api>>,
    Extension(caller): Extension<Caller>,
    headers: HeaderMap,
) -> Response {
    let mut answer = WhoAmI {
        login: api.access.login.clone(),
        has_teams: api.access.file.is_some(),
        is_admin: true,
        reads_all: true,
        may_name_others: false,
        teams: Vec::new(),
        groups: Vec::new(),
        external_labels: None,
    };
    if let Some(file) = &api.access.file {
        let choices = match api.guard.choices(Arc::clone(file), &caller, &headers).await {
            Ok(choices) => choices,
            Err(refusal) => return refuse(refusal, &caller, &headers),
        };
        answer.teams = teams(&api, file, &choices);
        (answer.is_admin, answer.reads_all) = (choices.is_admin, choices.reads_all);
        answer.may_name_others = choices.may_name_others;
        answer.groups = choices.groups;
        // Remote read and federation show them to every reader.
        if api
            .guard
            .may_read(Arc::clone(file), &caller, &headers)
            .await
        {
            let labels = api.engine.configuration().external_labels.clone();
            answer.external_labels = Some(
                labels
                    .iter()
                    .map(|(name, value)| (name.to_owned(), value.to_owned()))
                    .collect(),
            );
        }
    }
    Reply::typed(&answer).into_response()
}

fn teams(api: &Api, file: &Teams, choices: &Choices) -> Vec<Team> {
    let has = |all: &[Grant], id: &str| all.iter().any(|own| own.id == id);
    let only_writable = (choices.writable.iter()).filter(|team| !has(&choices.readable, &team.id));
    let series = api.team_series.borrow();
    let team = |Grant {
                    name,
                    id,
                    payer,
                    labels,
                }: &Grant| {
        let limits = file.limits_of(payer);
        let matchers = Vec::from_iter(labels.matchers().iter().map(ToString::to_string));
        Team {
            name: name.clone(),
            selector: format!("{{{}}}", matchers.join(", ")),
            may_read: has(&choices.readable, id),
            may_write: has(&choices.writable, id),
            series: series
                .as_ref()
                .and_then(|series| series.by_team.get(payer))
                .copied()
                .unwrap_or(0),
            limits: TeamLimits {
                series: limits.series,
                running_queries: limits.running_queries,
                query_memory: limits.query_memory,
            },
        }
    };
    choices
        .readable
        .iter()
        .chain(only_writable)
        .map(team)
        .collect()
}
