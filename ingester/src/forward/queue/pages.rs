//! The pages in which records, notes and marks go from one ingester to another. All methods block.
use coverage::ShardSet;
use model::{GroupKey, TimeRange, Timestamp};
use prost::Message as _;
use proto::v1;
use store::StoreError;

use super::Queue;
use crate::forward::decide::{Record, RecordKey, half_open, next_page};

/// The most records that are looked at for one page.
const PAGE_RECORDS: usize = 2000;
/// A page ends when its records have this size.
const PAGE_BYTES: usize = 4 << 20;

impl Queue {
    /// Returns the page of `shards` that begins at `start`. Of targets, it has only the records in `slots`.
    pub(crate) fn page(
        &self,
        shards: &ShardSet,
        start: v1::PageStart,
        slots: Option<TimeRange>,
    ) -> Result<v1::QueuePage, StoreError> {
        let first = RecordKey::from(start.key.unwrap_or_default());
        let start_of = |has_marks, key| Some(v1::PageStart { has_marks, key });
        let mut page = v1::QueuePage::default();
        if start.has_marks {
            page.marks = self.state().marks.page(shards, first.group);
            let next = next_page(&page.marks).map(|group| RecordKey { group, ..first }.into());
            page.next = next.and(start_of(true, next));
            return Ok(page);
        }
        if start.key.is_none() {
            page.late = self.state().position.message(&self.name).late;
            (page.late).retain(|late| shards.contains(GroupKey(late.group).shard()));
        }
        let mut recorded = self.state().recorded.clone();
        recorded.retain(|group, _| *group >= first.group && shards.contains(group.shard()));
        let mut n_seen = 0;
        let mut n_bytes = 0;
        for (group, time) in recorded {
            let Some(time) = Some(time).filter(|_| group.is_pushed()).or(slots) else {
                continue;
            };
            let resumed = if group == first.group {
                first.at
            } else {
                Timestamp::MIN
            };
            let time = time.start().max(resumed)..half_open(time).end;
            for record in self.journal().scan(group, time)? {
                let record = record?;
                if record.key < first {
                    continue;
                }
                if n_seen == PAGE_RECORDS || n_bytes >= PAGE_BYTES {
                    page.next = start_of(false, Some(record.key.into()));
                    return Ok(page);
                }
                n_seen += 1;
                let state = self.state();
                let mark = state.marks.get(group);
                if mark.is_none_or(|mark| !mark.records.contains_key(&record.key.id)) {
                    n_bytes += record.content.encoded_len();
                    page.records.push(record.into_message());
                }
            }
        }
        page.next = start_of(true, None);
        Ok(page)
    }

    pub(crate) fn add_page(&self, page: v1::QueuePage) -> Result<(), StoreError> {
        let mut state = self.state();
        state.marks.add_messages(page.marks, self.host.node.now());
        state.position.add_late_messages(&page.late);
        let unsent = state.position.unsent();
        drop(state);
        if !page.late.is_empty() {
            self.save();
        }
        let records = Vec::from_iter(page.records.into_iter().filter_map(Record::of_message));
        let needed = Vec::from_iter(records.iter().filter(|one| one.is_needed(&unsent)));
        self.journal().add(&needed)
    }
}
