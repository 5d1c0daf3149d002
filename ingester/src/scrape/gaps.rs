//! Gives all replicas the same rows for the time in which a target was removed, since one of them may have heard of that late.
//!
//! Such a **gap** is open until every replica has answered. Open gaps are saved, and survive a restart.
use std::sync::Arc;

use model::{GroupKey, TimeRange};
use tokio::task::JoinSet;

use crate::{
    replication::last_rows::{LastRows, Search, Wanted},
    scrape::Scraping,
    storage::state::StateStore,
};

/// The open gaps.
pub(super) struct Gaps {
    scraping: Arc<Scraping>,
    tasks: JoinSet<()>,
}

impl Gaps {
    /// Begins with the gaps that the previous process saved.
    pub(super) fn new(scraping: Arc<Scraping>, saved: Vec<(GroupKey, TimeRange)>) -> Self {
        let mut tasks = JoinSet::new();
        for (key, slots) in saved {
            tasks.spawn(close(Arc::clone(&scraping), key, slots));
        }
        Self { scraping, tasks }
    }

    pub(super) async fn add(&mut self, key: GroupKey, slots: TimeRange) {
        while self.tasks.try_join_next().is_some() {}
        save(&self.scraping, key, slots, true).await;
        (self.tasks).spawn(close(Arc::clone(&self.scraping), key, slots));
    }
}

async fn close(scraping: Arc<Scraping>, key: GroupKey, slots: TimeRange) {
    let replica = &scraping.replica;
    let mut search = Search::new(key, slots.start());
    // Boxed, so that a gap takes little memory while it waits.
    while Box::pin(search.copy(replica, Wanted::Until(slots.end()))).await != LastRows::None
        || !Box::pin(search.share(replica, slots)).await
    {
        search.pause().await;
    }
    save(&scraping, key, slots, false).await;
}

async fn save(scraping: &Scraping, key: GroupKey, slots: TimeRange, is_open: bool) {
    let save = move |state: &StateStore| state.save_gap(key, slots, is_open);
    scraping.storage.save("gap of a target", save).await;
}
