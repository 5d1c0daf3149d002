//! The short form of `make age`.
use loadtest::age::{self, Args, Event};

use crate::support::pleiades_binary;

#[tokio::test(flavor = "multi_thread")]
async fn a_cluster_keeps_its_samples_through_days_with_accidents() {
    let (days, events) = if testdata::is_ci() {
        (
            12,
            vec![
                Event::Typo,
                Event::LostDisks,
                Event::Ahead,
                Event::Crash,
                Event::Weekend,
            ],
        )
    } else {
        (1, vec![Event::Ahead])
    };
    let args = Args {
        pleiades: Some(pleiades_binary()),
        from: None,
        seed: 0,
        days,
        retention: 20,
        archive: false,
        events,
    };
    age::run(args).await.unwrap();
}
