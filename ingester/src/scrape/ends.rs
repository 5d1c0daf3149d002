//! Ends the series of removed targets.
//!
//! The row that ends them is written some time after the removal, so that a series has no gap if its target returns or another one
//! continues it. Every replica writes one, after the last row that any of them has. Ends that are not written yet are saved, and survive a restart.
use std::{collections::HashMap, sync::Arc};

use futures::FutureExt as _;
use model::{GroupKey, Millis, Outcome, RowHeader, TimeRange, Timestamp, end_delay};
use tokio::{
    task::{AbortHandle, JoinSet},
    time::sleep,
};
use tsdb::{RowValues, Tsdb, TsdbError};

use crate::{
    replication::last_rows,
    scrape::Scraping,
    storage::state::{PendingEnd, StateStore},
    targets::TargetState,
};

/// How long before its slot a row is written: receivers rely on the watermark, which does not wait for it.
const LEAD: Millis = Millis::from_seconds(1);
/// How long before its slot the other replicas are asked for later rows.
const ASKING_LEAD: Millis =
    Millis::new(LEAD.as_millis() + last_rows::ANSWER_TIME.as_millis() as i64);

/// The ends that are not written yet.
pub(super) struct Ends {
    scraping: Arc<Scraping>,
    pending: HashMap<GroupKey, AbortHandle>,
    due: JoinSet<(GroupKey, PendingEnd)>,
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
            // Repair brings the rows that were scraped while this ingester was down.
            let wait = (end.slot - LEAD - ends.scraping.node.now()).to_std();
            ends.insert(key, sleep(wait).map(move |()| end));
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
        let scraping = Arc::clone(&self.scraping);
        self.insert(key, after_last_rows(scraping, key, interval, end));
    }

    /// Forgets the end of a target that has returned.
    pub(super) async fn cancel(&mut self, key: GroupKey) {
        if let Some(task) = self.pending.remove(&key) {
            task.abort();
            save(&self.scraping, key, None).await;
        }
    }

    /// Waits until an end is due, and returns it; `None` if no end is pending.
    pub(super) async fn next(&mut self) -> Option<(GroupKey, PendingEnd)> {
        loop {
            // A task may have finished just before it was aborted.
            if let Ok((id, (key, end))) = self.due.join_next_with_id().await?
                && self.pending.get(&key).is_some_and(|task| task.id() == id)
            {
                self.pending.remove(&key);
                return Some((key, end));
            }
        }
    }

    /// Writes the row of an end that [`Ends::next`] has returned.
    pub(super) async fn write(&self, key: GroupKey, PendingEnd { at, slot }: PendingEnd) {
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
        save(scraping, key, None).await;
    }

    /// `end` returns when its row is due.
    fn insert(&mut self, key: GroupKey, end: impl Future<Output = PendingEnd> + Send + 'static) {
        let task = self.due.spawn(end.map(move |end| (key, end)));
        if let Some(replaced) = self.pending.insert(key, task) {
            replaced.abort();
        }
    }
}

/// Returns the end of a target at its first slot after `last`.
fn end_after(key: GroupKey, interval: Millis, last: Timestamp) -> PendingEnd {
    let at = key.slot_at_or_after(last + Millis::new(1), interval);
    let slot = at + end_delay(interval);
    PendingEnd { at, slot }
}

/// Postpones `end` for as long as another replica has scraped the target since, and copies these rows. Returns when its row is due.
async fn after_last_rows(
    scraping: Arc<Scraping>,
    key: GroupKey,
    interval: Millis,
    mut end: PendingEnd,
) -> PendingEnd {
    let (node, replica) = (&scraping.node, &scraping.replica);
    loop {
        let due = sleep((end.slot - LEAD - node.now()).to_std());
        sleep((end.slot - ASKING_LEAD - node.now()).to_std()).await;
        let Ok(slots) = TimeRange::new(end.at, node.now()) else {
            return end;
        };
        // Boxed, so that an end takes little memory while it waits.
        let copied = Box::pin(last_rows::copy(replica, key, slots)).await;
        let Some(last) = copied else {
            due.await;
            return end;
        };
        end = end_after(key, interval, last);
        end.slot = end.slot.max(node.now() + ASKING_LEAD);
        save(&scraping, key, Some(end)).await;
    }
}

async fn save(scraping: &Scraping, key: GroupKey, end: Option<PendingEnd>) {
    let save = move |state: &StateStore| state.save_end(key, end);
    scraping.storage.save("end of a target", save).await;
}
