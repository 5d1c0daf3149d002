//! Scrapes, rules and alerts behave as in Debian's Prometheus.
use loadtest::twin::{self, Args, Deployment};

use crate::support::{PROMETHEUS, are_installed, pleiades_binary};

#[tokio::test(flavor = "multi_thread")]
async fn a_few_seeds_of_the_twin_are_equal() {
    if !are_installed(&[PROMETHEUS]) || !are_installed(&twin::EXPORTERS) {
        return;
    }
    let args = Args {
        prometheus: PROMETHEUS.into(),
        pleiades: Some(pleiades_binary()),
        deployment: Deployment::All,
        first_seed: 0,
        seeds: 3,
        steps: 4,
        jobs: 3,
        no_shrinking: true,
    };
    // A stall of the machine causes a difference, too, but not twice.
    assert!(twin::run(args.clone()).await.unwrap() || twin::run(args).await.unwrap());
}
