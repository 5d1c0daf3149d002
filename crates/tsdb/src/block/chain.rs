//! Columns that are stored relative to the column before them in their chunk; see [`column::relative`].
//!
//! ```text
//! flags u8: 8, or 24 with a factor | factor f32 LE | distances: values
//! ```
use std::ops::Range;

use column::{DecodeBuffer, Values, relative};
use model::Presence;

use super::{EXTRAS, TIMES_OWN};
use crate::{
    codec::{DecodeError, Reader, extras::EncodedExtras, floats, presence},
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

/// The memory of a [`Chain`], which the next one can reuse.
#[derive(Debug, Default)]
pub(crate) struct ChainBuffers {
    /// The values in the window of the column that was decoded last.
    numbers: Vec<f64>,
    decoded: DecodeBuffer,
}

/// The rows, the values and the extras of a column, as far as they are read.
type ChainColumn<'c> = (Presence, &'c [f64], Option<EncodedExtras<'c>>);

/// An ordinary column and the relative ones after it. They are decoded only up to the last one that is needed.
pub(super) struct Chain<'a> {
    /// The number of rows in the block, and those that are read.
    n_rows: usize,
    window: Range<usize>,
    /// The ordinary column, until it is decoded.
    first: Option<&'a [u8]>,
    /// The relative columns that are not decoded yet.
    pending: Vec<&'a [u8]>,
    /// The rows of all columns.
    rows: Presence,
    /// The indexes of the samples that are read.
    part: Range<usize>,
    /// Those of the ordinary column, which is then the only one.
    extras: Option<&'a [u8]>,
    buffers: &'a mut ChainBuffers,
}

impl<'a> Chain<'a> {
    /// Begins a chunk of a block with `n_rows`, of which those in `window` are read.
    pub(super) fn new(n_rows: usize, window: Range<usize>, buffers: &'a mut ChainBuffers) -> Self {
        Self {
            n_rows,
            window,
            first: None,
            pending: Vec::new(),
            rows: Presence::new(),
            part: 0..0,
            extras: None,
            buffers,
        }
    }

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
    ///
    /// # Errors
    /// If it is damaged, or has explicit timestamps.
    pub(super) fn last(&mut self) -> Result<Option<ChainColumn<'_>>, DecodeError> {
        if let Some(body) = self.first.take() {
            self.decode_first(body)?;
        }
        if self.rows.is_empty() || (self.extras.is_some() && !self.pending.is_empty()) {
            return Err(DecodeError {
                offset: 0,
                what: "a relative column has no base",
            });
        }
        if self.part.is_empty() {
            return Ok(None);
        }
        let ChainBuffers { numbers, decoded } = &mut *self.buffers;
        for body in self.pending.drain(..) {
            let reader = &mut Reader::new(body);
            let factor = if reader.u8()? == SCALED {
                f32::from_le_bytes(reader.array()?)
            } else {
                1.0
            };
            let distances = decoded.decode(reader, self.rows.len(), self.part.clone())?;
            relative::add(numbers, factor, distances);
        }
        let extras = self.extras.map(|bytes| EncodedExtras {
            bytes,
            n: self.rows.len(),
            part: self.part.clone(),
        });
        Ok(Some((self.rows.slice(self.part.clone()), numbers, extras)))
    }

    /// Like [`Self::last`], for a relative column. Its values are packed if it `is_lazy`.
    pub(super) fn last_column(
        &mut self,
        ordinal: Ordinal,
        is_lazy: bool,
    ) -> Result<Option<Column>, DecodeError> {
        Ok(self.last()?.map(|(rows, numbers, _)| Column {
            rows,
            values: if is_lazy {
                Values::packed(numbers)
            } else {
                numbers.to_vec().into()
            },
            ..Column::new(ordinal)
        }))
    }

    fn decode_first(&mut self, body: &'a [u8]) -> Result<(), DecodeError> {
        let reader = &mut Reader::new(body);
        let kind = reader.u8()?;
        if kind & !EXTRAS != TIMES_OWN {
            return Err(reader.error("the base of a relative column has times"));
        }
        self.rows = presence::decode(reader, self.n_rows)?;
        self.extras = (kind & EXTRAS != 0).then(|| reader.bytes()).transpose()?;
        let n_before = |row: usize| self.rows.count_below(row as u32);
        self.part = n_before(self.window.start)..n_before(self.window.end);

        let ChainBuffers { numbers, decoded } = &mut *self.buffers;
        numbers.clear();
        if !self.part.is_empty() {
            numbers.extend(decoded.decode(reader, self.rows.len(), self.part.clone())?);
        }
        Ok(())
    }
}
