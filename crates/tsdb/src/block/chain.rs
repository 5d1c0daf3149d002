//! Columns that are stored relative to the column before them in their chunk; see [`column::relative`].
//!
//! ```text
//! flags u8: 8, or 24 with a factor | factor f32 LE | distances: values
//! ```
use std::ops::Range;

use column::{DecodeBuffer, Values, relative};
use model::Presence;

use super::{BlockHead, TIMES_OWN};
use crate::{
    codec::{DecodeError, Reader, floats, presence},
    row::Ordinal,
    table::Column,
};

/// The flags of a relative column with the factor 1, and of one with another factor.
const RELATIVE: u8 = 8;
const SCALED: u8 = RELATIVE | 16;

#[inline]
pub(super) fn is_relative(body: &[u8]) -> bool {
    matches!(body, [RELATIVE | SCALED, ..])
}

/// Encodes `column` relative to `base`, if that is possible and smaller.
pub(super) fn encode(column: &Column, base: &Column) -> Option<Vec<u8>> {
    let is_simple = |column: &Column| column.is_plain() && column.times.is_empty();
    if !is_simple(column) || !is_simple(base) || column.rows != base.rows {
        return None;
    }
    let (factor, distances) =
        relative::subtract(&column.values.to_numbers(), &base.values.to_numbers())?;
    let mut body = if factor == 1.0 {
        vec![RELATIVE]
    } else {
        [&[SCALED][..], &factor.to_le_bytes()].concat()
    };
    floats::compress(&mut body, &distances);
    Some(body)
}

/// An ordinary column and the relative ones after it. They are decoded only up to the last one that is needed.
#[derive(Default)]
pub(super) struct Chain<'a> {
    /// The ordinary column, until it is decoded.
    first: Option<&'a [u8]>,
    /// The relative columns that are not decoded yet.
    pending: Vec<&'a [u8]>,
    /// The rows of all columns.
    rows: Presence,
    /// The indexes of the samples that are read.
    part: Range<usize>,
    /// The values in `part` of the column that was decoded last.
    numbers: Vec<f64>,
    buffer: DecodeBuffer,
}

impl<'a> Chain<'a> {
    /// Adds the next column of a chunk, and returns true if it is relative. Otherwise it begins a new chain.
    #[inline]
    pub(super) fn push(&mut self, body: &'a [u8]) -> bool {
        let is_relative = is_relative(body);
        if is_relative {
            self.pending.push(body);
        } else {
            self.first = Some(body);
            self.pending.clear();
        }
        is_relative
    }

    /// Returns the column that was added last, unless it has no sample in the rows that are read.
    pub(super) fn last_column(
        &mut self,
        head: &BlockHead,
        ordinal: Ordinal,
    ) -> Result<Option<Column>, DecodeError> {
        if let Some(body) = self.first.take() {
            self.decode_first(head, body)?;
        }
        if self.rows.is_empty() {
            return Err(DecodeError {
                offset: 0,
                what: "a relative column has no base",
            });
        }
        if self.part.is_empty() {
            return Ok(None);
        }
        for body in self.pending.drain(..) {
            let reader = &mut Reader::new(body);
            let factor = if reader.u8()? == SCALED {
                f32::from_le_bytes(reader.array()?)
            } else {
                1.0
            };
            let distances = self
                .buffer
                .decode(reader, self.rows.len(), self.part.clone())?;
            relative::add(&mut self.numbers, factor, distances);
        }
        Ok(Some(Column {
            rows: self.rows.slice(self.part.clone()),
            values: if head.lazy {
                Values::packed(&self.numbers)
            } else {
                self.numbers.clone().into()
            },
            ..Column::new(ordinal)
        }))
    }

    fn decode_first(&mut self, head: &BlockHead, body: &[u8]) -> Result<(), DecodeError> {
        let reader = &mut Reader::new(body);
        if reader.u8()? != TIMES_OWN {
            return Err(reader.error("the base of a relative column has times or extras"));
        }
        self.rows = presence::decode(reader, head.n_rows())?;
        self.part = head.part_of(&self.rows);
        self.numbers.clear();
        if !self.part.is_empty() {
            self.numbers.extend(
                self.buffer
                    .decode(reader, self.rows.len(), self.part.clone())?,
            );
        }
        Ok(())
    }
}
