//! Writes samples as the chunks of Prometheus' storage, in which remote read streams them.
//!
//! Source: Prometheus, `tsdb/docs/format/chunks.md`.
use model::{Histogram, HistogramSample, ResetHint, Sample, Series, Timestamp};

use crate::wire::Put as _;

const SAMPLES_PER_CHUNK: usize = 120;
/// The numbers of the encodings.
const XOR: u64 = 1;
const FLOAT_HISTOGRAM: u64 = 3;
/// The widths that a prefix of 0, 1, 2, … ones selects: for times in [`XOR`], and for all integers of histograms.
const TIME_WIDTHS: [u32; 5] = [0, 14, 17, 20, 64];
const WIDTHS: [u32; 9] = [0, 3, 6, 9, 12, 18, 25, 56, 64];

/// Returns the `Chunk` messages of `series`, in the order of time.
pub(crate) fn of(series: &Series) -> impl Iterator<Item = Vec<u8>> {
    let (mut floats, mut natives) = (&series.samples[..], &series.histograms[..]);
    std::iter::from_fn(move || {
        let n_floats = natives.first().map_or(floats.len(), |next| {
            floats.partition_point(|sample| sample.at <= next.at)
        });
        if n_floats > 0 {
            let some = floats.split_off(..n_floats.min(SAMPLES_PER_CHUNK))?;
            return Some(message(
                [some[0].at, some[some.len() - 1].at],
                XOR,
                &xor(some),
            ));
        }
        let n_before_float =
            natives.partition_point(|one| floats.first().is_none_or(|next| one.at < next.at));
        let run = natives[..n_before_float.min(SAMPLES_PER_CHUNK)]
            .chunk_by(|a, b| continues(&a.histogram, &b.histogram))
            .next()?;
        natives = &natives[run.len()..];
        Some(message(
            [run[0].at, run[run.len() - 1].at],
            FLOAT_HISTOGRAM,
            &float_histograms(run),
        ))
    })
}

fn message([first, last]: [Timestamp; 2], encoding: u64, data: &Bits) -> Vec<u8> {
    let mut message = Vec::with_capacity(data.bytes.len() + 24);
    message.time(1, first);
    message.time(2, last);
    message.varint(3, encoding);
    message.bytes(4, &data.bytes);
    message
}

/// Returns true if `next` may follow `last` in a chunk, which has one layout and no reset.
fn continues(last: &Histogram, next: &Histogram) -> bool {
    let is_gauge = |histogram: &Histogram| histogram.reset_hint == ResetHint::Gauge;
    (
        last.schema,
        last.zero_threshold,
        &last.custom_values,
        is_gauge(last),
    ) == (
        next.schema,
        next.zero_threshold,
        &next.custom_values,
        is_gauge(next),
    ) && last.positive.spans().eq(next.positive.spans())
        && last.negative.spans().eq(next.negative.spans())
        && !(last.is_stale() || next.is_stale())
        && (is_gauge(next) || !next.is_reset_after(last))
}

fn xor(samples: &[Sample]) -> Bits {
    let (mut bits, mut values, mut last_delta) = (Bits::new(samples.len()), Xor::default(), None);
    column::put_varint(&mut bits.bytes, samples[0].at.as_millis());
    values.put(&mut bits, samples[0].value);
    for pair in samples.windows(2) {
        let delta = (pair[1].at - pair[0].at).as_millis();
        match last_delta.replace(delta) {
            None => column::put_uvarint(&mut bits.bytes, delta as u64),
            Some(last) => bits.signed(delta - last, &TIME_WIDTHS),
        }
        values.put(&mut bits, pair[1].value);
    }
    bits
}

fn float_histograms(samples: &[HistogramSample]) -> Bits {
    let (mut bits, first) = (Bits::new(samples.len()), &samples[0].histogram);
    bits.put(
        if first.reset_hint == ResetHint::Gauge {
            0b1100_0000
        } else {
            0
        },
        8,
    );
    // Announces a threshold with all its bits.
    bits.put(255, 8);
    bits.put(first.zero_threshold.to_bits(), 64);
    bits.signed(first.schema.into(), &WIDTHS);
    for buckets in [&first.positive, &first.negative] {
        bits.unsigned(buckets.n_spans() as u64);
        for span in buckets.spans() {
            bits.unsigned(span.length.into());
            bits.signed(span.offset.into(), &WIDTHS);
        }
    }
    if first.has_custom_buckets() {
        bits.unsigned(first.custom_values.len() as u64);
        for bound in &*first.custom_values {
            bits.put(0, 1);
            bits.put(bound.to_bits(), 64);
        }
    }
    let (mut columns, mut last_delta) = (
        vec![Xor::default(); 3 + first.positive.counts().len() + first.negative.counts().len()],
        0,
    );
    for (i, HistogramSample { at, histogram }) in samples.iter().enumerate() {
        let delta = i
            .checked_sub(1)
            .map(|previous| (*at - samples[previous].at).as_millis());
        bits.signed(
            delta.map_or(at.as_millis(), |delta| {
                delta - std::mem::replace(&mut last_delta, delta)
            }),
            &WIDTHS,
        );
        let totals = [histogram.count, histogram.zero_count, histogram.sum];
        let values = totals
            .iter()
            .chain(histogram.positive.counts())
            .chain(histogram.negative.counts());
        columns
            .iter_mut()
            .zip(values)
            .for_each(|(column, value)| column.put(&mut bits, *value));
    }
    bits
}

/// A stream of bits, the most significant first.
struct Bits {
    bytes: Vec<u8>,
    /// The unused bits of the last byte.
    n_free: u32,
}

impl Bits {
    fn new(n_samples: usize) -> Self {
        Self {
            bytes: (n_samples as u16).to_be_bytes().into(),
            n_free: 0,
        }
    }

    /// Appends the lowest `n` bits of `value`.
    fn put(&mut self, value: u64, mut n: u32) {
        while n > 0 {
            if self.n_free == 0 {
                self.bytes.push(0);
                self.n_free = 8;
            }
            let (n_taken, last) = (n.min(self.n_free), self.bytes.len() - 1);
            (n, self.n_free) = (n - n_taken, self.n_free - n_taken);
            self.bytes[last] |= ((value >> n & ((1 << n_taken) - 1)) << self.n_free) as u8;
        }
    }

    /// Appends `value` in the first of `widths` that it `fits` into, or in the last one.
    fn prefixed(&mut self, value: u64, widths: &[u32], fits: impl Fn(u32) -> bool) {
        let last = widths.len() - 1;
        let class = if value == 0 {
            0
        } else {
            (1..last).find(|class| fits(widths[*class])).unwrap_or(last)
        };
        self.put(u64::MAX, class as u32);
        self.put(0, u32::from(class < last));
        self.put(value, widths[class]);
    }

    fn signed(&mut self, value: i64, widths: &[u32]) {
        self.prefixed(value as u64, widths, |width| {
            (1 - (1 << (width - 1))..=1 << (width - 1)).contains(&value)
        });
    }

    fn unsigned(&mut self, value: u64) {
        self.prefixed(value, &WIDTHS, |width| value >> width == 0);
    }
}

/// Writes each float of a sequence as its difference in bits from the one before.
#[derive(Clone, Default)]
struct Xor {
    last: Option<u64>,
    /// The leading and trailing zeros that need not be written again.
    window: Option<(u32, u32)>,
}

impl Xor {
    fn put(&mut self, bits: &mut Bits, value: f64) {
        let change = match self.last.replace(value.to_bits()) {
            None => return bits.put(value.to_bits(), 64),
            Some(last) if last == value.to_bits() => return bits.put(0, 1),
            Some(last) => last ^ value.to_bits(),
        };
        let zeros = (change.leading_zeros().min(31), change.trailing_zeros());
        let kept = self
            .window
            .filter(|window| zeros.0 >= window.0 && zeros.1 >= window.1);
        let (leading, trailing) = *self.window.insert(kept.unwrap_or(zeros));
        let width = 64 - leading - trailing;
        match kept {
            Some(_) => bits.put(0b10, 2),
            None => bits.put((0b11 << 11 | leading << 6 | (width % 64)).into(), 13),
        }
        bits.put(change >> trailing, width);
    }
}
