//! Native histograms of a column, bit for bit. Their sums are not included: they are the column's values.
//!
//! Consecutive histograms with the same schema, spans, zero threshold and custom bounds form a run, which stores these
//! once. The other numbers are stored as columns. A long run has one column for each bucket, since a bucket changes
//! little over time; a short run has one column for the buckets of each histogram.
//!
//! ```text
//! runs until all histograms are read:
//!   uvarint length, varint schema, u64 bits of the zero threshold
//!   positive spans, negative spans: uvarint count, (varint offset, uvarint length)*
//!   uvarint number of custom bounds, their values
//!   hints as times (0 unknown, 1 reset, 2 not reset, 3 gauge), values of the counts, values of the zero counts
//!   positive, then negative buckets: for up to 3 histograms the values of each, for more the values of each bucket
//! ```
use std::{ops::Range, sync::Arc};

use column::{DecodeBuffer, Values};
use model::{
    Histogram, ResetHint,
    histogram::{Buckets, HistogramColumns, Span},
};

use super::{DecodeError, Reader, floats, put_uvarint, put_varint, times};

/// The largest number of buckets, positive and negative, or of custom bounds that a histogram may have.
pub(crate) const MAX_BUCKETS: usize = 1 << 20;
/// The largest run that is stored histogram by histogram; a longer one is stored bucket by bucket.
const SHORT_RUN: usize = 3;
/// The longest run that is written. A column is decoded from its start, so a read of a few histograms costs as much as their run.
const LONG_RUN: usize = 256;

const HINTS: [ResetHint; 4] = [
    ResetHint::Unknown,
    ResetHint::Reset,
    ResetHint::NotReset,
    ResetHint::Gauge,
];

/// Returns the number of positive and negative buckets.
pub(crate) fn n_buckets(histogram: &Histogram) -> usize {
    histogram.positive.counts().len() + histogram.negative.counts().len()
}

/// Returns true if the histogram is small enough to be stored.
pub fn fits(histogram: &Histogram) -> bool {
    n_buckets(histogram) <= MAX_BUCKETS && histogram.custom_values.len() <= MAX_BUCKETS
}

/// Appends `histograms`, all of which [`fits`] accepts.
pub(crate) fn encode(dst: &mut Vec<u8>, histograms: &[&Histogram]) {
    for run in histograms.chunk_by(|a, b| can_share_run(a, b)) {
        // Limits the numbers in a run to those of the largest histogram.
        let most = LONG_RUN.min(MAX_BUCKETS / n_buckets(run[0]).max(1));
        run.chunks(most).for_each(|part| put_run(dst, part));
    }
}

/// Returns true if both histograms can be in the same run.
fn can_share_run(a: &Histogram, b: &Histogram) -> bool {
    let bits = |h: &Histogram| (h.schema, h.zero_threshold.to_bits());
    let bounds = |h: &Histogram| {
        h.custom_values
            .iter()
            .map(|v| v.to_bits())
            .collect::<Vec<_>>()
    };
    bits(a) == bits(b)
        && a.positive.spans().eq(b.positive.spans())
        && a.negative.spans().eq(b.negative.spans())
        && (Arc::ptr_eq(&a.custom_values, &b.custom_values) || bounds(a) == bounds(b))
}

fn put_run(dst: &mut Vec<u8>, run: &[&Histogram]) {
    let first = run[0];
    put_uvarint(dst, run.len() as u64);
    put_varint(dst, i64::from(first.schema));
    dst.extend_from_slice(&first.zero_threshold.to_bits().to_le_bytes());
    put_spans(dst, &first.positive);
    put_spans(dst, &first.negative);
    put_uvarint(dst, first.custom_values.len() as u64);
    if !first.custom_values.is_empty() {
        floats::encode(dst, &first.custom_values);
    }
    let hint = |histogram: &&Histogram| {
        let hint = HINTS.iter().position(|h| *h == histogram.reset_hint);
        hint.expect("all hints are listed") as i64
    };
    times::encode(dst, &run.iter().map(hint).collect::<Vec<_>>());
    let column = |number: &dyn Fn(&Histogram) -> f64| -> Vec<f64> {
        run.iter().map(|histogram| number(histogram)).collect()
    };
    floats::encode(dst, &column(&|histogram| histogram.count));
    floats::encode(dst, &column(&|histogram| histogram.zero_count));
    let sides: [fn(&Histogram) -> &Buckets; 2] = [|h| &h.positive, |h| &h.negative];
    for side in sides.into_iter().filter(|side| !side(first).is_empty()) {
        if run.len() <= SHORT_RUN {
            run.iter()
                .for_each(|histogram| floats::encode(dst, side(histogram).counts()))
        } else {
            (0..side(first).counts().len())
                .for_each(|bucket| floats::encode(dst, &column(&|h| side(h).counts()[bucket])))
        }
    }
}

fn put_spans(dst: &mut Vec<u8>, buckets: &Buckets) {
    put_uvarint(dst, buckets.n_spans() as u64);
    for span in buckets.spans() {
        put_varint(dst, i64::from(span.offset));
        put_uvarint(dst, u64::from(span.length));
    }
}

/// Moves `reader` past `n` histograms, and passes those in `part` to `take`, with a sum of zero. The caller bounds `n`.
pub(crate) fn decode(
    reader: &mut Reader<'_>,
    n: usize,
    part: Range<usize>,
    mut take: impl FnMut(Histogram),
) -> Result<(), DecodeError> {
    let (mut buffer, mut first) = (DecodeBuffer::default(), 0);
    while first < n {
        let mut run = RunReader::new(reader, &mut buffer, first..n, &part)?;
        let head = run.read_head()?;
        run.read(head, &mut take)?;
        first += run.length;
    }
    Ok(())
}

/// Appends those of `n` histograms to `dst` that are in `part`, unless the one with that index `is_stale`.
///
/// Returns `None` if they are damaged, or do not fit into columns.
pub(crate) fn decode_columns(
    reader: &mut Reader<'_>,
    (n, part): (usize, Range<usize>),
    is_stale: impl Fn(usize) -> bool,
    buffer: &mut DecodeBuffer,
    dst: &mut HistogramColumns,
) -> Option<()> {
    let mut first = 0;
    while first < part.end {
        let mut run = RunReader::new(reader, buffer, first..n, &part).ok()?;
        let head = run.read_head().ok()?;
        let (length, wanted) = (run.length, run.part.clone());
        let mut indexes = first + wanted.start..first + wanted.end;
        let is_odd = head.hints.contains(&ResetHint::Gauge) || indexes.clone().any(&is_stale);
        if length <= SHORT_RUN || wanted.is_empty() || is_odd {
            let mut fits = true;
            let mut take = |histogram: Histogram| {
                fits = fits
                    && (indexes.next().is_some_and(&is_stale) || dst.push(&histogram).is_some());
            };
            run.read(head, &mut take).ok()?;
            fits.then_some(())?;
        } else {
            let append =
                |column: &mut Vec<f64>| run.read_numbers(length, wanted.clone(), column).ok();
            dst.extend(&head.shape, wanted.len(), append)?;
        }
        first += length;
    }
    Some(())
}

/// What a run stores before its columns of numbers.
struct RunHead {
    /// The bounds and the buckets of all its histograms, with counts of zero.
    shape: Histogram,
    /// Those of the wanted histograms.
    hints: Vec<ResetHint>,
}

/// Reads a run after its length.
struct RunReader<'r, 'b> {
    reader: &'r mut Reader<'b>,
    buffer: &'r mut DecodeBuffer,
    length: usize,
    /// The histograms that are wanted. The numbers of the others are skipped.
    part: Range<usize>,
}

/// The positive or the negative bucket counts of the histograms that are decoded from a run.
struct Side {
    layout: Buckets,
    counts: Vec<f64>,
    /// The distances in `counts` to the next histogram and to the next bucket.
    strides: (usize, usize),
}

impl<'r, 'b> RunReader<'r, 'b> {
    /// Begins the run of the first of the `remaining` histograms of a column. Those in `wanted` are read.
    fn new(
        reader: &'r mut Reader<'b>,
        buffer: &'r mut DecodeBuffer,
        remaining: Range<usize>,
        wanted: &Range<usize>,
    ) -> Result<Self, DecodeError> {
        let length = reader.count(remaining.len())?;
        if length == 0 {
            return Err(reader.error("an empty run of histograms"));
        }
        let in_run = |index: usize| index.saturating_sub(remaining.start).min(length);
        Ok(Self {
            reader,
            buffer,
            length,
            part: in_run(wanted.start)..in_run(wanted.end),
        })
    }

    fn read_head(&mut self) -> Result<RunHead, DecodeError> {
        let (reader, n) = (&mut *self.reader, self.length);
        let schema = i32::try_from(reader.varint()?);
        let schema = schema.map_err(|_| reader.error("schema out of bounds"))?;
        let zero_threshold = f64::from_bits(reader.u64_le()?);
        let (positive, n_positive) = read_spans(reader)?;
        let (negative, n_negative) = read_spans(reader)?;
        if n * (n_positive + n_negative).max(1) > MAX_BUCKETS.max(n) {
            return Err(reader.error("more buckets than a run may have"));
        }
        let custom_values: Arc<[f64]> = match reader.count(MAX_BUCKETS)? {
            0 => Arc::default(),
            n => floats::decode(reader, n)?.into(),
        };
        let hint = |hint: &i64| HINTS.get(usize::try_from(*hint).ok()?).copied();
        let hints = times::decode(reader, n)?;
        let hints: Option<Vec<_>> = hints[self.part.clone()].iter().map(hint).collect();
        let hints = hints.ok_or_else(|| reader.error("unknown reset hint"))?;

        let layout = |spans: Vec<Span>, n_buckets: usize| {
            let buckets = Buckets::new(spans, vec![0.0; n_buckets]);
            buckets.map_err(|_| reader.error("spans do not match the buckets"))
        };
        let shape = Histogram {
            reset_hint: ResetHint::Unknown,
            schema,
            zero_threshold,
            zero_count: 0.0,
            count: 0.0,
            sum: 0.0,
            positive: layout(positive, n_positive)?,
            negative: layout(negative, n_negative)?,
            custom_values,
        };
        Ok(RunHead { shape, hints })
    }

    /// Reads the numbers that follow `head`, and passes the wanted histograms to `take`.
    fn read(&mut self, head: RunHead, take: &mut impl FnMut(Histogram)) -> Result<(), DecodeError> {
        let RunHead { shape, hints } = head;
        let (mut counts, mut zero_counts) = (Vec::new(), Vec::new());
        self.read_numbers(self.length, self.part.clone(), &mut counts)?;
        self.read_numbers(self.length, self.part.clone(), &mut zero_counts)?;
        let positive = self.read_side(shape.positive)?;
        let negative = self.read_side(shape.negative)?;

        let histogram = |(i, reset_hint): (usize, ResetHint)| Histogram {
            reset_hint,
            zero_count: zero_counts[i],
            count: counts[i],
            positive: positive.buckets(i),
            negative: negative.buckets(i),
            custom_values: Arc::clone(&shape.custom_values),
            ..shape
        };
        hints.into_iter().enumerate().map(histogram).for_each(take);
        Ok(())
    }

    fn read_side(&mut self, layout: Buckets) -> Result<Side, DecodeError> {
        let n_buckets = layout.counts().len();
        let mut counts = Vec::with_capacity(n_buckets * self.part.len());
        let strides = if self.length <= SHORT_RUN && n_buckets > 0 {
            for i in 0..self.length {
                let n_wanted = if self.part.contains(&i) { n_buckets } else { 0 };
                self.read_numbers(n_buckets, 0..n_wanted, &mut counts)?;
            }
            (n_buckets, 1)
        } else {
            for _ in 0..n_buckets {
                self.read_numbers(self.length, self.part.clone(), &mut counts)?;
            }
            (1, self.part.len())
        };
        Ok(Side {
            layout,
            counts,
            strides,
        })
    }

    /// Moves past a column of `n` numbers, and appends those in `part` to `dst`.
    fn read_numbers(
        &mut self,
        n: usize,
        part: Range<usize>,
        dst: &mut Vec<f64>,
    ) -> Result<(), DecodeError> {
        // Decoding stops at `part.end`, so it uses a copy of the reader. The original must end up after the whole column.
        let mut column = self.reader.clone();
        if !part.is_empty() {
            dst.extend_from_slice(self.buffer.decode(&mut column, n, part.clone())?);
        }
        if !part.is_empty() && part.end == n {
            *self.reader = column;
            Ok(())
        } else {
            Values::skip(self.reader, n)
        }
    }
}

impl Side {
    /// Returns the buckets of the wanted histogram number `i`.
    #[inline]
    fn buckets(&self, i: usize) -> Buckets {
        if self.counts.is_empty() {
            return Buckets::default();
        }
        let (per_histogram, per_bucket) = self.strides;
        (self.layout).with_counts(|bucket| self.counts[i * per_histogram + bucket * per_bucket])
    }
}

/// Reads spans and returns them with the number of their buckets.
fn read_spans(reader: &mut Reader<'_>) -> Result<(Vec<Span>, usize), DecodeError> {
    let n = reader.count(reader.rest().len() / 2)?;
    let (mut spans, mut n_buckets) = (Vec::with_capacity(n), 0);
    for _ in 0..n {
        let offset = i32::try_from(reader.varint()?);
        let offset = offset.map_err(|_| reader.error("offset out of bounds"))?;
        let length = reader.count(MAX_BUCKETS - n_buckets)?;
        n_buckets += length;
        let length = length as u32;
        spans.push(Span { offset, length });
    }
    Ok((spans, n_buckets))
}

#[cfg(test)]
pub(crate) mod tests {
    use expect_test::expect;
    use proptest::prelude::*;

    use super::*;
    use crate::codec::hex;

    /// Histograms of arbitrary numbers, with buckets and bounds of a few shapes.
    pub(crate) fn histogram() -> impl Strategy<Value = Histogram> {
        let shape = (0..4_usize, -4..9_i32, 0..3_usize, 0..2_usize);
        let numbers = prop::collection::vec(
            prop_oneof![(0..9_u64).prop_map(|n| (n as f64).to_bits()), any::<u64>()],
            12,
        );
        (shape, numbers).prop_map(|((hint, schema, positive, negative), bits)| {
            let number = |i: usize| f64::from_bits(bits[i]);
            let spans = |n| {
                (0..n).map(|i| Span {
                    offset: i * 2 - 1,
                    length: 2,
                })
            };
            let counts = |from: usize, n| (from..from + 2 * n).map(number).collect();
            Histogram {
                reset_hint: HINTS[hint],
                schema,
                // NaN is not equal to itself, so the comparison would fail.
                zero_threshold: Some(number(0)).filter(|n| !n.is_nan()).unwrap_or(0.5),
                zero_count: number(1),
                count: number(2),
                sum: number(3),
                positive: Buckets::new(spans(positive as i32), counts(4, positive)).unwrap(),
                negative: Buckets::new(spans(negative as i32), counts(8, negative)).unwrap(),
                custom_values: (10..10 + schema.unsigned_abs() as usize % 3)
                    .map(number)
                    .collect(),
            }
        })
    }

    fn encoded(histograms: &[Histogram]) -> Vec<u8> {
        let mut dst = Vec::new();
        encode(&mut dst, &histograms.iter().collect::<Vec<_>>());
        dst
    }

    /// Histograms of a busy counter with 60 buckets, most of which grow between any two scrapes.
    fn busy(n: u64) -> Vec<Histogram> {
        let noise = |t: u64, i: u64| (t * 61 + i).wrapping_mul(0x9e37_79b9_7f4a_7c15) >> 61;
        let mut counts = vec![1000.0; 60];
        let next = |t| {
            for (i, count) in (0..).zip(&mut counts) {
                *count += noise(t, i) as f64;
            }
            let count: f64 = counts.iter().sum();
            Histogram {
                schema: 3,
                zero_threshold: 1e-3,
                count,
                sum: count / 7.0,
                positive: Buckets::from_first(-20, counts.clone()),
                ..Histogram::default()
            }
        };
        (0..n).map(next).collect()
    }

    #[test]
    fn a_bucket_of_a_long_run_takes_less_than_a_byte() {
        let per_bucket = |n: u64| encoded(&busy(n)).len() as f64 / (n * 60) as f64;
        expect!["0.83 0.55 0.41"].assert_eq(&format!(
            "{:.2} {:.2} {:.2}",
            per_bucket(1),
            per_bucket(32),
            per_bucket(480)
        ));
    }

    #[test]
    fn a_day_is_cut_into_runs_that_a_short_read_skips() {
        let day = busy(1440);
        let runs = day.chunks(LONG_RUN).flat_map(encoded);
        assert_eq!(encoded(&day), Vec::from_iter(runs));
    }

    #[test]
    fn a_longer_run_is_read() {
        let (day, mut bytes, mut read) = (busy(1440), Vec::new(), Vec::new());
        put_run(&mut bytes, &Vec::from_iter(&day));
        decode(&mut Reader::new(&bytes), 1440, 1000..1001, |one| {
            read.push(one)
        })
        .unwrap();
        read[0].sum = day[1000].sum;
        assert_eq!(read, day[1000..1001]);
    }

    #[test]
    fn golden_bytes() {
        let with = |count: f64, counts: &[f64]| Histogram {
            schema: 3,
            zero_threshold: 0.5,
            count,
            positive: Buckets::from_first(-2, counts.to_vec()),
            ..Histogram::default()
        };
        let short = [with(3.0, &[1.0, 2.0])];
        expect!["01 06 00 00 00 00 00 00 e0 3f 01 03 02 00 00 01 00 01 06 01 00 04 02 02"]
            .assert_eq(&hex(&encoded(&short)));
        let long = [1.0, 2.0, 3.0, 4.0].map(|n| with(n * 3.0, &[n, n + n]));
        expect!["04 06 00 00 00 00 00 00 e0 3f 01 03 02 00 00 00 00 00 01 06 06 00 00 00 00 01 02 02 00 01 04 04 00"].assert_eq(&hex(&encoded(&long)));
        let custom = [Histogram {
            reset_hint: ResetHint::Gauge,
            schema: model::histogram::CUSTOM_BUCKETS_SCHEMA,
            count: 1.0,
            positive: Buckets::from_first(0, vec![1.0]),
            custom_values: [0.1, 1.0].into(),
            ..Histogram::default()
        }];
        expect!["01 69 00 00 00 00 00 00 00 00 01 00 01 00 02 14 02 12 01 06 01 02 01 00 01 02"]
            .assert_eq(&hex(&encoded(&custom)));
    }

    proptest! {
        #[test]
        fn encoded_data_round_trips(
            runs in prop::collection::vec((histogram(), 1..9_usize), 0..5),
            n_busy in 0..200_u64,
            ends: [prop::sample::Index; 2],
        ) {
            let repeat = |(histogram, n)| std::iter::repeat_n(histogram, n);
            let all = Vec::from_iter(runs.into_iter().flat_map(repeat).chain(busy(n_busy)));
            let [a, b] = ends.map(|end| end.index(all.len() + 1));
            let bytes = encoded(&all);
            for part in [0..all.len(), a.min(b)..a.max(b)] {
                let mut reader = Reader::new(&bytes);
                let mut read = Vec::new();
                decode(&mut reader, all.len(), part.clone(), |one| read.push(one)).unwrap();
                prop_assert!(reader.finish().is_ok());
                for (read, histogram) in read.iter_mut().zip(&all[part.clone()]) {
                    read.sum = histogram.sum;
                }
                prop_assert_eq!(&read[..], &all[part]);
            }
        }

        #[test]
        fn any_bytes_decode_or_fail_without_panic(bytes: Vec<u8>, n in 0..99_usize) {
            let _ = decode(&mut Reader::new(&bytes), n, n / 3..n - n / 4, drop);
        }

        #[test]
        fn broken_bytes_decode_or_fail_without_panic(
            histogram in histogram(), n in 1..9_usize, at: prop::sample::Index, byte: u8,
        ) {
            let mut bytes = encoded(&vec![histogram; n]);
            let at = at.index(bytes.len());
            bytes[at] = byte;
            let _ = decode(&mut Reader::new(&bytes), n, n / 3..n - n / 4, drop);
        }
    }
}
