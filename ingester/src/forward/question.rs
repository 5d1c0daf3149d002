//! What a sender asks other ingesters before rows of a target leave: whether earlier ones are missing here, and which series go on after its end.
use std::sync::Arc;

use foldhash::{HashMap, HashSet};
use model::{DynSort as _, GroupKey, Labels, Millis, TimeRange, Timestamp};
use proto::v1;
use tsdb::TsdbError;

use super::{
    Forwarding, LastRows,
    marks::series_hash,
    queue::Queue,
    relatives::{NOTICE, Relations},
    scraped::is_end,
};

/// How far ahead the next row of a target is looked for.
pub(super) const HORIZON: Millis = Millis::from_seconds(3600);

/// What the reader has to know of some rows of a target before it goes on.
pub(super) struct Question {
    pub(super) group: GroupKey,
    /// The slots before its first row, if the coverage does not show that it has no others.
    pub(super) before_first_row: Option<TimeRange>,
    /// The times between rows that do not follow each other.
    pub(super) skipped: Vec<TimeRange>,
    /// The time of the first row that ends the target.
    pub(super) end: Option<Timestamp>,
}

/// The answer to a [`Question`].
#[derive(Default)]
pub(super) struct Answer {
    /// Whether another ingester has rows of the target before the first one here.
    pub(super) has_earlier_rows: bool,
    /// The first skipped time of which rows were just copied.
    pub(super) copied: Option<TimeRange>,
    /// When relatives were last scraped with each shared series.
    continued: HashMap<u64, Timestamp>,
}

impl Question {
    /// Returns the question that only waits for the announcement of the new series of `group`.
    pub(super) const fn of_news(group: GroupKey) -> Self {
        Self {
            group,
            before_first_row: None,
            skipped: Vec::new(),
            end: None,
        }
    }

    pub(super) const fn is_empty(&self) -> bool {
        self.before_first_row.is_none() && self.skipped.is_empty() && self.end.is_none()
    }
}

impl Answer {
    /// Returns true if a relative with the series `labels` was scraped at the time `at` or later.
    pub(super) fn is_continued(&self, labels: &Labels, at: Timestamp) -> bool {
        (self.continued.get(&series_hash(labels))).is_some_and(|scraped| *scraped >= at)
    }
}

impl Relations {
    /// Announces the new series, and answers `question`.
    pub(super) async fn answer(&self, question: Question) -> Result<Answer, TsdbError> {
        self.announce().await;
        let (group, mut answer) = (question.group, Answer::default());
        for slots in question.skipped {
            if let LastRows::Copied(_) = self.copy_rows(group, slots).await {
                answer.copied = Some(slots);
                break;
            }
        }
        let is_related = self.queue.shared.lock().families.has(group);
        let after_end = question.end.filter(|_| is_related);
        let after_end = after_end.map(|at| TimeRange::between(at - NOTICE, at + HORIZON));
        if after_end.is_none() && question.before_first_row.is_none() {
            return Ok(answer);
        }
        let message = |slots: TimeRange| v1::TargetTime {
            group: group.0,
            slots: Some(slots.into()),
        };
        let request = v1::RelativesRequest {
            before_first_row: question.before_first_row.map(message),
            after_end: after_end.map(message),
            ..Default::default()
        };
        let mut continued = Vec::new();
        if let Some(slots) = after_end {
            let (forwarding, queue) = (Arc::clone(&self.forwarding), Arc::clone(&self.queue));
            let own = move || forwarding.continued(&queue, group, slots);
            continued = self.forwarding.node.offload().run(own).await?;
        }
        for theirs in self.ask(request).await {
            answer.has_earlier_rows |= theirs.has_earlier_row;
            continued.extend(theirs.continued);
        }
        continued.dyn_sort_by_key(|one| one.scraped_millis);
        for one in continued {
            let scraped = Timestamp::from_millis(one.scraped_millis);
            (answer.continued).extend(one.series.into_iter().map(|series| (series, scraped)));
        }
        Ok(answer)
    }

    /// Copies the rows that the replicas which answer have of `group` in `slots`.
    pub(super) async fn copy_rows(&self, group: GroupKey, slots: TimeRange) -> LastRows {
        let peers = self.answering();
        if peers.is_empty() {
            return LastRows::None;
        }
        self.replicas.copy_rows(group, slots, peers).await
    }
}

impl Forwarding {
    /// Returns the shared series of those relatives of `group` that were scraped in `slots`, each with the latest of them. Blocks.
    pub(super) fn continued(
        &self,
        queue: &Queue,
        group: GroupKey,
        slots: TimeRange,
    ) -> Result<Vec<v1::ScrapedSeries>, TsdbError> {
        let mut relatives = queue.shared.lock().families.members(&[group]);
        relatives.remove(&group);
        let mut scraped = Vec::new();
        for other in relatives {
            let rows = self.storage.db.headers(other, slots)?;
            let last = rows.iter().rfind(|row| !is_end(row)).map(|row| row.at);
            scraped.extend(last.zip(queue.shared.lock().families.shared(other).cloned()));
        }
        scraped.dyn_sort_by_key(|(at, _)| std::cmp::Reverse(*at));
        let mut named = HashSet::default();
        let message = |(at, series): (Timestamp, Arc<HashSet<u64>>)| v1::ScrapedSeries {
            scraped_millis: at.as_millis(),
            series: Vec::from_iter(series.iter().copied().filter(|one| named.insert(*one))),
        };
        let messages = scraped.into_iter().map(message);
        Ok(messages.filter(|one| !one.series.is_empty()).collect())
    }
}
