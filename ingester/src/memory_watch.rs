//! Keeps the guard of the memory informed of the other ingesters, saves its record, and evicts series while memory is short.
use std::{sync::Arc, time::Duration};

use proto::v1::Explosions;
use runtime::{Chain, Clock};
use tokio::{sync::watch, time::sleep};
use tracing::warn;
use tsdb::Tsdb;

use crate::{
    limits::{MemoryGuard, SeriesLimiter},
    storage::{Storage, state::StateStore},
};

const REVIEW_PERIOD: Duration = Duration::from_millis(500);
const EVICTION_PERIOD: Duration = Duration::from_secs(20);

/// Never returns. `heard` has the explosions of all ingesters.
pub(crate) async fn run(
    limiter: Arc<SeriesLimiter>,
    storage: Arc<Storage>,
    clock: Arc<dyn Clock>,
    heard: watch::Receiver<Explosions>,
) {
    let guard = &limiter.memory;
    if !guard.is_watching() {
        return std::future::pending().await;
    }
    tokio::join!(biased; review(guard, &storage, &*clock, heard), evict_while_short(guard, &storage));
}

async fn review(
    guard: &MemoryGuard,
    storage: &Storage,
    clock: &dyn Clock,
    heard: watch::Receiver<Explosions>,
) {
    let mut saved = Explosions::default();
    loop {
        guard.review(&heard.borrow().all, clock.now());
        save_changes(guard, storage, &mut saved).await;
        sleep(REVIEW_PERIOD).await;
    }
}

/// Saves the record after the last scrape and push, which may have added a refusal since the last review.
pub(crate) async fn finish(guard: &MemoryGuard, storage: &Storage) {
    save_changes(guard, storage, &mut Explosions::default()).await;
}

async fn save_changes(guard: &MemoryGuard, storage: &Storage, saved: &mut Explosions) {
    let record = guard.record();
    if record == *saved {
        return;
    }
    let new = record.clone();
    let save = move |state: &StateStore| state.save_explosions(&new);
    if storage.save("explosions", save).await.is_some() {
        *saved = record;
    }
}

async fn evict_while_short(guard: &MemoryGuard, storage: &Storage) {
    loop {
        sleep(EVICTION_PERIOD).await;
        if guard.is_short()
            && !storage.disk.is_failing()
            && let Err(error) = storage.with_db(Tsdb::evict_ended).await
        {
            warn!(error = %Chain(&error), "evicting series failed");
        }
    }
}
