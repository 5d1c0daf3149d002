//! When a querier reports that it is ready.
use std::time::Duration;

use cluster::{LocalIngester, Membership};
use model::protocol::LEASE;
use proto::v1;
use runtime::LocalServices;
use tokio::time::sleep;
use tracing::{info, warn};

use crate::{query::View, read::Ingesters};

/// The time between two checks for the local ingester. It adds to the time of a start.
const POLL: Duration = Duration::from_millis(5);
/// The time between two checks whether the querier is cut off.
const CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// Returns once the querier knows the members of the cluster, and has applied the configuration if there is one.
///
/// Ingesters in other processes do not count: while they are down, a querier is needed to say so.
pub(crate) async fn of_querier(mut view: View) {
    // Waiting fails only when the cluster is no longer followed, which ends the process elsewhere.
    let _ = view.cluster.wait_for(|cluster| cluster.version > 0).await;
    if view.cluster.borrow().config.is_some() {
        until_configured(&mut view).await;
    }
}

/// Returns once a process with all roles has applied its configuration and its teams file, answers from its storage, and accepts pushes.
pub(crate) async fn of_process(mut view: View, local: LocalServices) {
    until_configured(&mut view).await;
    let _ = view.cluster.wait_for(|cluster| !cluster.awaits_teams).await;
    while !has_local_ingester(&view, &local) {
        sleep(POLL).await;
    }
}

/// Reports that the querier is ready, except while it reaches neither a leader nor any ingester. A load balancer then prefers the others.
pub(crate) async fn while_connected(
    membership: Membership,
    ingesters: Ingesters,
    set_ready: impl Fn(bool),
) {
    let is_cut_off = || !membership.is_leased() && ingesters.are_all_unreachable();
    loop {
        set_ready(true);
        info!(target: "querier", "server is ready to receive web requests");
        // The state of the cluster may arrive before the answer to the first heartbeat.
        sleep(LEASE).await;
        while !is_cut_off() {
            sleep(CHECK_INTERVAL).await;
        }
        set_ready(false);
        warn!("not ready, since neither a leading discoverer nor an ingester answers");
        while is_cut_off() {
            sleep(CHECK_INTERVAL).await;
        }
    }
}

async fn until_configured(view: &mut View) {
    // The channel starts with defaults, so its first change is the first configuration.
    let _ = view.configuration.changed().await;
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
