//! A load balancer can tell a querier that is cut off.
use harness::{equal, until};
use http::Method;
use rustix::process::Signal;

use crate::support::start_cluster;

#[tokio::test(flavor = "multi_thread")]
async fn a_querier_is_ready_only_while_it_reaches_a_discoverer_or_an_ingester() {
    let dir = tempfile::tempdir().unwrap();
    std::fs::write(dir.path().join("prometheus.yml"), "").unwrap();
    let cluster = start_cluster(dir.path(), &[]).await;
    let signal = |role, signal| {
        cluster
            .members_of(role)
            .unwrap()
            .iter()
            .for_each(|member| member.signal(signal))
    };
    let answers =
        async |status: u16| equal(cluster.api().send(Method::GET, "/-/ready").await?.0, status);

    for returning in ["ingester", "discoverer"] {
        signal("ingester", Signal::STOP);
        signal("discoverer", Signal::STOP);
        until("the querier is not ready", async || answers(503).await).await;
        signal(returning, Signal::CONT);
        until("the querier is ready", async || answers(200).await).await;
    }
    signal("ingester", Signal::CONT);
}
