//! What must hold after all faults, besides complete answers.
use proto::v1::Role;

use super::{Observations, Session, millis};
use crate::{history, host::Host, network::Network};

/// The targets of service discovery.
const DISCOVERED: &str = r#"up{job=~"2|6"}"#;

/// Returns the first thing that is not yet as it should be.
pub(super) async fn check(session: &Session, network: &Network) -> Result<(), String> {
    session.user.with(|seen| check_members(seen))?;
    if session.user.with(|seen| seen.orders.expects_import) {
        history::check(session.client(Host::Querier(0))).await?;
    }
    if session.user.with(|seen| seen.orders.expects_ends) {
        check_ends(session, Host::Querier(0)).await?;
        for without in session.ingesters() {
            network.refuse(Some([Host::Querier(1), without]));
            let ended = check_ends(session, Host::Querier(1)).await;
            network.refuse(None);
            ended.map_err(|error| format!("without {without}, {error}"))?;
        }
    }
    Ok(())
}

/// Checks that `querier` no longer shows the removed targets.
async fn check_ends(session: &Session, querier: Host) -> Result<(), String> {
    let (now, querier) = (millis(session.now()), session.client(querier));
    let answer = querier.query_range(DISCOVERED, (now, now), "").await?;
    match answer.series.keys().next() {
        Some(series) => Err(format!("{series:?} has not ended with its target")),
        None => Ok(()),
    }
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
