//! When the sealed blocks of volumes and packs are thinned, and how their summaries stand in for their samples.
use model::{GroupKey, GroupSlice, Outcome, Statistic};

use super::{Points, Thinner};
use crate::{
    block::{OrdinalSet, PackedRows, summary::HourlySummary},
    db::EXPLICIT_AFTER,
    table::{Column, Table},
};

/// A block is thinned only if it has this many rows for each edge of a window.
pub(crate) const MIN_ROWS_PER_EDGE: usize = 5;

impl Thinner {
    /// Returns the `wanted` columns of a chunk, thinned. `decode` reads those that `summaries` cannot serve.
    ///
    /// Returns `None` if `decode` does, or if a column has other samples than plain floats.
    pub(crate) fn thin_chunk<E>(
        &mut self,
        rows: &PackedRows,
        statistic: Statistic,
        mut wanted: Vec<u32>,
        summaries: Vec<HourlySummary>,
        decode: impl FnOnce(&OrdinalSet) -> Result<Option<Vec<Column>>, E>,
    ) -> Result<Option<Vec<Column>>, E> {
        let mut columns = Vec::new();
        for summary in summaries {
            let ordinal = summary.column.ordinal;
            if let Some(column) = self.thin(rows, summary.points(), statistic) {
                wanted.retain(|other| *other != ordinal.0);
                columns.push(Column { ordinal, ..column });
            }
        }
        if wanted.is_empty() {
            return Ok(Some(columns));
        }
        let Some(decoded) = decode(&OrdinalSet::from(&wanted.into_iter().collect()))? else {
            return Ok(None);
        };
        for whole in decoded {
            let (ordinal, points) = (whole.ordinal, Points::all(&whole, whole.values.tail()));
            match self.thin(rows, points, statistic) {
                Some(column) if whole.is_plain() => columns.push(Column { ordinal, ..column }),
                _ => return Ok(None),
            }
        }
        Ok(Some(columns))
    }
}

/// Returns true if none of `tables` has a row among the `rows` that thinning may omit.
pub(crate) fn is_alone(group: GroupKey, rows: &PackedRows, tables: &[Table]) -> bool {
    let slots = rows.slots_of(0, rows.len() - 1);
    // The first rows of a scraped block are always kept.
    let start = if group.is_pushed() {
        slots.start()
    } else {
        slots.start() + EXPLICIT_AFTER
    };
    let is_apart = |table: &Table| {
        let (Some(first), Some(last)) = (table.rows.first(), table.rows.last()) else {
            return true;
        };
        slots.end() < first.slot || (last.slot < slots.start() && last.at <= start)
    };
    // Sealed blocks of a pushed group overlap only if they have different series.
    tables
        .iter()
        .all(|table| (group.is_pushed() && table.is_sealed) || is_apart(table))
}

/// Returns false if a thinned series has samples elsewhere that may fall among its omitted ones, or need them one by one.
pub(crate) fn is_exact(slice: &GroupSlice) -> bool {
    let thinned = slice
        .series
        .iter()
        .filter(|series| !series.omitted.is_empty());
    let mut thinned = thinned.peekable();
    let allows_disorder = thinned.peek().is_some()
        && (slice.rows.iter()).any(|row| row.stamp.timestamps.allows_out_of_order);
    let scrapes = slice
        .rows
        .iter()
        .filter(|row| row.stamp.outcome != Outcome::End);
    if allows_disorder && !scrapes.is_sorted_by_key(|row| row.at) {
        return false;
    }
    thinned.all(|series| {
        series.histograms.is_empty()
            && series.starts.is_empty()
            && (series.times.is_empty() || !allows_disorder)
    })
}
