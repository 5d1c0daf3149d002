//! Encodes received rows as blocks. Only one column is decoded at a time.
use model::{Presence, RowHeader, Timestamp};

use crate::{
    block::{BlockBuilder, Compression, EncodedBlock},
    db::upkeep::compact::MAX_ROWS,
    keys::FamilyKind,
    row::Ordinal,
    table::{Column, Samples},
};

pub(super) struct ReceivedBlock {
    /// The latest time of any row or sample.
    pub(super) end: Timestamp,
    pub(super) encoded: EncodedBlock,
    pub(super) n_samples: u64,
}

/// Returns the blocks of the `rows` with the indexes `new`. None of them spans two periods.
pub(super) fn build_blocks(
    rows: &[RowHeader],
    new: &[usize],
    columns: &[(Ordinal, &Column)],
    compression: Compression,
) -> Vec<ReceivedBlock> {
    let period = |row: &usize| FamilyKind::Segments.span_at(rows[*row].slot);
    let parts = new
        .chunk_by(|a, b| period(a) == period(b))
        .flat_map(|run| run.chunks(MAX_ROWS));
    let headers = |part: &[usize]| part.iter().map(|row| rows[*row]).collect();
    let mut builders: Vec<_> = parts
        .map(|part| (part, BlockBuilder::new(headers(part), compression), 0))
        .collect();
    for (ordinal, column) in columns {
        let samples = column.samples();
        for (part, builder, n_samples) in &mut builders {
            let picked = Column {
                ordinal: *ordinal,
                ..pick(column, &samples, part)
            };
            if !picked.rows.is_empty() {
                *n_samples += picked.rows.len() as u64;
                builder.push(picked);
            }
        }
    }
    let finish = |(_, builder, n_samples)| {
        let (end, encoded) = BlockBuilder::finish(builder);
        ReceivedBlock {
            end,
            encoded,
            n_samples,
        }
    };
    builders.into_iter().map(finish).collect()
}

/// Returns the `samples` of `column` in the ascending `rows`, as a column of these rows.
fn pick(column: &Column, samples: &Samples<'_>, rows: &[usize]) -> Column {
    let (first, last) = (rows[0] as u32, rows[rows.len() - 1] as u32);
    let part = column.rows.count_below(first)..column.rows.count_below(last + 1);
    let present = column.rows.slice(part.clone());
    if column.is_plain()
        && column.times.is_empty()
        && present.iter().eq(rows.iter().map(|row| *row as u32))
    {
        return Column {
            rows: Presence::from_range(0..rows.len() as u32),
            values: samples.values[part].to_vec().into(),
            ..Column::default()
        };
    }
    let mut picked = Column::with_capacity(column.ordinal, part.len());
    let mut next = 0;
    for (i, row) in part.zip(&present) {
        while rows[next] < row as usize {
            next += 1;
        }
        if rows[next] == row as usize {
            picked.push_sample(next as u32, samples, i);
        }
    }
    picked
}
