//! The short form of `make age`.
use loadtest::age::{self, Args, Event};

#[tokio::test(flavor = "multi_thread")]
async fn a_cluster_keeps_its_samples_through_days_with_accidents() {
    let args = Args {
        pleiades: Some(testdata::binary("pleiades")),
        from: None,
        seed: 0,
        days: 12,
        retention: 20,
        archive: false,
        events: vec![
            Event::Typo,
            Event::LostDisks,
            Event::Ahead,
            Event::Crash,
            Event::Weekend,
        ],
    };
    age::run(args).await.unwrap();
}
