//! Scrapes, rules and alerts behave as in Debian's Prometheus.
use loadtest::twin::{self, Args, Deployment};

use crate::support::{PROMETHEUS, are_installed, pleiades_binary};

#[tokio::test(flavor = "multi_thread")]
async fn one_process_and_a_cluster_equal_prometheus_for_a_few_seeds() {
    if !are_installed(&[PROMETHEUS]) || !are_installed(&twin::EXPORTERS) {
        return;
    }
    let args = Args {
        prometheus: PROMETHEUS.into(),
        pleiades: Some(pleiades_binary()),
        deployment: Deployment::Both,
        first_seed: 0,
        seeds: if testdata::is_ci() { 4 } else { 2 },
        steps: 4,
        jobs: 2,
        no_shrinking: true,
        sending: false,
    };
    assert!(twin::run(args).await.unwrap());
}
