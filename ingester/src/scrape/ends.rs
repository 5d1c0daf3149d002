//! Ends the series of removed targets.
//!
//! The row that ends them is written some time after the removal, so that a series has no gap if its target returns or another one
//! continues it. Every replica writes one, after the last row that any of them has. An end is pending until it is written and all replicas
//! have confirmed that they have no later row. Pending ends are saved, and survive a restart.
//! A written end is [shared](crate::replication::ends) with those that have become replicas meanwhile.
use std::{collections::HashMap, ops::Range, sync::Arc};

use model::{GroupKey, Millis, Outcome, RowHeader, TimeRange, Timestamp, end_delay};
use tokio::{
    task::{AbortHandle, JoinSet},
    time::sleep,
};
use tokio_util::task::task_tracker::TaskTrackerToken;
use tsdb::{RowValues, Tsdb, TsdbError};

use super::gaps::Gaps;
use crate::{
    replication::{
        ends::EndRow,
        last_rows::{self, LastRows, Search, Wanted},
    },
    scrape::Scraping,
    storage::state::{PendingEnd, StateStore},
    targets::TargetState,
};

/// How long before its slot a row is written: receivers rely on the watermark, which does not wait for it.
const LEAD: Millis = Millis::from_seconds(1);
/// How long before its slot the other replicas are asked for later rows.
const ASKING_LEAD: Millis =
    Millis::new(LEAD.as_millis() + last_rows::ANSWER_TIME.as_millis() as i64);
/// An ingester that leaves does not wait for the ends of targets with longer intervals. Their series have left the default lookback by then.
const MAX_AWAITED_INTERVAL: Millis = Millis::from_seconds(300);

/// The pending ends.
pub(super) struct Ends {
    scraping: Arc<Scraping>,
    /// The task of each end, and its [`PendingEnd::since`].
    pending: HashMap<GroupKey, (AbortHandle, Timestamp)>,
    due: JoinSet<DueEnd>,
    /// The tasks that give written ends to the other replicas.
    sharing: JoinSet<()>,
    gaps: Gaps,
}

/// An end that has to be written, or forgotten, or both.
pub(super) struct DueEnd {
    key: GroupKey,
    end: PendingEnd,
    /// `None` if no other replica has a later row.
    search: Option<Search>,
    /// Keeps this ingester from leaving.
    unshared: Option<TaskTrackerToken>,
}

impl Ends {
    /// Begins with the ends and the `gaps` that the previous process saved.
    pub(super) fn new(
        scraping: Arc<Scraping>,
        saved: Vec<(GroupKey, PendingEnd)>,
        gaps: Vec<(GroupKey, TimeRange)>,
    ) -> Self {
        let mut ends = Self {
            gaps: Gaps::new(Arc::clone(&scraping), gaps),
            scraping,
            pending: HashMap::new(),
            due: JoinSet::new(),
            sharing: JoinSet::new(),
        };
        for (key, end) in saved {
            ends.follow(key, end, Search::new(key, end.since));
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
        self.follow(key, end, Search::new(key, end.since));
    }

    /// Forgets the end of a target that has returned, and is scraped from `start` on at the earliest.
    pub(super) async fn cancel(&mut self, key: GroupKey, start: Timestamp) {
        if let Some((task, since)) = self.pending.remove(&key) {
            task.abort();
            let start = start.max(self.scraping.node.now());
            self.forget(key, since..start).await;
        }
    }

    /// Forgets an end. Another replica may have scraped the `slots` before it.
    async fn forget(&mut self, key: GroupKey, slots: Range<Timestamp>) {
        if let Ok(slots) = TimeRange::new(slots.start, slots.end - Millis::new(1)) {
            self.gaps.add(key, slots).await;
        }
        save(&self.scraping, key, None).await;
    }

    /// Waits until an end is due, and returns it; `None` if no end is pending.
    pub(super) async fn next(&mut self) -> Option<DueEnd> {
        loop {
            // A task may have finished just before it was aborted.
            if let Ok((id, due)) = self.due.join_next_with_id().await?
                && self
                    .pending
                    .get(&due.key)
                    .is_some_and(|(task, _)| task.id() == id)
            {
                self.pending.remove(&due.key);
                return Some(due);
            }
        }
    }

    /// Does what is due for an end that [`Ends::next`] has returned.
    pub(super) async fn finish(&mut self, due: DueEnd) {
        let DueEnd {
            key,
            mut end,
            search,
            unshared,
        } = due;
        if !std::mem::replace(&mut end.is_written, true)
            && let Some(row) = self.write(key, end).await
        {
            self.share(row, unshared);
        }
        if let Some(search) = search {
            save(&self.scraping, key, Some(end)).await;
            self.follow(key, end, search);
        } else {
            self.forget(key, end.since..end.at).await;
        }
    }

    /// Stores the row of an end, and returns it unless that fails.
    async fn write(&self, key: GroupKey, end: PendingEnd) -> Option<EndRow> {
        let PendingEnd { at, slot, .. } = end;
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
        let row = EndRow { group: key, slot };
        match scraping.storage.with_db(append).await {
            // The previous process has written it, or another replica has shared it.
            Err(TsdbError::OutOfOrder { .. }) => Some(row),
            appended => {
                scraping.storage.record_append(key, slot, &appended);
                appended.is_ok().then_some(row)
            }
        }
    }

    /// Starts the task that gives `row` to the other replicas.
    fn share(&mut self, row: EndRow, unshared: Option<TaskTrackerToken>) {
        while self.sharing.try_join_next().is_some() {}
        let replica = Arc::clone(&self.scraping.replica);
        self.sharing.spawn(async move {
            // By its slot, those that knew the target have written it themselves.
            sleep(LEAD.to_std()).await;
            // Boxed, so that the ends of a large job take little memory while they wait.
            Box::pin(row.share(&replica)).await;
            drop(unshared);
        });
    }

    /// Starts the task that waits until `end` is due.
    fn follow(&mut self, key: GroupKey, end: PendingEnd, search: Search) {
        let scraping = Arc::clone(&self.scraping);
        let is_awaited = !end.is_written && end.interval <= MAX_AWAITED_INTERVAL;
        let unshared = is_awaited.then(|| scraping.replica.unshared_ends.token());
        let task = self.due.spawn(async move {
            let (end, search) = after_last_rows(&scraping, key, end, search).await;
            DueEnd {
                key,
                end,
                search,
                unshared,
            }
        });
        if let Some((replaced, _)) = self.pending.insert(key, (task, end.since)) {
            replaced.abort();
        }
    }
}

/// Returns the end of a target at its first slot after `last`.
fn end_after(key: GroupKey, interval: Millis, last: Timestamp) -> PendingEnd {
    let at = key.slot_at_or_after(last + Millis::new(1), interval);
    PendingEnd {
        since: at,
        at,
        slot: at + end_delay(interval),
        interval,
        is_written: false,
    }
}

/// Copies the rows that other replicas have scraped since the removal, and moves the end behind them. Returns when its row is due or it is confirmed,
/// with the search if that has to go on.
async fn after_last_rows(
    scraping: &Scraping,
    key: GroupKey,
    mut end: PendingEnd,
    mut search: Search,
) -> (PendingEnd, Option<Search>) {
    let (node, replica) = (&scraping.node, &scraping.replica);
    loop {
        let due = sleep((end.slot - LEAD - node.now()).to_std());
        if end.is_written {
            search.pause().await;
        } else {
            sleep((end.slot - ASKING_LEAD - node.now()).to_std()).await;
        }
        // The clock was set back.
        if node.now() < end.at {
            break (end, None);
        }
        // Boxed, so that an end takes little memory while it waits.
        match Box::pin(search.copy(replica, Wanted::All)).await {
            LastRows::Copied(last) if last >= end.at => {
                end = PendingEnd {
                    since: end.since,
                    ..end_after(key, end.interval, last)
                };
                end.slot = end.slot.max(node.now() + ASKING_LEAD);
                save(scraping, key, Some(end)).await;
            }
            last_rows if last_rows == LastRows::None || !end.is_written => {
                due.await;
                let search = Some(search).filter(|_| last_rows != LastRows::None);
                break (end, search);
            }
            _ => {}
        }
    }
}

async fn save(scraping: &Scraping, key: GroupKey, end: Option<PendingEnd>) {
    let save = move |state: &StateStore| state.save_end(key, end);
    scraping.storage.save("end of a target", save).await;
}
