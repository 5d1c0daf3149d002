//! Scrapes, rules and alerts behave as in Debian's Prometheus.
use loadtest::twin::{self, Args, Deployment};

use crate::support::PROMETHEUS;

#[tokio::test(flavor = "multi_thread")]
async fn one_process_and_a_cluster_equal_prometheus_for_a_few_seeds() {
    let args = Args {
        prometheus: PROMETHEUS.into(),
        pleiades: Some(testdata::binary("pleiades")),
        deployment: Deployment::Both,
        first_seed: 0,
        seeds: 4,
        steps: 4,
        jobs: 4,
        no_shrinking: true,
        sending: false,
    };
    assert!(twin::run(args).await.unwrap());
}
