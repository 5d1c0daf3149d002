//! What must hold after all faults, besides complete answers.
use proto::v1::Role;

use super::{Observations, Session, millis};
use crate::{history, host::Host};

/// The targets of service discovery.
const DISCOVERED: &str = r#"up{job=~"2|6"}"#;

/// Returns the first thing that is not yet as it should be.
pub(super) async fn check(session: &Session) -> Result<(), String> {
    session.user.with(|seen| check_members(seen))?;
    if session.user.with(|seen| seen.orders.expects_import) {
        history::check(session.client(Host::Querier(0))).await?;
    }
    if session.user.with(|seen| seen.orders.expects_ends) {
        let now = millis(session.now());
        let querier = session.client(Host::Querier(0));
        let answer = querier.query_range(DISCOVERED, (now, now), "").await?;
        if let Some(series) = answer.series.keys().next() {
            return Err(format!("{series:?} has not ended with its target"));
        }
    }
    Ok(())
}

fn check_members(seen: &Observations) -> Result<(), String> {
    if let Some(host) = seen.leaving.iter().chain(&seen.orders.unwanted).next() {
        return Err(format!("{host} has not left"));
    }
    let cluster = &seen.cluster;
    let is_away = |node| {
        cluster
            .away(model::NodeId(node))
            .is_some_and(|away| away.end() == model::Timestamp::MAX)
    };
    if let Some(member) = cluster
        .members_of(Role::Ingester)
        .find(|member| is_away(member.node))
    {
        return Err(format!("{} has no lease", member.id));
    }
    match cluster.replicas.n_crowded() {
        0 => Ok(()),
        n => Err(format!("the copies of {n} shards share a zone")),
    }
}
