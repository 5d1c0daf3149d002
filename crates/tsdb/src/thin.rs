//! Thins the columns of a sealed block: keeps the samples that windows need one by one, and sums up the others. See [`model::Omitted`].
//!
//! The input is a whole column, or a stored summary, which is a column that was thinned for windows of whole hours.
//!
//! Thinning is exact. It omits only ordinary samples that no edge of a window separates, and only from a block that no other
//! data of its group overlaps.
mod blocks;

use model::{GroupKey, KahanSum, Omitted, Presence, SparseColumn, Statistic};

pub(crate) use self::blocks::{MIN_ROWS_PER_EDGE, is_alone, is_exact};
use crate::{
    block::PackedRows,
    db::EXPLICIT_AFTER,
    row::OWN_TIME,
    table::{Column, Table},
};

/// Sums of smaller values cannot overflow within a block.
const MAX_MAGNITUDE: f64 = 1e290;
/// The number of values that are searched at once, without a branch.
const STRIDE: usize = 64;

/// A column whose samples may have omitted ones between them.
#[derive(Clone, Copy)]
pub(crate) struct Points<'c> {
    /// The rows of the block that have the samples.
    pub(crate) rows: &'c Presence,
    /// As [`Column::times`].
    pub(crate) times: &'c [i64],
    pub(crate) values: &'c [f64],
    /// Empty, or the number of omitted samples after each sample.
    pub(crate) n_omitted: &'c [u32],
    /// Empty, or their statistic.
    pub(crate) statistics: &'c [KahanSum],
}

impl<'c> Points<'c> {
    /// Returns all samples of `column`, whose decoded values are `values`.
    pub(crate) fn all(column: &'c Column, values: &'c [f64]) -> Self {
        Self {
            rows: &column.rows,
            times: &column.times,
            values,
            n_omitted: &[],
            statistics: &[],
        }
    }

    fn n_omitted_after(&self, i: usize) -> u32 {
        self.n_omitted.get(i).copied().unwrap_or(0)
    }

    /// Returns what is omitted between the samples `from` and `to` if only these two are kept.
    #[inline(always)]
    pub(crate) fn between(&self, from: usize, to: usize, statistic: Statistic) -> Option<Omitted> {
        let earlier = self.n_omitted.get(from..to).unwrap_or_default();
        let n = (to - from - 1) as u32 + earlier.iter().sum::<u32>();
        if n == 0 {
            return None;
        }
        let values = self.values[from + 1..to].iter().copied();
        let earlier = earlier.iter().zip(from..).filter(|(n, _)| **n > 0);
        let earlier = earlier.map(|(_, i)| self.statistics[i]);
        let statistic = match statistic {
            Statistic::Last | Statistic::Count | Statistic::LastTwo | Statistic::Resets => {
                KahanSum::default()
            }
            Statistic::Sum => {
                let sum = earlier.fold(KahanSum::default(), KahanSum::merged);
                values.fold(sum, KahanSum::plus)
            }
            Statistic::Min => {
                let all = values.chain(earlier.map(|min| min.sum));
                KahanSum::of(all.fold(f64::MAX, |a, b| if b < a { b } else { a }))
            }
            Statistic::Max => {
                let all = values.chain(earlier.map(|max| max.sum));
                KahanSum::of(all.fold(f64::MIN, |a, b| if b > a { b } else { a }))
            }
            Statistic::Changes => {
                let pairs = self.values[from..=to].windows(2).zip(from..);
                let is_change = |(pair, i): &(&[f64], usize)| {
                    pair[0] != pair[1] && self.n_omitted_after(*i) == 0
                };
                let n_changes = pairs.filter(is_change).count() as f64;
                KahanSum::of(earlier.fold(n_changes, |n, earlier| n + earlier.sum))
            }
        };
        Some(Omitted { n, statistic })
    }

    /// Returns the column of the samples with the indexes `kept`, without what is omitted. Its rows are those of the block.
    pub(crate) fn pick(&self, kept: &[u32]) -> Column {
        let row = |i: &u32| self.rows.get(*i as usize).expect("each sample has a row");
        let times = kept.iter().filter_map(|i| self.times.get(*i as usize));
        Column {
            rows: Vec::from_iter(kept.iter().map(row)).into(),
            values: kept.iter().map(|i| self.values[*i as usize]).collect(),
            times: times.copied().collect(),
            ..Column::default()
        }
    }
}

/// Chooses the samples to keep of the columns of one block.
#[derive(Debug)]
pub(crate) struct Thinner {
    is_pushed: bool,
    /// The edges of the windows, ascending. An edge separates the samples up to its time from later ones.
    edges: Vec<i64>,
    /// Returns true for the times whose samples are all kept.
    is_kept: Option<fn(i64) -> bool>,
    /// All samples up to this time are kept, and the next one.
    whole_until: i64,
    /// The last column that was looked at. Most columns differ only in their values.
    last: Option<Shape>,
}

/// A column without its values, and the samples that it keeps whatever they are.
#[derive(Debug)]
struct Shape {
    rows: Presence,
    times: Vec<i64>,
    n_omitted: Vec<u32>,
    kept: Option<Vec<u32>>,
}

impl Thinner {
    pub(crate) fn new(group: GroupKey, edges: Vec<i64>, is_kept: Option<fn(i64) -> bool>) -> Self {
        Self {
            is_pushed: group.is_pushed(),
            edges,
            is_kept,
            whole_until: i64::MIN,
            last: None,
        }
    }

    /// Returns a thinner for all windows that begin up to `last_start` and end after the last sample.
    pub(crate) fn for_starts_until(group: GroupKey, last_start: i64) -> Self {
        Self {
            whole_until: last_start,
            ..Self::new(group, Vec::new(), None)
        }
    }

    /// Returns `points` thinned for `statistic`, or `None` if they lack samples that are needed. The rows are those of the block.
    pub(crate) fn thin(
        &mut self,
        rows: &PackedRows,
        points: Points<'_>,
        statistic: Statistic,
    ) -> Option<Column> {
        let mut kept = self.kept(rows, points, statistic == Statistic::Resets)?;
        if statistic == Statistic::LastTwo {
            let before: Vec<u32> = kept.iter().map(|i| i.saturating_sub(1)).collect();
            add(&mut kept, before);
        }
        let mut omitted = SparseColumn::with_capacity(kept.len() / 2);
        for (pair, i) in kept.windows(2).zip(0..) {
            if let Some(between) = points.between(pair[0] as usize, pair[1] as usize, statistic) {
                omitted.push(i, between);
            }
        }
        Some(Column {
            omitted,
            ..points.pick(&kept)
        })
    }

    /// Returns the indexes of the samples to keep, or `None` if an edge lies among samples that are omitted already.
    pub(crate) fn kept(
        &mut self,
        rows: &PackedRows,
        points: Points<'_>,
        with_resets: bool,
    ) -> Option<Vec<u32>> {
        let is_alike = |last: &Shape| {
            last.rows == *points.rows
                && last.times == points.times
                && last.n_omitted == points.n_omitted
        };
        if !self.last.as_ref().is_some_and(is_alike) {
            self.last = Some(Shape {
                rows: points.rows.clone(),
                times: points.times.to_vec(),
                n_omitted: points.n_omitted.to_vec(),
                kept: self.kept_by_time(rows, points),
            });
        }
        let mut kept = self.last.as_ref()?.kept.clone()?;
        // Minus zero equals zero, so that it would matter which of both comes first.
        let is_unusual =
            |v: f64| v.is_nan() | (v.abs() > MAX_MAGNITUDE) | (v.to_bits() == (-0.0_f64).to_bits());
        if points
            .values
            .iter()
            .fold(0, |any, v| any | u64::from(is_unusual(*v)))
            != 0
        {
            add(
                &mut kept,
                pairs_where(points.values, |a, b| is_unusual(a) | is_unusual(b)),
            );
        }
        if with_resets {
            add(&mut kept, pairs_where(points.values, |a, b| b < a));
        }
        Some(kept)
    }

    /// Returns the samples beside edges and gaps, and those that the merge may drop for being out of order.
    fn kept_by_time(&self, rows: &PackedRows, points: Points<'_>) -> Option<Vec<u32>> {
        let time = |i: usize, row: usize| match points.times.get(i) {
            Some(time) if *time != OWN_TIME => *time,
            _ => rows.times[row],
        };
        // The latest time of a staleness marker that one of these rows can cause.
        let last_marker = |from: usize, to: usize| {
            let latest = |row: usize| rows.times[row].max(rows.slots[row]);
            (from..=to).map(latest).fold(i64::MIN, i64::max)
        };
        let mut all = points.rows.iter().map(|row| row as usize).enumerate();
        let (_, mut row) = all.next()?;
        // No earlier sample or marker of the series is newer than this.
        let mut newest = if self.is_pushed {
            i64::MIN
        } else {
            let ahead = rows.slots[0].saturating_add(EXPLICIT_AFTER.as_millis());
            ahead.max(last_marker(0, row))
        };
        newest = newest.max(self.whole_until);
        let is_regular =
            rows.are_in_order && points.times.is_empty() && points.n_omitted.is_empty();
        if let Some(run) = points
            .rows
            .as_range()
            .filter(|_| is_regular && self.is_kept.is_none())
        {
            return Some(
                self.kept_of_run(&rows.times[run.start as usize..run.end as usize], newest),
            );
        }
        let (mut kept, mut at, mut edges) = (vec![0], time(0, row), &self.edges[..]);
        for (i, next_row) in all {
            let (next_at, has_omitted) = (time(i, next_row), points.n_omitted_after(i - 1) > 0);
            let continues = self.is_pushed || has_omitted || next_row == row + 1;
            let is_ordinary = continues && newest < at && at < next_at;
            newest = newest.max(at);
            if !continues || next_at < at {
                newest = newest.max(last_marker(row + 1, next_row));
            }
            while edges.first().is_some_and(|edge| *edge < newest) {
                edges = &edges[1..];
            }
            let has_edge = edges.first().is_some_and(|edge| *edge < next_at);
            if has_edge && has_omitted {
                return None;
            }
            if has_edge || !is_ordinary || self.is_kept.is_some_and(|is_kept| is_kept(at)) {
                kept.extend((kept.last() != Some(&(i as u32 - 1))).then_some(i as u32 - 1));
                kept.push(i as u32);
            }
            (row, at) = (next_row, next_at);
        }
        let last = points.values.len() as u32 - 1;
        kept.extend((kept.last() != Some(&last)).then_some(last));
        Some(kept)
    }

    /// Like [`Self::kept_by_time`] for consecutive rows with ascending `times`, without looking at each of them.
    fn kept_of_run(&self, times: &[i64], newest: i64) -> Vec<u32> {
        let last = times.len() - 1;
        let mut next = times.partition_point(|at| *at <= newest).min(last);
        let mut kept = Vec::with_capacity(next + 2 * self.edges.len() + 2);
        kept.extend(0..=next as u32);
        let per_milli = last as f64 / (times[last] as f64 - times[0] as f64);
        for edge in self
            .edges
            .iter()
            .filter(|edge| (times[0]..times[last]).contains(edge))
        {
            // Most rows are evenly spaced.
            let guess = (((*edge as f64 - times[0] as f64) * per_milli) as usize).min(last - 1);
            let after = if (times[guess]..times[guess + 1]).contains(edge) {
                guess + 1
            } else {
                times.partition_point(|at| at <= edge)
            };
            if after > next + 1 {
                kept.push(after as u32 - 1);
            }
            if after > next {
                kept.push(after as u32);
                next = after;
            }
        }
        kept.extend((next < last).then_some(last as u32));
        kept
    }
}

/// Returns the indexes of both values of each pair of neighbors that `is_found` accepts.
pub(crate) fn pairs_where(values: &[f64], is_found: impl Fn(f64, f64) -> bool) -> Vec<u32> {
    let mut found = Vec::new();
    let strides = values.chunks(STRIDE).zip(values[1..].chunks(STRIDE));
    for ((before, after), first) in strides.zip((0..).step_by(STRIDE)) {
        let pairs = || before.iter().zip(after).map(|(a, b)| is_found(*a, *b));
        if pairs().fold(0, |any, is_found| any | u64::from(is_found)) != 0 {
            let indexes = pairs().zip(first..).filter(|(is_found, _)| *is_found);
            found.extend(indexes.flat_map(|(_, i): (bool, u32)| [i, i + 1]));
        }
    }
    found
}

fn add(kept: &mut Vec<u32>, more: Vec<u32>) {
    if kept.is_empty() && more.is_sorted_by(|a, b| a < b) {
        *kept = more;
    } else if !more.is_empty() {
        kept.extend(more);
        kept.sort();
        kept.dedup();
    }
}

/// Returns the rows that thinned `columns` of a scraped group need: their own, and those that end a series.
fn scraped_rows(rows: &PackedRows, columns: &[Column]) -> Vec<u32> {
    let mut needed = Vec::new();
    for alike in columns.chunk_by(|a, b| a.rows == b.rows && a.gaps().eq(b.gaps())) {
        let column = &alike[0];
        let mut own = Vec::with_capacity(column.rows.len() + 1);
        let mut gaps = column.gaps().peekable();
        for (i, row) in (0..).zip(&column.rows) {
            own.extend((own.last() != Some(&row)).then_some(row));
            if gaps.next_if_eq(&i).is_none() {
                own.push(row + 1);
            }
        }
        add(&mut needed, own);
    }
    // An end that is overtaken passes its role on to the next row.
    let ends = rows.ends().flat_map(|row| [row as u32, row as u32 + 1]);
    add(&mut needed, ends.chain([0]).collect());
    needed
}

/// Returns a table of thinned `columns` and the rows that they need.
pub(crate) fn table(group: GroupKey, rows: &PackedRows, mut columns: Vec<Column>) -> Table {
    let mut needed = Vec::new();
    if group.is_pushed() {
        for alike in columns.chunk_by(|a, b| a.rows == b.rows) {
            add(&mut needed, alike[0].rows.to_list().into_owned());
        }
    } else {
        needed = scraped_rows(rows, &columns);
    }
    needed.retain(|row| (*row as usize) < rows.len());
    columns.iter_mut().for_each(|c| renumber(c, &needed));
    Table {
        rows: rows.headers(needed.iter().map(|row| *row as usize)),
        columns,
        ..Table::default()
    }
}

/// Replaces each row of `column` by its index in `rows`, which contain it.
pub(crate) fn renumber(column: &mut Column, rows: &[u32]) {
    if column.rows.len() == rows.len() {
        column.rows = Presence::from_range(0..rows.len() as u32);
        return;
    }
    let mut index = 0;
    let find = |row: u32| {
        while rows[index] < row {
            index += 1;
        }
        index as u32
    };
    column.rows = column.rows.iter().map(find).collect();
}
