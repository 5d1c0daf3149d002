//! Collects the blocks of one group from several packs, and merges them.
use model::{Deletion, DynSort as _, GroupKey, GroupSlice, Labels, Windows};

use super::{
    Obstacle, damaged,
    selected::{Chunk, PackedGroup},
};
use crate::{
    block::{BlockHead, OrdinalSet, PackedRows, summary},
    row::{DictionaryId, Ordinal},
    table::{Column, RowRange, Table, slices},
    thin::{self, MIN_ROWS_PER_EDGE, Thinner},
    tombstone::delete_samples,
};

/// The tables of one group so far.
pub(super) struct Gathered<'p> {
    key: GroupKey,
    wanted: RowRange,
    windows: Option<Windows>,
    tables: Vec<Table>,
    /// By the ordinals of the columns.
    labels: Vec<&'p Labels>,
}

impl<'p> Gathered<'p> {
    pub(super) fn new(key: GroupKey, wanted: RowRange, windows: Option<Windows>) -> Self {
        Self {
            key,
            wanted,
            windows,
            tables: Vec::new(),
            labels: Vec::new(),
        }
    }

    /// Adds a table for each block of `group` that reaches into the range. No thinned series may be among those of `deletions`.
    pub(super) fn add(
        &mut self,
        group: PackedGroup<'p>,
        deletions: &[Deletion],
    ) -> Result<(), Obstacle> {
        for (place, chunks) in group.blocks()? {
            let mut head = group.head(place)?;
            let sealed = head
                .sealed
                .clone()
                .ok_or(damaged("a head of another kind"))?;
            let rows = &sealed.rows;
            let near = match self.wanted {
                RowRange::Times(range) if !head.bounds.overlaps(range) => continue,
                wanted => rows.with_slots_in(wanted.slots_of(self.key)),
            };
            if near.is_empty() {
                continue;
            }
            let mut table = match self.thinned(group, &head, rows, near.len(), &chunks)? {
                Some(columns) => thin::table(self.key, rows, columns),
                None => {
                    head.narrow_to(near.clone());
                    let mut columns = Vec::new();
                    for chunk in chunks {
                        let wanted = OrdinalSet::from(&chunk.wanted().into_iter().collect());
                        columns.extend(self.named(chunk, group.columns(&head, chunk, &wanted)?));
                    }
                    Table::cropped(rows.headers_in(near.clone()), near.start as u32, columns)
                }
            };
            self.delete(&mut table, deletions);
            // Each block numbers its series anew.
            let dictionary = DictionaryId(self.tables.len() as u32);
            self.tables.push(Table {
                dictionary,
                is_sealed: true,
                ..table
            });
        }
        Ok(())
    }

    fn delete(&self, table: &mut Table, deletions: &[Deletion]) {
        for deletion in deletions {
            for column in &mut table.columns {
                if deletion.selects(self.labels[column.ordinal.0 as usize]) {
                    delete_samples(
                        self.key,
                        column,
                        &table.rows,
                        deletion.range,
                        deletion.committed,
                    );
                }
            }
        }
    }

    /// Returns the selected columns of `chunks`, if they can be thinned. `n_rows` of the block are near the range.
    fn thinned(
        &mut self,
        group: PackedGroup<'p>,
        head: &BlockHead,
        rows: &PackedRows,
        n_rows: usize,
        chunks: &[&'p Chunk],
    ) -> Result<Option<Vec<Column>>, Obstacle> {
        let windows = self
            .windows
            .filter(|_| thin::is_alone(self.key, rows, &self.tables));
        let edges =
            windows.and_then(|windows| windows.edges(head.bounds, n_rows / MIN_ROWS_PER_EDGE));
        let Some((Windows { statistic, .. }, edges)) = windows.zip(edges) else {
            return Ok(None);
        };
        let may_have_summaries = summary::may_serve(&edges, statistic);
        let (mut thinner, mut columns) = (Thinner::new(self.key, edges, None), Vec::new());
        for chunk in chunks {
            let summaries =
                match may_have_summaries.then(|| group.summaries(rows, chunk, statistic)) {
                    // The samples were downloaded in their place.
                    None | Some(Err(Obstacle::Lacks(_))) => Vec::new(),
                    Some(summaries) => summaries?,
                };
            let decode = |lacking: &OrdinalSet| group.columns(head, chunk, lacking).map(Some);
            match thinner.thin_chunk(rows, statistic, chunk.wanted(), summaries, decode)? {
                Some(thinned) => columns.extend(self.named(chunk, thinned)),
                None => return Ok(None),
            }
        }
        Ok(Some(columns))
    }

    /// Replaces the ordinals of `columns`, which are their positions in `chunk`, by indexes into the labels.
    fn named(&mut self, chunk: &'p Chunk, mut columns: Vec<Column>) -> Vec<Column> {
        for column in &mut columns {
            let position =
                std::mem::replace(&mut column.ordinal, Ordinal(self.labels.len() as u32));
            self.labels.push(
                chunk.series[position.0 as usize]
                    .as_ref()
                    .expect("only selected columns are read"),
            );
        }
        columns
    }

    pub(super) fn merge(self) -> Vec<GroupSlice> {
        let Self {
            key,
            wanted,
            tables,
            labels,
            ..
        } = self;
        let labels = |_, ordinal: Ordinal| labels.get(ordinal.0 as usize).copied();
        let mut slices = slices(key, tables, wanted, labels);
        for slice in &mut slices {
            slice.series.dyn_sort_by(|a, b| a.labels.cmp(&b.labels));
        }
        slices
    }
}
