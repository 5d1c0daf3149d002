//! Ends the series of removed targets.
//!
//! The row that ends them is written some time after the removal, so that a series has no gap if its target returns or another one
//! continues it. Every replica writes one, after the last row that any of them has. An end is pending until it is written and all replicas
//! have confirmed that they have no later row. Pending ends are saved, and survive a restart.
use std::{collections::HashMap, sync::Arc, time::Duration};

use model::{GroupKey, Millis, Outcome, RowHeader, TimeRange, Timestamp, end_delay};
use tokio::{
    task::{AbortHandle, JoinSet},
    time::sleep,
};
use tsdb::{RowValues, Tsdb, TsdbError};

use crate::{
    replication::last_rows::{self, LastRows},
    scrape::Scraping,
    storage::state::{PendingEnd, StateStore},
    targets::TargetState,
};

/// How long before its slot a row is written: receivers rely on the watermark, which does not wait for it.
const LEAD: Millis = Millis::from_seconds(1);
/// How long before its slot the other replicas are asked for later rows.
const ASKING_LEAD: Millis =
    Millis::new(LEAD.as_millis() + last_rows::ANSWER_TIME.as_millis() as i64);
/// The pause before a replica that has not confirmed an end is asked again doubles from the first of these to the second.
const PAUSES: [Duration; 2] = [Duration::from_secs(2), Duration::from_secs(60)];

/// The pending ends.
pub(super) struct Ends {
    scraping: Arc<Scraping>,
    pending: HashMap<GroupKey, AbortHandle>,
    due: JoinSet<DueEnd>,
}

/// An end that has to be written, or forgotten, or both.
pub(super) struct DueEnd {
    key: GroupKey,
    end: PendingEnd,
    /// Whether no other replica has a later row.
    is_confirmed: bool,
}

impl Ends {
    /// Begins with the ends that the previous process saved.
    pub(super) fn new(scraping: Arc<Scraping>, saved: Vec<(GroupKey, PendingEnd)>) -> Self {
        let mut ends = Self {
            scraping,
            pending: HashMap::new(),
            due: JoinSet::new(),
        };
        for (key, end) in saved {
            (ends.scraping.forwarding.removed_targets).set(key, Some(end.at));
            ends.follow(key, end);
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
        let end = end_after(key, interval, last);
        save(&self.scraping, key, Some(end)).await;
        self.follow(key, end);
    }

    /// Forgets the end of a target that has returned.
    pub(super) async fn cancel(&mut self, key: GroupKey) {
        if let Some(task) = self.pending.remove(&key) {
            task.abort();
            save(&self.scraping, key, None).await;
        }
    }

    /// Waits until an end is due, and returns it; `None` if no end is pending.
    pub(super) async fn next(&mut self) -> Option<DueEnd> {
        loop {
            // A task may have finished just before it was aborted.
            if let Ok((id, due)) = self.due.join_next_with_id().await?
                && self
                    .pending
                    .get(&due.key)
                    .is_some_and(|task| task.id() == id)
            {
                self.pending.remove(&due.key);
                return Some(due);
            }
        }
    }

    /// Does what is due for an end that [`Ends::next`] has returned.
    pub(super) async fn finish(&mut self, due: DueEnd) {
        let DueEnd { key, mut end, .. } = due;
        if !std::mem::replace(&mut end.is_written, true) {
            self.write(key, end).await;
        }
        save(&self.scraping, key, Some(end).filter(|_| !due.is_confirmed)).await;
        if !due.is_confirmed {
            self.follow(key, end);
        }
    }

    async fn write(&self, key: GroupKey, PendingEnd { at, slot, .. }: PendingEnd) {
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
    }

    /// Starts the task that waits until `end` is due.
    fn follow(&mut self, key: GroupKey, end: PendingEnd) {
        let scraping = Arc::clone(&self.scraping);
        let task = self.due.spawn(after_last_rows(scraping, key, end));
        if let Some(replaced) = self.pending.insert(key, task) {
            replaced.abort();
        }
    }
}

/// Returns the end of a target at its first slot after `last`.
fn end_after(key: GroupKey, interval: Millis, last: Timestamp) -> PendingEnd {
    let at = key.slot_at_or_after(last + Millis::new(1), interval);
    PendingEnd {
        at,
        slot: at + end_delay(interval),
        interval,
        is_written: false,
    }
}

/// Copies the rows that other replicas have scraped since `end`, and moves the end behind them. Returns when its row is due or it is confirmed.
async fn after_last_rows(scraping: Arc<Scraping>, key: GroupKey, mut end: PendingEnd) -> DueEnd {
    let (node, replica, mut pause) = (&scraping.node, &scraping.replica, PAUSES[0]);
    loop {
        let due = sleep((end.slot - LEAD - node.now()).to_std());
        if end.is_written {
            sleep(pause).await;
            pause = PAUSES[1].min(2 * pause);
        } else {
            sleep((end.slot - ASKING_LEAD - node.now()).to_std()).await;
        }
        let last_rows = match TimeRange::new(end.at, node.now()) {
            // Boxed, so that an end takes little memory while it waits.
            Ok(slots) => Box::pin(last_rows::copy(replica, key, slots)).await,
            // The clock was set back.
            Err(_) => {
                break DueEnd {
                    key,
                    end,
                    is_confirmed: true,
                };
            }
        };
        let is_confirmed = last_rows == LastRows::None;
        if let LastRows::Copied(last) = last_rows {
            end = end_after(key, end.interval, last);
            end.slot = end.slot.max(node.now() + ASKING_LEAD);
            save(&scraping, key, Some(end)).await;
        } else if is_confirmed || !end.is_written {
            due.await;
            break DueEnd {
                key,
                end,
                is_confirmed,
            };
        }
    }
}

async fn save(scraping: &Scraping, key: GroupKey, end: Option<PendingEnd>) {
    (scraping.forwarding.removed_targets).set(key, end.map(|end| end.at));
    let save = move |state: &StateStore| state.save_end(key, end);
    scraping.storage.save("end of a target", save).await;
}
