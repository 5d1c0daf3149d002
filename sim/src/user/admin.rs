//! What an administrator does: scaling in, deleting samples, and waiting for readiness.
use std::time::Duration;

use cluster::Discoverers;
use http::Method;
use proto::v1::DrainRequest;
use tokio::time::sleep;
use tracing::info;

use super::{Push, RETRY, Session, millis, push::DELETED};
use crate::{cluster::EPOCH, host::Host};

/// The counter of the days that an ingester has sealed.
const SEALED_DAYS: &str = "pleiades_ingester_sealed_days_total";

/// A deletion of the samples of [`DELETED`].
#[derive(Clone, Copy, Debug)]
pub(crate) struct Deletion {
    /// When it was requested. Also the end of its range.
    pub(crate) at: Duration,
    pub(crate) acknowledged: Option<Duration>,
}

impl Deletion {
    /// Returns true if the series and the timestamp of `push` match.
    pub(crate) fn selects(&self, push: &Push) -> bool {
        push.series.metric == DELETED && push.time <= millis(self.at)
    }
}

/// Tells unwanted ingesters to leave, and others to stay, as `pleiades scale` does.
pub(super) async fn scale(session: Session, discoverers: Discoverers) {
    let (user, mut drained) = (&session.user, Vec::new());
    loop {
        sleep(RETRY).await;
        for host in session.ingesters() {
            let (is_unwanted, is_leaving) = user.with(|seen| {
                (
                    seen.orders.unwanted.contains(&host),
                    seen.leaving.contains(&host),
                )
            });
            if is_unwanted && !drained.contains(&host) {
                // A request that fails may take effect nevertheless.
                user.with(|seen| seen.leaving.extend((!is_leaving).then_some(host)));
                if drain(&discoverers, host, false).await {
                    drained.push(host);
                }
            } else if !is_unwanted && is_leaving {
                drained.retain(|other| *other != host);
                if drain(&discoverers, host, true).await {
                    user.with(|seen| seen.leaving.retain(|other| *other != host));
                }
            }
        }
    }
}

/// Returns true if the leader has accepted the request.
async fn drain(discoverers: &Discoverers, host: Host, cancel: bool) -> bool {
    let drained = discoverers.on_leader(|mut client| async move {
        let request = DrainRequest {
            ids: vec![host.to_string()],
            cancel,
            ..DrainRequest::default()
        };
        client.drain(request).await
    });
    let is_accepted = drained.await.is_ok();
    info!(%host, cancel, is_accepted, "drain requested");
    is_accepted
}

/// Deletes samples whenever it is ordered.
pub(super) async fn delete(session: Session) {
    let (user, querier) = (&session.user, session.client(Host::Querier(0)));
    loop {
        sleep(RETRY).await;
        if !user.with(|seen| seen.orders.delete) {
            continue;
        }
        let (at, acknowledged) = (session.now(), None);
        let index = user.with(|seen| {
            seen.deletions.push(Deletion { at, acknowledged });
            seen.deletions.len() - 1
        });
        let end = (EPOCH + at.into()).as_seconds();
        let path = format!("/api/v1/admin/tsdb/delete_series?match%5B%5D={DELETED}&end={end}");
        if querier.succeeds(Method::POST, &path).await {
            user.with(|seen| {
                seen.deletions[index].acknowledged = Some(session.now());
                seen.orders.delete = false;
            });
        }
    }
}

/// Records when all ingesters are ready, as long as it is ordered.
pub(super) async fn probe_readiness(session: Session) {
    loop {
        sleep(2 * RETRY).await;
        let at = session.now();
        let mut is_ready = session.user.with(|seen| seen.orders.probe_readiness);
        for host in session.ingesters() {
            is_ready = is_ready && session.client(host).succeeds(Method::GET, "/-/ready").await;
        }
        if is_ready {
            session.user.with(|seen| seen.ready_at = at);
        }
    }
}

/// Records when each ingester first reports a sealed day, if there is a history.
pub(super) async fn probe_sealing(session: Session) {
    loop {
        sleep(4 * RETRY).await;
        for host in session.ingesters() {
            let is_awaited = session
                .user
                .with(|seen| seen.orders.has_history && !seen.sealed_at.contains_key(&host));
            if is_awaited && session.client(host).metric(SEALED_DAYS).await > Some(0) {
                let at = session.now();
                session.user.with(|seen| seen.sealed_at.insert(host, at));
            }
        }
    }
}
