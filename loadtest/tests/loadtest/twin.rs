//! Scrapes, rules, alerts, remote write and the HTTP API behave as in Debian's Prometheus.
use loadtest::twin::{self, Args, Deployment};

use crate::support::PROMETHEUS;

fn args() -> Args {
    Args {
        prometheus: PROMETHEUS.into(),
        pleiades: Some(testdata::binary("pleiades")),
        deployment: Deployment::Both,
        first_seed: 0,
        seeds: 4,
        steps: 4,
        jobs: 4,
        no_shrinking: true,
        sending: false,
        http: false,
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn one_process_and_a_cluster_equal_prometheus_for_a_few_seeds() {
    assert!(twin::run(args()).await.unwrap());
}

#[tokio::test(flavor = "multi_thread")]
async fn requests_get_the_answers_of_prometheus() {
    let args = Args {
        deployment: Deployment::All,
        seeds: 2000,
        http: true,
        ..args()
    };
    assert!(twin::run(args).await.unwrap());
}

#[tokio::test(flavor = "multi_thread")]
async fn a_receiving_prometheus_gets_the_stored_samples() {
    let args = Args {
        seeds: 2,
        sending: true,
        ..args()
    };
    assert!(twin::run(args).await.unwrap());
}
