//! When a querier reports that it is ready.
use std::time::Duration;

use cluster::LocalIngester;
use model::Timestamp;
use proto::v1;
use runtime::LocalServices;
use tokio::time::sleep;

use crate::query::View;

/// The time between two checks. It adds to the start of every process.
const POLL: Duration = Duration::from_millis(5);

/// Returns once the querier knows the members of the cluster, and has applied the configuration if there is one.
///
/// Ingesters in other processes do not count: while they are down, a querier is needed to say so.
pub(crate) async fn of_querier(mut view: View) {
    // Waiting fails only when the cluster is no longer followed, which ends the process elsewhere.
    let _ = view.cluster.wait_for(|cluster| cluster.version > 0).await;
    while view.cluster.borrow().config.is_some() && !is_configured(&view) {
        sleep(POLL).await;
    }
}

/// Returns once a process with all roles has applied its configuration, answers from its storage, and accepts pushes.
pub(crate) async fn of_process(view: View, local: LocalServices) {
    while !(is_configured(&view) && has_local_ingester(&view, &local)) {
        sleep(POLL).await;
    }
}

fn is_configured(view: &View) -> bool {
    view.configuration.borrow().applied_at != Timestamp::default()
}

/// Returns true if an ingester of this process has opened its storage, and has shards and a lease.
fn has_local_ingester(view: &View, local: &LocalServices) -> bool {
    let cluster = view.cluster.borrow();
    let is_serving = |member: &v1::Member| {
        member.state() == v1::MemberState::Active
            && local.get::<dyn LocalIngester>(&member.grpc).is_some()
    };
    cluster.map().is_some() && cluster.members_of(v1::Role::Ingester).any(is_serving)
}
