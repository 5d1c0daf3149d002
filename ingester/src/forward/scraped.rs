//! Reads the unsent rows of a target, and turns them into the samples that Prometheus would have logged.
use std::{collections::VecDeque, ops::Range};

use column::DecodeBuffer;
use model::{
    GroupKey, GroupSlice, Labels, MAX_END_DELAY, Millis, Outcome, RowHeader, STALE_NAN, Sample,
    TimeRange, Timestamp, is_deleted_nan,
};
use tsdb::TsdbError;

use super::{
    Forwarding,
    chunk::{Part, Point, closed, pieces},
    journal::half_open,
    marks::{Mark, series_hash},
    plan::Window,
    question::{Answer, Question},
    queue::Queue,
};

/// The rows of one target in one round.
pub(super) struct ScrapedRows {
    pub(super) group: GroupKey,
    window: Window,
    /// The slots that are left.
    pieces: VecDeque<Range<Timestamp>>,
    /// The first slot that this round adds to the range of the mark. Rows before it are early: they leave after later ones.
    marked_from: Timestamp,
    /// The slots for which the position has a note, since rows may arrive in them after the position has passed.
    noted: Range<Timestamp>,
    /// If a row before this slot ends the target, its staleness markers were sent already.
    ended_until: Timestamp,
    /// The end of the last scraped row that earlier rounds have sent.
    scraped_until: Option<Timestamp>,
    /// The slot of the last row that was sent.
    previous: Option<Timestamp>,
    /// The first row that has to wait for a later round.
    pub(super) waiting: Option<RowHeader>,
    /// Rows after this time wait.
    pub(super) until: Timestamp,
}

impl ScrapedRows {
    pub(super) fn new(
        forwarding: &Forwarding,
        queue: &Queue,
        group: GroupKey,
        window: Window,
    ) -> Result<Self, TsdbError> {
        let marks = queue.marks.lock();
        let marked = marks.get(group).map(|mark| mark.since..mark.until);
        let scraped_until = marks.get(group).map(Mark::scraped_until);
        drop(marks);
        let sent = marked.clone().unwrap_or(window.start..window.start);
        let ended_until = window.start.max(sent.end);
        let noted = queue.position.lock().noted(group).map(half_open);
        let noted = noted.unwrap_or(Timestamp::MAX..Timestamp::MAX);
        let marked_from =
            (noted.start.max(scraped_until.unwrap_or(Timestamp::MIN))).min(ended_until);
        let early_end = sent
            .start
            .min(marked_from)
            .min(window.end)
            .max(window.start);
        let noted_end = noted.end.min(marked_from).min(window.end);
        let mut all = VecDeque::new();
        for slots in [
            noted.start..noted_end.min(window.start),
            window.start..early_end,
            noted.start.max(early_end)..noted_end,
            marked_from..window.end,
        ] {
            all.extend(pieces(
                &forwarding.storage.db,
                &[group, group.overflow()],
                slots,
            )?);
        }
        Ok(Self {
            group,
            window,
            pieces: all,
            noted,
            marked_from,
            ended_until,
            scraped_until: scraped_until.filter(|end| *end > Timestamp::default()),
            previous: marked.map(|sent| sent.end - Millis::new(1)),
            waiting: None,
            until: Timestamp::MAX,
        })
    }

    /// Returns the slots that [`Self::read`] reads, unless none are left.
    pub(super) fn next_piece(&self) -> Option<Range<Timestamp>> {
        self.pieces.front().cloned()
    }

    pub(super) fn read(
        &self,
        forwarding: &Forwarding,
        queue: &Queue,
    ) -> Result<Option<GroupSlice>, TsdbError> {
        let Some(slots) = self.pieces.front().and_then(closed) else {
            return Ok(None);
        };
        // A noted target is in every round, mostly with nothing new.
        if !self.noted.is_empty() && self.unmarked(forwarding, queue, slots)?.is_empty() {
            return Ok(None);
        }
        forwarding.storage.db.tail(self.group, slots)
    }

    /// Returns the rows that are left to send.
    pub(super) fn unsent(
        &self,
        forwarding: &Forwarding,
        queue: &Queue,
    ) -> Result<Vec<RowHeader>, TsdbError> {
        let mut rows = Vec::new();
        for slots in self.pieces.iter().filter_map(closed) {
            rows.extend(self.unmarked(forwarding, queue, slots)?);
        }
        if let Some(mark) = queue.marks.lock().get(self.group) {
            rows.retain(|row| mark.rows.can_hold(row.slot));
        }
        Ok(rows)
    }

    /// Returns the rows in `slots` that the mark does not have.
    fn unmarked(
        &self,
        forwarding: &Forwarding,
        queue: &Queue,
        slots: TimeRange,
    ) -> Result<Vec<RowHeader>, TsdbError> {
        // The end of a target is stored under its time, which is before its slot.
        let times = TimeRange::between(slots.start() - MAX_END_DELAY, slots.end());
        let mut rows = forwarding.storage.db.headers(self.group, times)?;
        rows.retain(|row| slots.contains(row.slot));
        if let Some(mark) = queue.marks.lock().get(self.group) {
            rows.retain(|row| !mark.rows.contains(row.slot));
        }
        Ok(rows)
    }

    /// Returns what has to be known before the rows of `slice`, the next piece, can leave.
    pub(super) fn question(
        &self,
        forwarding: &Forwarding,
        slice: &GroupSlice,
        has_peers: bool,
    ) -> Question {
        let start = self
            .pieces
            .front()
            .map_or(Timestamp::MAX, |piece| piece.start);
        let first = slice.rows.first().filter(|_| self.previous.is_none());
        let end = (slice.rows.iter()).find(|row| is_end(row) && row.slot >= start);
        let skipped = has_peers.then(|| self.skipped(forwarding, &slice.rows, start));
        Question {
            group: self.group,
            before_first_row: first.and_then(|row| closed(&(self.window.covered..row.slot))),
            skipped: skipped.unwrap_or_default(),
            end: end.map(|row| row.at),
        }
    }

    /// Returns the times that `rows` from the slot `start` on skip although the coverage has no hole.
    ///
    /// The target was removed then, or not scraped at all. In the first case, a replica that has heard of it late may have rows.
    fn skipped(
        &self,
        forwarding: &Forwarding,
        rows: &[RowHeader],
        start: Timestamp,
    ) -> Vec<TimeRange> {
        let target = forwarding.targets.get(self.group);
        let interval = target.map(|state| state.target.settings.interval);
        let wanted = start.max(self.marked_from)..self.window.covered;
        let (mut previous, mut all) = (self.scraped_until, Vec::new());
        for row in rows {
            if is_end(row) {
                previous = previous.or(Some(row.at));
                continue;
            }
            let between = previous.and_then(|end| closed(&(end..row.slot)));
            all.extend(between.filter(|between| {
                let is_long = |interval| row.slot - between.start() >= interval;
                wanted.contains(&row.slot) && interval.map_or(row.slot > self.noted.start, is_long)
            }));
            previous = previous.max(Some(row.slot + Millis::new(1)));
        }
        all
    }

    /// Ends the next piece, and returns what can be sent of its `slice`.
    pub(super) fn take(
        &mut self,
        forwarding: &Forwarding,
        queue: &Queue,
        slice: Option<GroupSlice>,
        answer: &Answer,
    ) -> Result<Option<Part>, TsdbError> {
        let (Some(piece), Some(slice)) = (self.pieces.pop_front(), slice) else {
            return Ok(None);
        };
        let first = slice.rows.partition_point(|row| row.slot < piece.start);
        let end = self.first_waiting(forwarding, &slice.rows, first, answer);
        if self.waiting.is_some() {
            self.pieces.clear();
        }
        let Some(last) = slice.rows[first..end].last() else {
            return Ok(None);
        };
        let slots = piece.start..last.slot + Millis::new(1);
        let is_first = self.previous.is_none() && first == 0;
        if is_first && slice.rows[0].slot >= self.window.covered {
            // Repair may still bring earlier rows of a new target.
            self.marked_from = slice.rows[0].slot;
        }
        self.previous = self.previous.max(Some(last.slot));
        let is_early = piece.start < self.marked_from && !is_first;
        let mark = self.mark(&slice.rows[first..end], is_early);
        let is_continued = |labels: &Labels, at| answer.is_continued(labels, at);
        let mut points = points(&slice, first as u32..end as u32, is_continued);
        if forwarding.removed_targets.has(self.group) {
            // The end is not confirmed. After markers of its own time, a receiver would refuse a row that another replica has of that slot.
            let of_end = |point: &&mut Point| is_end(&slice.rows[point.row as usize]);
            for marker in points.iter_mut().filter(of_end) {
                marker.sample.at = marker.sample.at - Millis::new(1);
            }
        }
        let records = queue.journal.read(self.group, &slots)?;

        let (marks, none) = (queue.marks.lock(), Mark::default());
        let sent = marks.get(self.group).unwrap_or(&none);
        let is_sent = |slot| is_early && sent.rows.contains(slot);
        points.retain_mut(|point| {
            let row = &slice.rows[point.row as usize];
            // Merged with overflow, rows that allow any order may not leave in the order of their slots.
            point.is_single =
                row.slot < sent.until || is_end(row) || row.stamp.timestamps.allows_out_of_order;
            let is_marked = || {
                let series = series_hash(&slice.series[point.series as usize].labels);
                sent.series
                    .get(&series)
                    .is_some_and(|last| row.slot <= *last)
            };
            // The receiver has a scraped row after this end, so its markers would end series that went on.
            let is_outdated = (row.slot < self.ended_until || row.at < sent.scraped_until())
                && (!is_early || self.noted.contains(&row.slot));
            !(is_sent(row.slot)
                || is_end(row) && is_outdated
                || !point.is_single && !sent.series.is_empty() && is_marked())
        });
        let mut part = Part::new(slice, points, mark, sent);
        for record in records.iter().filter(|record| !is_sent(record.key.at)) {
            part.add_exemplars(record, sent);
        }
        Ok(Some(part))
    }

    /// Returns what was sent when the receiver has `rows`, of which there is one at least. Rows that are early leave the range of the mark as it is.
    fn mark(&self, rows: &[RowHeader], is_early: bool) -> Mark {
        let only_rows = Mark {
            rows: rows.iter().map(|row| row.slot).collect(),
            ..Mark::default()
        };
        if is_early {
            return only_rows;
        }
        let after = |row: &RowHeader| row.slot + Millis::new(1);
        let until = after(&rows[rows.len() - 1]);
        let scraped_until = rows.iter().rfind(|row| !is_end(row)).map(after);
        Mark {
            since: self.marked_from,
            until,
            scraped_until: Some(scraped_until.unwrap_or_default()).filter(|end| *end < until),
            ..only_rows
        }
    }

    /// Returns the index of the first of `rows`, from `first` on, that has to wait, or else their number.
    fn first_waiting(
        &mut self,
        forwarding: &Forwarding,
        rows: &[RowHeader],
        first: usize,
        answer: &Answer,
    ) -> usize {
        let (node, target) = (&forwarding.node, forwarding.targets.get(self.group));
        let settings = target.as_ref().map(|state| &state.target.settings);
        for (index, row) in rows.iter().enumerate().skip(first) {
            let previous = rows[..index].last().map(|row| row.slot).max(self.previous);
            let follows =
                |previous| settings.is_some_and(|own| row.slot - previous <= own.interval);
            let may_skip_rows = row.slot >= self.window.covered
                && !previous.map_or(!answer.has_earlier_rows, follows);
            // Another replica may reach the target, and ship its row.
            let may_improve = row.stamp.outcome == Outcome::Failed
                && row.stamp.node == node.id()
                && settings.is_some_and(|own| node.now() < row.slot + own.timeout)
                && (target.iter())
                    .any(|state| state.peers(&node.replicas(), node.id()).next().is_some());
            let is_behind_copies = answer.copied.is_some_and(|slots| row.slot > slots.end());
            let lacks_samples =
                is_behind_copies || forwarding.open_overflow.has(self.group, row.slot);
            if may_skip_rows || may_improve || lacks_samples || time_of(row) > self.until {
                self.waiting = Some(*row);
                return index;
            }
        }
        rows.len()
    }
}

pub(super) fn is_end(row: &RowHeader) -> bool {
    row.stamp.outcome == Outcome::End
}

/// Returns the time by which `row` is ordered in its family. The end of a target comes after the first rows of its successor.
pub(super) fn time_of(row: &RowHeader) -> Timestamp {
    row.at.max(row.slot)
}

/// Returns the samples and staleness markers in the `wanted` rows of `slice`, by series.
/// The end of a target does not end a series that `is_continued` by another one from that time on.
fn points(
    slice: &GroupSlice,
    wanted: Range<u32>,
    is_continued: impl Fn(&Labels, Timestamp) -> bool,
) -> Vec<Point> {
    let (rows, mut buffer) = (&slice.rows, DecodeBuffer::default());
    let mut points = Vec::with_capacity(slice.series.len() * wanted.len());
    for (number, series) in slice.series.iter().enumerate() {
        let (mut newest, mut previous) = (Timestamp::MIN, Timestamp::MIN);
        let mut add = |row: u32, index: usize, sample: Sample| {
            // An exporter repeats an explicit timestamp until it has a new value.
            let is_older = sample.at < newest && sample.at != previous;
            let is_new = sample.at > newest
                || is_older && rows[row as usize].stamp.timestamps.allows_out_of_order;
            (newest, previous) = (newest.max(sample.at), sample.at);
            if is_new && wanted.contains(&row) {
                points.push(Point::new(number, row, index, sample));
            }
        };
        let values = series.rows.iter().zip(series.values.numbers(&mut buffer));
        for (index, (row, value)) in values
            .enumerate()
            .filter(|(_, (_, value))| !is_deleted_nan(**value))
        {
            let header = &rows[row as usize];
            let at = series.times.get(index).copied().unwrap_or(header.at);
            add(row, index, Sample { at, value: *value });
            // A replica may have ended the target before it has heard of this row.
            let is_outdated = |next: &RowHeader| is_end(next) && next.at <= header.at;
            let mut later = (row + 1..).zip(&rows[row as usize + 1..]);
            if let Some((next_row, next)) = later.find(|(_, next)| !is_outdated(next))
                && (at == header.at || header.stamp.timestamps.tracks_staleness)
                && series.rows.get(index + 1) != Some(next_row)
                && !(is_end(next) && is_continued(&series.labels, next.at))
            {
                let (at, value) = (next.at, STALE_NAN);
                add(next_row, index, Sample { at, value });
            }
        }
    }
    points
}

#[cfg(test)]
mod tests {
    use model::{NodeId, SeriesSlice, Stamp, TimestampRules};

    use super::*;

    /// Returns the points from the time 20 on, of series with these rows and explicit times in rows at 10, 20 and 30.
    /// The last row has the stamp `last`. Another target continues the series `b`.
    fn listed(columns: &[(&[u32], &[i64])], last: Stamp) -> String {
        let at = Timestamp::from_millis;
        let series = columns
            .iter()
            .zip(["a", "b", "c"])
            .map(|((rows, times), name)| SeriesSlice {
                labels: Labels::from_pairs([("__name__", name)]),
                rows: rows.to_vec().into(),
                values: vec![1.0; rows.len()].into(),
                times: times.iter().copied().map(at).collect(),
                ..SeriesSlice::default()
            });
        let rows = [(10, SUCCESS), (20, SUCCESS), (30, last)].map(|(time, stamp)| RowHeader {
            slot: at(time),
            at: at(time),
            stamp,
        });
        let slice = GroupSlice {
            group: GroupKey(1),
            rows: rows.into(),
            series: series.collect(),
        };
        let points = points(&slice, 1..3, |labels, _| labels.metric_name() == "b");
        let text = |point: &Point| {
            let Sample { at, value } = point.sample;
            format!("{}@{}={value}", point.series, at.as_millis())
        };
        let part = Part::new(slice, points, Mark::default(), &Mark::default());
        Vec::from_iter(part.points.iter().map(text)).join(" ")
    }

    const SUCCESS: Stamp = Stamp {
        outcome: Outcome::Success,
        epoch: 1,
        rank: 0,
        node: NodeId(1),
        timestamps: TimestampRules::NONE,
    };

    #[test]
    fn series_end_with_a_marker_and_explicit_timestamps_are_not_repeated() {
        let columns: [(&[u32], &[i64]); 3] =
            [(&[0, 2], &[]), (&[0, 1, 2], &[5, 5, 25]), (&[1], &[15])];
        assert_eq!(listed(&columns, SUCCESS), "0@20=NaN 2@15=1 0@30=1 1@25=1");
    }

    #[test]
    fn an_older_timestamp_is_sent_if_it_was_accepted() {
        let columns: [(&[u32], &[i64]); 2] = [(&[0, 1, 2], &[5, 15, 7]), (&[0, 1, 2], &[5, 5, 5])];
        let mut stamp = SUCCESS;
        assert_eq!(listed(&columns, stamp), "0@15=1");
        stamp.timestamps.allows_out_of_order = true;
        assert_eq!(listed(&columns, stamp), "0@15=1 0@7=1");
    }

    #[test]
    fn the_end_of_a_target_leaves_the_series_that_another_one_continues() {
        let outcome = Outcome::End;
        assert_eq!(
            listed(
                &[(&[0, 1], &[]), (&[0, 1], &[])],
                Stamp { outcome, ..SUCCESS }
            ),
            "0@20=1 1@20=1 0@30=NaN"
        );
    }
}
