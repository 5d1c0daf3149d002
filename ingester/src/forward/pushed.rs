//! Reads the unsent samples and exemplars of a pushed group.
use std::{collections::VecDeque, ops::Range};

use column::DecodeBuffer;
use foldhash::HashMap;
use model::{GroupKey, GroupSlice, Sample, Stamp, Timestamp, is_deleted_nan};
use tsdb::TsdbError;

use super::{
    Forwarding,
    chunk::{Part, Point, closed, pieces},
    journal::Record,
    marks::{Mark, series_hash},
    plan::Window,
    queue::Queue,
};

/// The samples of one pushed group in one round.
pub(super) struct PushedRows {
    pub(super) group: GroupKey,
    window: Window,
    /// The timestamps that are left, ascending. They return to the queue unless they are read.
    unread: VecDeque<Range<Timestamp>>,
    /// Whether later samples have gone ahead of `window`, so that their marks do not apply.
    is_gap: bool,
    /// If the samples are lent, the key by which the marks will show that the leader has sent them.
    receipt: Option<u64>,
}

/// The stored samples of some unread timestamps.
pub(super) struct Piece {
    time: Range<Timestamp>,
    /// The exclusive end that the caller has asked for.
    end: Timestamp,
    pub(super) slice: Option<GroupSlice>,
}

/// The group has got samples that must leave before those that were read.
pub(super) struct Overtaken;

/// Returns where the gap ends, if later samples of `group` have gone ahead of `window`.
pub(super) fn gap_end(queue: &Queue, group: GroupKey, window: Window) -> Option<Timestamp> {
    let since = queue.marks.lock().get(group).map(|mark| mark.since);
    since.filter(|since| window.start < *since)
}

impl PushedRows {
    /// Takes the unread timestamps of `group` from `queue`. With a `receipt`, the queue keeps a copy until the leader has sent the samples.
    pub(super) fn new(
        forwarding: &Forwarding,
        queue: &Queue,
        group: GroupKey,
        window: Window,
        receipt: Option<u64>,
    ) -> Result<Self, TsdbError> {
        let gap_end = gap_end(queue, group, window);
        let ranges = match gap_end {
            Some(end) => vec![window.start..end.min(window.settled)],
            None => queue.settled_unread(group).take(group, receipt),
        };
        let receipt = receipt.filter(|_| gap_end.is_none() && !ranges.is_empty());
        let mut unread = VecDeque::new();
        for range in ranges {
            let middle = window.end.clamp(range.start, range.end.max(range.start));
            unread.extend(pieces(
                &forwarding.storage.db,
                &[group],
                range.start..middle,
            )?);
            unread.extend(Some(middle..range.end).filter(|later| !later.is_empty()));
        }
        Ok(Self {
            group,
            window,
            unread,
            is_gap: gap_end.is_some(),
            receipt,
        })
    }

    /// Returns the first timestamps that are left.
    pub(super) fn next_piece(&self) -> Option<Range<Timestamp>> {
        self.unread.front().cloned()
    }

    /// Returns the timestamps that were not read to `queue`. A loan ends with the returned part, which has its receipt.
    /// The loan has all samples before `until`.
    pub(super) fn close(self, queue: &Queue, until: Timestamp, now: Timestamp) -> Option<Part> {
        for time in self.unread.iter().filter(|_| !self.is_gap) {
            queue.unread.lock().add(self.group, time.clone());
        }
        let mark = Mark {
            since: self.window.start,
            until: until.max(self.window.start),
            records: HashMap::from_iter([(self.receipt?, now)]),
            ..Mark::default()
        };
        Some(Part::new(
            self.no_rows(),
            Vec::new(),
            mark,
            &Mark::default(),
        ))
    }

    const fn no_rows(&self) -> GroupSlice {
        GroupSlice {
            group: self.group,
            rows: Vec::new(),
            series: Vec::new(),
        }
    }

    /// Reads the unread timestamps before `end`.
    pub(super) fn read(&self, forwarding: &Forwarding, end: Timestamp) -> Result<Piece, TsdbError> {
        let time = match self.n_pieces_before(end).checked_sub(1) {
            Some(last) => self.unread[0].start..self.unread[last].end.min(end),
            None => end..end,
        };
        let slice = closed(&time).map(|time| forwarding.storage.db.tail(self.group, time));
        let slice = slice.transpose()?.flatten();
        Ok(Piece { time, end, slice })
    }

    fn n_pieces_before(&self, end: Timestamp) -> usize {
        self.unread.partition_point(|piece| piece.start < end)
    }

    /// Returns the unsent samples of `piece`. A sample older than `oldest_marked` is included only if the journal has a record of it.
    ///
    /// If the samples go with those of another group, `is_merged` makes sure that none before the end of `piece` is left behind.
    pub(super) fn take(
        &mut self,
        forwarding: &Forwarding,
        queue: &Queue,
        piece: Piece,
        oldest_marked: Timestamp,
        is_merged: bool,
    ) -> Result<Result<Option<Part>, Overtaken>, TsdbError> {
        let Piece { time, end, slice } = piece;
        // The slice may have the later samples of a push without its earlier ones, which their mark would then hide.
        forwarding.open_pushes.wait_for(self.group);
        let must_have = if is_merged { end } else { time.start };
        let first_new = queue.unread.lock().first(self.group, self.receipt);
        if !self.is_gap && first_new.is_some_and(|first| first < must_have) {
            return Ok(Err(Overtaken));
        }
        if time.is_empty() {
            return Ok(Ok(None));
        }
        let rest = self.unread.drain(..self.n_pieces_before(end)).next_back();
        if let Some(rest) = rest.filter(|last| last.end > end) {
            self.unread.push_front(end..rest.end);
        }
        let mut records = queue.journal.read(self.group, &time)?;
        let slice = slice.unwrap_or_else(|| self.no_rows());
        let (marks, none) = (queue.marks.lock(), Mark::default());
        let sent = marks.get(self.group).unwrap_or(&none);
        records.retain(|record| !sent.records.contains_key(&record.key.id));
        let mut part = unsent(slice, &records, sent, self.is_gap, oldest_marked);
        (part.mark.since, part.mark.until) = (self.window.start, time.end.max(self.window.start));
        Ok(Ok(Some(part)))
    }
}

/// Returns the samples of `slice` that are in `records`, or newer than their marks in `sent` and not before `oldest_marked`.
/// In a gap, the marks of the series do not apply.
fn unsent(
    slice: GroupSlice,
    records: &[Record],
    sent: &Mark,
    is_gap: bool,
    oldest_marked: Timestamp,
) -> Part {
    let mut recorded: HashMap<(u64, Timestamp), Vec<&Record>> = HashMap::default();
    for record in records {
        for series in &record.content.series {
            recorded
                .entry((*series, record.key.at))
                .or_default()
                .push(record);
        }
    }
    let (mut points, mut mark, mut buffer) = (Vec::new(), Mark::default(), DecodeBuffer::default());
    for (number, series) in slice.series.iter().enumerate() {
        let hash = series_hash(&series.labels);
        let (marked, mut newest) = (sent.series.get(&hash).copied().filter(|_| !is_gap), None);
        let values = series.rows.iter().zip(series.values.numbers(&mut buffer));
        for (index, (row, &value)) in values.enumerate() {
            let header = &slice.rows[row as usize];
            let at = series.times.get(index).copied().unwrap_or(header.at);
            let own = recorded.get(&(hash, at)).map_or(&[][..], Vec::as_slice);
            mark.records
                .extend(own.iter().map(|record| (record.key.id, record.due())));
            let is_newer =
                Some(at) > marked && at >= oldest_marked && header.stamp != Stamp::HISTORY;
            if (is_newer || !own.is_empty()) && !is_deleted_nan(value) {
                points.push(Point {
                    is_single: is_gap || !own.is_empty(),
                    ..Point::new(number, row, index, Sample { at, value })
                });
                newest = Some(at);
            }
        }
        mark.series.extend(
            newest
                .filter(|at| *at >= oldest_marked)
                .map(|at| (hash, at)),
        );
    }
    let mut part = Part::new(slice, points, mark, sent);
    for record in records
        .iter()
        .filter(|record| record.content.series.is_empty())
    {
        // Each replica has dated its copy by the arrival there.
        if part
            .mark
            .records
            .insert(record.key.id, record.due())
            .is_none()
        {
            part.add_exemplars(record, sent);
        }
    }
    part
}

#[cfg(test)]
mod tests {
    use model::{Labels, Outcome, RowHeader, SeriesSlice};

    use super::*;

    #[test]
    fn a_sample_behind_its_mark_is_sent_only_by_its_record() {
        let (at, group) = (Timestamp::from_millis, GroupKey(u64::MAX));
        let names = ["a", "b"].map(|name| Labels::from_pairs([("__name__", name)]));
        let [a, b] = names.each_ref().map(series_hash);
        let stamp = Stamp {
            outcome: Outcome::Success,
            epoch: 1,
            ..Stamp::HISTORY
        };
        let series = names.map(|labels| SeriesSlice {
            labels,
            rows: vec![0, 1, 2].into(),
            values: vec![1.0; 3].into(),
            ..SeriesSlice::default()
        });
        let slice = GroupSlice {
            group,
            rows: Vec::from([10, 20, 30].map(|time| RowHeader {
                slot: at(time),
                at: at(time),
                stamp,
            })),
            series: series.into(),
        };
        let mut sent = Mark::default();
        sent.series.insert(a, at(30));
        // The sample of the second record was stored after the read.
        let records = [20, 25].map(|time| Record::of_samples(group, at(time), vec![a], at(40)));
        let part = unsent(slice, &records, &sent, false, at(15));
        let points = part
            .points
            .iter()
            .map(|point| (point.series, point.sample.at.as_millis()));
        assert_eq!(Vec::from_iter(points), [(0, 20), (1, 20), (1, 30)]);
        assert_eq!(part.mark.series[&b], at(30));
        assert_eq!(
            Vec::from_iter(part.mark.records.keys()),
            [&records[0].key.id]
        );
    }
}
