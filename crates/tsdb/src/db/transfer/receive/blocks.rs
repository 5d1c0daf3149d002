//! Encodes received rows as blocks. Only one column is decoded at a time.
use model::{GroupKey, Labels, Presence, RowHeader, Timestamp};

use crate::{
    block::{BlockBuilder, Compression, EncodedBlock},
    db::upkeep::compact::MAX_ROWS,
    keys::FamilyKind,
    pushed::digest,
    row::Ordinal,
    table::{Column, Samples},
};

pub(super) struct ReceivedBlock {
    /// The latest time of any row or sample.
    pub(super) end: Timestamp,
    pub(super) encoded: EncodedBlock,
    pub(super) n_samples: u64,
    /// The sum of the hashes of the samples, if the group is pushed.
    pub(super) digest: Option<u64>,
}

/// A series that is received, with its place in the dictionary.
#[derive(Clone, Copy)]
pub(super) struct ReceivedColumn<'c> {
    pub(super) ordinal: Ordinal,
    pub(super) labels: &'c Labels,
    pub(super) column: &'c Column,
}

/// A block that lacks some of its columns yet.
struct PendingBlock<'n> {
    /// The indexes of its rows among the received ones.
    indexes: &'n [usize],
    builder: BlockBuilder,
    n_samples: u64,
    digest: Option<u64>,
}

/// Returns the blocks of the `rows` with the indexes `new`. None of them spans two periods. The `columns` are one of `n_timelines`.
pub(super) fn build_blocks(
    group: GroupKey,
    rows: &[RowHeader],
    new: &[usize],
    columns: &[ReceivedColumn<'_>],
    compression: Compression,
    n_timelines: usize,
) -> Vec<ReceivedBlock> {
    let period = |row: &usize| FamilyKind::Segments.span_at(rows[*row].slot);
    let parts = new
        .chunk_by(|a, b| period(a) == period(b))
        .flat_map(|run| run.chunks(MAX_ROWS));
    let headers = |part: &[usize]| part.iter().map(|row| rows[*row]).collect();
    let mut blocks = Vec::from_iter(parts.map(|indexes| PendingBlock {
        indexes,
        builder: BlockBuilder::of_timeline(
            headers(indexes),
            compression,
            columns.len(),
            n_timelines,
        ),
        n_samples: 0,
        digest: group.is_pushed().then_some(0),
    }));
    for received in columns {
        let samples = received.column.samples();
        for block in &mut blocks {
            let picked = Column {
                ordinal: received.ordinal,
                ..pick(received.column, &samples, block.indexes)
            };
            if picked.rows.is_empty() {
                continue;
            }
            if let Some(sum) = &mut block.digest {
                let own = digest::of_column(received.labels, block.builder.rows(), &picked);
                *sum = sum.wrapping_add(own);
            }
            block.n_samples += picked.rows.len() as u64;
            block.builder.push(picked);
        }
    }
    let finish = |block: PendingBlock<'_>| {
        let (end, encoded) = block.builder.finish();
        ReceivedBlock {
            end,
            encoded,
            n_samples: block.n_samples,
            digest: block.digest,
        }
    };
    blocks.into_iter().map(finish).collect()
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
