//! An ingester whose disk becomes full or fails.
use std::{
    sync::{Arc, atomic::Ordering},
    time::Duration,
};

use store::{MemoryStore, Store};

use crate::harness::{CONFIG, Harness, seconds, target};

async fn scraping() -> (Harness, Arc<MemoryStore>) {
    let mut harness = Harness::new().await;
    let store = Arc::new(MemoryStore::default());
    harness.store = Arc::clone(&store) as Arc<dyn Store>;
    harness.discoverer.set_config(CONFIG);
    harness.discoverer.assign(vec![target("a", "/metrics")]);
    harness.exporter.page("/metrics", "m 1\n");
    harness.start_discoverer().await;
    harness.start_ingester();
    seconds(25).await;
    (harness, store)
}

#[tokio::test(start_paused = true)]
async fn a_failing_disk_shows_in_both_probes_and_is_opened_again_when_it_works() {
    let (mut harness, store) = scraping().await;
    assert_eq!(harness.page("/-/healthy").await, "Pleiades is Healthy.\n");
    store.set_failing(true);
    seconds(15).await;
    for probe in ["/-/healthy", "/-/ready"] {
        let (head, body) = harness.get(probe).await;
        assert!(head.starts_with("HTTP/1.1 503"), "{head}");
        assert!(body.contains("writes to the disk keep failing"), "{body}");
    }
    store.set_failing(false);
    let ended = tokio::time::timeout(Duration::from_secs(15), harness.ended()).await;
    assert!(
        matches!(ended, Ok(Err(ingester::Error::Restart(_)))),
        "{ended:?}"
    );
}

#[tokio::test(start_paused = true)]
async fn an_ingester_with_a_full_disk_answers_queries_but_sends_no_heartbeats() {
    let (harness, store) = scraping().await;
    let n_heartbeats = || harness.discoverer.n_heartbeats.load(Ordering::Relaxed);
    let stored = harness.values("m").await;
    assert!(n_heartbeats() > 5 && !stored.is_empty());

    store.set_full(true);
    seconds(4).await;
    let before = n_heartbeats();
    seconds(30).await;
    assert_eq!(n_heartbeats(), before);
    assert_eq!(harness.page("/-/healthy").await, "Pleiades is Healthy.\n");
    assert!(harness.values("m").await.starts_with(&stored));

    store.set_full(false);
    seconds(12).await;
    assert!(n_heartbeats() > before);
}
