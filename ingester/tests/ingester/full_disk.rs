//! An ingester whose disk becomes full.
use std::sync::{Arc, atomic::Ordering};

use store::{MemoryStore, Store};

use crate::harness::{CONFIG, Harness, seconds, target};

#[tokio::test(start_paused = true)]
async fn an_ingester_with_a_full_disk_answers_queries_but_sends_no_heartbeats() {
    let mut harness = Harness::new().await;
    let store = Arc::new(MemoryStore::default());
    harness.store = Arc::clone(&store) as Arc<dyn Store>;
    harness.discoverer.set_config(CONFIG);
    harness.discoverer.assign(vec![target("a", "/metrics")]);
    harness.exporter.page("/metrics", "m 1\n");
    harness.start_discoverer().await;
    harness.start_ingester();
    seconds(25).await;
    let n_heartbeats = || harness.discoverer.n_heartbeats.load(Ordering::Relaxed);
    let stored = harness.values("m").await;
    assert!(n_heartbeats() > 5 && !stored.is_empty());

    store.set_full(true);
    seconds(4).await;
    let before = n_heartbeats();
    seconds(30).await;
    assert_eq!(n_heartbeats(), before);
    assert!(harness.values("m").await.starts_with(&stored));

    store.set_full(false);
    seconds(12).await;
    assert!(n_heartbeats() > before);
}
