//! `/rules/check`: the selectors and joins that keep rules from having results.
use std::sync::Arc;

use axum::{extract::State, response::Response};
use cluster::Listed;
use model::{Matcher, Millis, SeriesQuery, TimeRange, Timestamp};
use parking_lot::Mutex;
use rules::{
    check::{Checker, LabelLists, WEEK},
    replay::{History as _, Member, ReplayError},
};

use super::replay::{self, Call};
use crate::{
    answers::{self, Check, CheckedRule},
    api::{
        Answered, Api, ApiError, Params, Reply,
        reading::{labels, query::TRUNCATED},
    },
    query::{Completeness, history::StoredHistory},
};

/// The result for the loaded rules is kept for this time, and for a tenth of their age while they are new.
const MAX_AGE: Millis = Millis::from_seconds(600);

/// The last result for the loaded rules and all series, with its time.
pub(crate) type LastCheck = Mutex<Option<(Timestamp, String)>>;

pub(crate) async fn check(State(api): State<Arc<Api>>, params: Params) -> Response {
    replay::respond(api, params, run).await
}

fn run(api: &Api, params: &Params, mut history: StoredHistory) -> Answered {
    history.completeness = Completeness::Required;
    let is_of_all = params.all("rules[]").next().is_none() && api.engine.visible().is_all();
    let mut last = is_of_all.then(|| api.replays.last_check.lock());
    let (now, loaded) = (history.now(), api.engine.configuration().applied_at);
    let is_fresh =
        |at: Timestamp| now - at < Millis::new((at - loaded).as_millis() / 10).min(MAX_AGE);
    let (at, text) = match last
        .as_mut()
        .and_then(|last| last.take())
        .filter(|(at, _)| is_fresh(*at))
    {
        Some(known) => known,
        None => (now, of_stored(api, params, &history)?),
    };
    let reply = Reply::of(|json| json.raw(&text));
    if let Some(last) = &mut last {
        **last = Some((at, text));
    }
    Ok(reply)
}

fn of_stored(api: &Api, params: &Params, history: &StoredHistory) -> Result<String, ApiError> {
    let range = TimeRange::at(history.now()).union(TimeRange::at(history.now() - WEEK));
    let labels = |name: Option<&str>, selector: &[Matcher], limit: usize| {
        let query = SeriesQuery {
            selectors: Vec::from_iter((!selector.is_empty()).then(|| selector.to_vec())),
            range,
            limit: Some(limit),
        };
        let (listed, memory) = (
            Listed::of_label(name.map(str::to_owned)),
            api.engine.new_request(),
        );
        let found = history.wait(labels::collect::<String>(api, query, listed, &memory))?;
        let (all, warnings) = found.map_err(|error| ReplayError::Stopped(error.message))?;
        match warnings.into_iter().find(|warning| warning != TRUNCATED) {
            Some(missing) if all.is_empty() => Err(ReplayError::Stopped(missing)),
            _ => Ok(all),
        }
    };
    problems(&Call::new(api, params, history), &labels)
}

/// Returns the data of the answer as JSON.
pub(crate) fn problems(call: &Call<'_>, labels: &LabelLists<'_>) -> Result<String, ApiError> {
    let (groups, history) = (replay::groups(call)?, call.history);
    let members = Member::all(&groups);
    let mut checker = Checker::new(history, labels, &members);
    let checked = replay::each(history, members.clone())
        .map(|member| Ok((member, checker.problems(member.rule)?)));
    let checked = checked
        .collect::<Result<Vec<_>, ReplayError>>()
        .and_then(|all| history.check(0).map(|()| all));
    let found = checked
        .map_err(|error| ApiError::unavailable(error.to_string()))?
        .into_iter()
        .filter(|(_, problems)| !problems.is_empty());
    let rules = found.map(|(member, problems)| CheckedRule {
        rule: member.into(),
        problems,
    });
    Ok(answers::to_json(&Check {
        checked: members.len(),
        rules: rules.collect(),
    }))
}
