//! The chunks of native histograms, which begin with the buckets that all their samples have.
use std::sync::Arc;

use model::{
    Histogram, HistogramSample, ResetHint, STALE_NAN, Sample, Series, Timestamp,
    histogram::{Buckets, CUSTOM_BUCKETS_SCHEMA, EXPONENTIAL_SCHEMAS, Span},
    is_stale_nan,
};

use crate::{
    BlockError,
    bits::{Bits, Starts, Trend, Xor},
};

/// The reset hint of a chunk of gauges. The others follow from the samples.
const GAUGE: u64 = 0b11;
const INVALID: BlockError = BlockError::Damaged("a histogram has invalid buckets");

/// How the counts of a chunk are stored.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Counts {
    /// Each bucket is the difference from its neighbor.
    Integers,
    Floats,
}

/// One count through all samples of a chunk.
#[derive(Clone, Copy, Default)]
struct Column {
    integers: Trend,
    floats: Xor,
}

impl Column {
    /// Reads the count of the sample `index`. `first` reads the first integer.
    fn next<'b>(
        &mut self,
        bits: &mut Bits<'b>,
        counts: Counts,
        index: u64,
        first: fn(&mut Bits<'b>) -> i64,
    ) -> f64 {
        match (counts, index) {
            (Counts::Integers, 0) => {
                self.integers = Trend::at(first(bits));
                self.integers.value as f64
            }
            (Counts::Integers, _) => self.integers.advance(bits.signed()) as f64,
            (Counts::Floats, 0) => {
                self.floats = Xor::at(bits.float());
                self.floats.value
            }
            (Counts::Floats, _) => self.floats.next(bits),
        }
    }
}

/// The positive or the negative buckets.
struct Side {
    spans: Vec<Span>,
    columns: Vec<Column>,
}

impl Side {
    fn read(bits: &mut Bits<'_>) -> Result<Self, BlockError> {
        let (mut spans, mut n_buckets) = (Vec::new(), 0);
        for _ in 0..bits.unsigned() {
            let (length, offset) = (
                u32::try_from(bits.unsigned()).or(Err(INVALID))?,
                bits.signed().try_into().or(Err(INVALID))?,
            );
            n_buckets += u64::from(length);
            bits.check(n_buckets)?;
            spans.push(Span { offset, length });
        }
        Ok(Self {
            spans,
            columns: vec![Column::default(); n_buckets as usize],
        })
    }

    fn next(
        &mut self,
        bits: &mut Bits<'_>,
        counts: Counts,
        index: u64,
    ) -> Result<Buckets, BlockError> {
        let mut count = 0.0;
        let all = self.columns.iter_mut().map(|column| {
            let stored = column.next(bits, counts, index, Bits::signed);
            count = if counts == Counts::Integers {
                count + stored
            } else {
                stored
            };
            count
        });
        Buckets::new(self.spans.iter().copied(), all.collect()).or(Err(INVALID))
    }
}

pub(crate) fn decode(
    mut bits: Bits<'_>,
    counts: Counts,
    has_starts: bool,
    series: &mut Series,
) -> Result<(), BlockError> {
    let bits = &mut bits;
    let (hint, n_samples, mut starts) = if has_starts {
        (bits.take(2), bits.take(14), Starts::read(bits))
    } else {
        let n_samples = bits.take(16);
        (bits.take(8) >> 6, n_samples, Starts::default())
    };
    let zero_threshold = match bits.take(8) {
        0 => 0.0,
        255 => bits.float(),
        exponent => 2_f64.powi(exponent as i32 - 244),
    };
    let (schema, mut positive, mut negative) =
        (bits.signed(), Side::read(bits)?, Side::read(bits)?);
    let custom_values = match schema {
        -4..=52 => Arc::default(),
        _ if schema == CUSTOM_BUCKETS_SCHEMA.into() => custom_bounds(bits)?,
        _ => return Err(BlockError::Unknown("histogram schema", schema)),
    };
    let [mut times, mut count, mut zero_count, mut sum] = [Column::default(); 4];
    for index in 0..n_samples {
        times.next(bits, Counts::Integers, index, Bits::signed);
        let at = Timestamp::from_millis(times.integers.value);
        let [count, zero_count] = [&mut count, &mut zero_count]
            .map(|column| column.next(bits, counts, index, |bits| bits.unsigned() as i64));
        let sum = sum.next(bits, Counts::Floats, index, Bits::signed);
        if is_stale_nan(sum) {
            bits.check(0)?;
            series.samples.push(Sample {
                at,
                value: STALE_NAN,
            });
        } else {
            let mut histogram = Histogram {
                reset_hint: if hint == GAUGE {
                    ResetHint::Gauge
                } else {
                    ResetHint::Unknown
                },
                schema: schema as i32,
                zero_threshold,
                zero_count,
                count,
                sum,
                positive: positive.next(bits, counts, index)?,
                negative: negative.next(bits, counts, index)?,
                custom_values: Arc::clone(&custom_values),
            };
            bits.check(0)?;
            if histogram.schema > *EXPONENTIAL_SCHEMAS.end() {
                histogram.reduce(*EXPONENTIAL_SCHEMAS.end());
            }
            histogram.check().or(Err(INVALID))?;
            series.histograms.push(HistogramSample {
                at,
                histogram: Arc::new(histogram),
            });
        }
        starts.next(bits, index, at, series);
    }
    Ok(())
}

fn custom_bounds(bits: &mut Bits<'_>) -> Result<Arc<[f64]>, BlockError> {
    let n_bounds = bits.unsigned();
    bits.check(n_bounds)?;
    let bound = |_| match bits.unsigned() {
        0 => bits.float(),
        thousandths => (thousandths - 1) as f64 / 1000.0,
    };
    Ok((0..n_bounds).map(bound).collect())
}
