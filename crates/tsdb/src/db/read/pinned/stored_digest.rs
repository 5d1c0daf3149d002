//! Compares the replicas of a pushed group over a long range, at the cost of its last two hours.
//!
//! The digest is a sum over samples. It includes all of each block that reaches into the range, so that the share of the blocks stays the
//! same while the range moves: a sealed block stores its share, and that of the others is cached.
//!
//! Two replicas may store the same two values for one time, and each return another one. So parts count by themselves only if they cannot
//! have such samples, and are merged first otherwise.
use std::{hash::Hash as _, sync::Arc};

use model::GroupKey;
use xxhash_rust::xxh3::Xxh3Default;

use super::{PinnedGroup, PinnedSelection};
use crate::{
    db::{
        read::{
            cursor::{Cursor, Unsealed, Wanted},
            series_labels::SeriesLabels,
            store_reader::StoreReader,
        },
        state::{families::head_cache::ListedBlock, stored_block::BlockSet},
    },
    error::TsdbError,
    keys::FamilyKind,
    pushed::digest,
    table::{Column, RowRange, union},
};

impl PinnedSelection {
    /// Returns `None` if the exact digest would cost no more, or if a sealed block may have deleted samples.
    pub(super) fn stored_digest(
        &self,
        key: GroupKey,
        group: &PinnedGroup,
        reader: &StoreReader<'_>,
    ) -> Result<Option<u64>, TsdbError> {
        let series = &group.series;
        let cursor = reader
            .cursor(key, RowRange::Times(self.range))
            .selecting(series);
        let mut shares = Vec::new();
        for open in self
            .view
            .shelf
            .with_slots_in(self.range)
            .filter(|open| series.get(&open.volume.dictionary).is_some())
        {
            if self
                .view
                .tombstones
                .values()
                .any(|tombstone| tombstone.concerns(open.volume))
            {
                return Ok(None);
            }
            self.for_each_sealed(open, (key, cursor), self.range, |block| {
                shares.extend(block.digest());
            })?;
        }
        if group.is_only_sealed {
            return Ok(shares.into_iter().reduce(u64::wrapping_add));
        }

        let mut blocks = Vec::new();
        for family in self
            .db
            .families
            .unsealed
            .of_slots(FamilyKind::Blocks, self.range)
        {
            blocks.extend(
                cursor
                    .listed(&family)?
                    .filter(|block| self.view.dictionaries.contains_block(block.id)),
            );
        }
        if shares.is_empty() && blocks.is_empty() {
            return Ok(None);
        }
        let unsealed = self.unsealed_digest(key, blocks, cursor, reader)?;
        if shares.is_empty() {
            return Ok(unsealed);
        }
        let unsealed = match unsealed {
            Some(digest) => digest,
            None => self.merged_digest(key, cursor.read_selected(Wanted::all(series, &self.view))?),
        };
        // A sealed sample wins against another one for its time, so the two must not count alike.
        Ok(Some(
            shares
                .into_iter()
                .fold(unsealed.rotate_left(1), u64::wrapping_add),
        ))
    }

    /// Returns the digest of `blocks` and of the newer samples, or `None` if they may have two samples for one series and time.
    fn unsealed_digest(
        &self,
        key: GroupKey,
        blocks: Vec<ListedBlock>,
        cursor: Cursor<'_>,
        reader: &StoreReader<'_>,
    ) -> Result<Option<u64>, TsdbError> {
        let counted: BlockSet = blocks
            .iter()
            .map(|block| (Arc::clone(&block.family), block.id))
            .collect();
        let recent = cursor
            .without(&counted)
            .read_selected(Wanted::all(&self.groups[&key].series, &self.view))?;
        let last_slot = blocks.iter().map(|block| block.slots.end()).max();
        if recent
            .tables
            .iter()
            .filter_map(|table| table.rows.first())
            .any(|row| Some(row.slot) <= last_slot)
        {
            return Ok(None);
        }
        Ok(self
            .digest_of_blocks(key, blocks, cursor, reader)?
            .map(|digest| digest.wrapping_add(self.merged_digest(key, recent))))
    }

    /// Returns `None` unless the columns of each series follow each other.
    fn digest_of_blocks(
        &self,
        key: GroupKey,
        blocks: Vec<ListedBlock>,
        cursor: Cursor<'_>,
        reader: &StoreReader<'_>,
    ) -> Result<Option<u64>, TsdbError> {
        let (series, mut identity) = (&self.groups[&key].series, Xxh3Default::new());
        (
            self.view.removals,
            Vec::from_iter(blocks.iter().map(|block| block.id)),
        )
            .hash(&mut identity);
        for (id, ordinals) in series {
            (id, Vec::from_iter(ordinals)).hash(&mut identity);
        }
        self.db
            .families
            .day_lookups
            .digests
            .get_or_insert_with(&identity.digest128(), || {
                let (mut labels, mut last_slots, mut sum) =
                    (SeriesLabels::default(), foldhash::HashMap::default(), 0_u64);
                for block in blocks {
                    let (id, Some(block)) = (block.id.dictionary, cursor.load(block)?) else {
                        continue;
                    };
                    let Some(columns) = reader.read(&block, &series[&id])? else {
                        continue;
                    };
                    let mut table = block.into_table(columns);
                    reader.add_labels(key, id, &series[&id], self.range, &mut labels)?;
                    labels.hide_deleted(&self.view.tombstones, key, &mut table);
                    let slot = |row: Option<u32>| row.map(|row| table.rows[row as usize].slot);
                    for column in &table.columns {
                        let Some(labels) = labels.get(id, column.ordinal) else {
                            continue;
                        };
                        if last_slots
                            .insert(labels.clone(), slot(column.rows.last()))
                            .flatten()
                            >= slot(column.rows.get(0))
                        {
                            return Ok(None);
                        }
                        sum = sum.wrapping_add(digest::of_column(labels, &table.rows, column));
                    }
                }
                reader
                    .require_intact()
                    .map_err(|error| error.for_group(key))?;
                Ok(Some(sum))
            })
    }

    /// Returns the digest of the samples that a query gets from `read`.
    fn merged_digest(
        &self,
        key: GroupKey,
        Unsealed {
            labels, mut tables, ..
        }: Unsealed,
    ) -> u64 {
        for table in &mut tables {
            labels.hide_deleted(&self.view.tombstones, key, table);
        }
        let Some(slice) = union::slice(key, tables, self.range, |id, ordinal| {
            labels.get(id, ordinal)
        }) else {
            return 0;
        };
        let columns = slice.series.into_iter().map(Column::of_series);
        columns
            .map(|(labels, column)| digest::of_column(&labels, &slice.rows, &column))
            .fold(0, u64::wrapping_add)
    }
}
