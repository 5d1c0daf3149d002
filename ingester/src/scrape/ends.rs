//! Ends the series of removed targets.
//!
//! The row that ends them is written some time after the removal, so that a series has no gap if its target returns or another one
//! continues it. Every replica writes one. Ends that are not written yet are saved, and survive a restart.
use std::{collections::HashMap, sync::Arc};

use futures::StreamExt as _;
use model::{GroupKey, Millis, Outcome, RowHeader, Timestamp, end_delay};
use tokio_util::time::{DelayQueue, delay_queue};
use tsdb::{RowValues, Tsdb, TsdbError};

use crate::{scrape::Scraping, storage::state::PendingEnd, targets::TargetState};

/// How long before its slot a row is written: receivers rely on the watermark, which does not wait for it.
const LEAD: Millis = Millis::from_seconds(1);
/// Timers have a limit, and intervals do not.
const MAX_WAIT: Millis = Millis::from_seconds(365 * 86_400);

/// The ends that are not written yet.
pub(super) struct Ends {
    scraping: Arc<Scraping>,
    pending: HashMap<GroupKey, (PendingEnd, delay_queue::Key)>,
    due: DelayQueue<GroupKey>,
}

impl Ends {
    /// Begins with the ends that the previous process saved.
    pub(super) fn new(scraping: Arc<Scraping>, saved: Vec<(GroupKey, PendingEnd)>) -> Self {
        let mut ends = Self {
            scraping,
            pending: HashMap::new(),
            due: DelayQueue::new(),
        };
        for (key, end) in saved {
            ends.insert(key, end);
        }
        ends
    }

    /// Ends the series of a target at its first slot after `now`.
    pub(super) async fn add(&mut self, state: &TargetState, now: Timestamp) {
        if state.is_relayed() {
            return;
        }
        let (key, interval) = (state.key, state.target.settings.interval);
        let last = state
            .last_scrape()
            .started_at
            .filter(|at| !at.is_ahead_of(now));
        let last = last.map_or(now, |at| at.max(now));
        let at = key.slot_at_or_after(last + Millis::new(1), interval);
        let slot = at + end_delay(interval);
        let end = PendingEnd { at, slot };
        self.insert(key, end);
        self.save(key, Some(end)).await;
    }

    /// Forgets the end of a target that has returned.
    pub(super) async fn cancel(&mut self, key: GroupKey) {
        if let Some((_, timer)) = self.pending.remove(&key) {
            self.due.try_remove(&timer);
            self.save(key, None).await;
        }
    }

    /// Waits until an end is due, and returns its group; `None` if no end is pending.
    pub(super) async fn next(&mut self) -> Option<GroupKey> {
        Some(self.due.next().await?.into_inner())
    }

    /// Writes the row of the group that [`Ends::next`] has returned.
    pub(super) async fn write(&mut self, key: GroupKey) {
        let Some((PendingEnd { at, slot }, _)) = self.pending.remove(&key) else {
            return;
        };
        let (scraping, now) = (&self.scraping, self.scraping.node.now());
        // The timer does not know that the clock was set back.
        let (at, slot) = if slot.is_ahead_of(now) {
            (now, now + LEAD)
        } else {
            (at, slot)
        };
        let stamp = scraping.node.stamp(Outcome::End, scraping.node.rank(key));
        let append =
            move |db: &Tsdb| db.append(key, RowHeader { slot, at, stamp }, &RowValues::default());
        match scraping.storage.with_db(append).await {
            // The previous process has written it.
            Err(TsdbError::OutOfOrder { .. }) => {}
            appended => scraping.storage.record_append(key, slot, &appended),
        }
        self.save(key, None).await;
    }

    fn insert(&mut self, key: GroupKey, end: PendingEnd) {
        let wait = (end.slot - LEAD - self.scraping.node.now()).min(MAX_WAIT);
        let timer = self.due.insert(key, wait.to_std());
        self.pending.insert(key, (end, timer));
    }

    async fn save(&self, key: GroupKey, end: Option<PendingEnd>) {
        let storage = &self.scraping.storage;
        storage
            .save("end of a target", move |state| state.save_end(key, end))
            .await;
    }
}
