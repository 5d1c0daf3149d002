//! `/whoami`: the teams of the caller, with their limits and use. Not part of Prometheus' API.
use std::sync::Arc;

use axum::{
    Extension,
    extract::State,
    http::HeaderMap,
    response::{IntoResponse as _, Response},
};
use config::{TeamLabels, Teams};
use web::Caller;

use super::{Api, Reply, admission::refuse};
use crate::{
    access::Choices,
    answers::{Team, TeamLimits, WhoAmI},
};

pub(super) async fn whoami(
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
    };
    if let Some(file) = &api.access.file {
        let choices = match api.guard.choices(Arc::clone(file), &caller, &headers).await {
            Ok(choices) => choices,
            Err(refusal) => return refuse(refusal, &caller, &headers),
        };
        answer.teams = teams(&api, file, &choices);
        (answer.is_admin, answer.reads_all) = (choices.is_admin, choices.reads_all);
        answer.may_name_others = choices.may_name_others;
    }
    Reply::typed(&answer).into_response()
}

fn teams(api: &Api, file: &Teams, choices: &Choices) -> Vec<Team> {
    let has = |all: &[(String, TeamLabels)], name: &str| all.iter().any(|(own, _)| own == name);
    let only_writable = (choices.writable.iter()).filter(|(name, _)| !has(&choices.readable, name));
    let series = api.team_series.borrow();
    let team = |(name, labels): &(String, TeamLabels)| {
        let limits = file.limits_of(name);
        let matchers = Vec::from_iter(labels.matchers().iter().map(ToString::to_string));
        Team {
            name: name.clone(),
            selector: format!("{{{}}}", matchers.join(", ")),
            may_read: has(&choices.readable, name),
            may_write: has(&choices.writable, name),
            series: series.get(name).copied().unwrap_or(0),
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
