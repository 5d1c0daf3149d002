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

fn message([first, last]: [Timestamp; 2], encoding: u64, data: &[u8]) -> Vec<u8> {
    let mut message = Vec::with_capacity(data.len() + 24);
    message.time(1, first);
    message.time(2, last);
    message.varint(3, encoding);
    message.bytes(4, data);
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

fn xor(samples: &[Sample]) -> Vec<u8> {
    let (mut bits, mut values, mut last_delta) = (Bits::new(samples.len()), Xor::default(), None);
    // The first value is a whole word, so that no bits are pending before either varint.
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
    bits.finish()
}

fn float_histograms(samples: &[HistogramSample]) -> Vec<u8> {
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
    bits.finish()
}

/// A stream of bits, the most significant first.
struct Bits {
    bytes: Vec<u8>,
    /// Its lowest `n_pending` bits follow `bytes`.
    word: u64,
    /// Less than 64.
    n_pending: u32,
}

impl Bits {
    fn new(n_samples: usize) -> Self {
        let mut bytes = Vec::with_capacity(8 * n_samples + 32);
        bytes.extend((n_samples as u16).to_be_bytes());
        Self {
            bytes,
            word: 0,
            n_pending: 0,
        }
    }

    /// Appends `value` in `n` bits, which must be enough for it.
    #[inline(always)]
    fn put(&mut self, value: u64, n: u32) {
        let n_free = 64 - self.n_pending;
        if n < n_free {
            (self.word, self.n_pending) = (self.word << n | value, self.n_pending + n);
            return;
        }
        let full = self.word.unbounded_shl(n_free) | value >> (n - n_free);
        self.bytes.extend_from_slice(&full.to_be_bytes());
        (self.word, self.n_pending) = (value, n - n_free);
    }

    /// Returns the bytes, of which the last is filled with zeros.
    fn finish(mut self) -> Vec<u8> {
        let last = self.word.unbounded_shl(64 - self.n_pending).to_be_bytes();
        let n_bytes = self.n_pending.div_ceil(8) as usize;
        self.bytes.extend_from_slice(&last[..n_bytes]);
        self.bytes
    }

    /// Appends `value` in the first of `widths` that it `fits` into, or in the last one.
    #[inline(always)]
    fn prefixed(&mut self, value: u64, widths: &[u32], fits: impl Fn(u32) -> bool) {
        if value == 0 {
            return self.put(0, 1);
        }
        let last = widths.len() as u32 - 1;
        let Some(class) = (1..last).find(|class| fits(widths[*class as usize])) else {
            self.put((1 << last) - 1, last);
            return self.put(value, 64);
        };
        let (width, prefix) = (widths[class as usize], (2 << class) - 2);
        self.put(
            prefix << width | value & ((1 << width) - 1),
            class + 1 + width,
        );
    }

    #[inline(always)]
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
    #[inline(always)]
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

#[cfg(test)]
mod tests {
    use proptest::{collection, prelude::*};

    use super::*;

    /// Returns what `write` appends, as a string of zeros and ones.
    fn digits(write: impl FnOnce(&mut Bits)) -> String {
        let mut bits = Bits::new(0);
        write(&mut bits);
        let bytes = bits.finish();
        Vec::from_iter(bytes[2..].iter().map(|byte| format!("{byte:08b}"))).concat()
    }

    fn filled(digits: &str) -> String {
        format!("{digits:0<0$}", digits.len().next_multiple_of(8))
    }

    proptest! {
        #[test]
        fn bits_follow_each_other(all in collection::vec((any::<u64>(), 1..=64_usize), 0..20)) {
            let all = all.iter().map(|(value, n)| (value >> (64 - n), *n));
            let expected = Vec::from_iter(all.clone().map(|(value, n)| format!("{value:0n$b}"))).concat();
            prop_assert_eq!(digits(|bits| all.for_each(|(value, n)| bits.put(value, n as u32))), filled(&expected));
        }
    }

    #[test]
    fn a_number_gets_the_first_width_that_holds_it() {
        for (value, widths, prefix, width) in [
            (0, &TIME_WIDTHS[..], "0", 0),
            (8192, &TIME_WIDTHS, "10", 14),
            (-8191, &TIME_WIDTHS, "10", 14),
            (-8192, &TIME_WIDTHS, "110", 17),
            (524_288, &TIME_WIDTHS, "1110", 20),
            (524_289, &TIME_WIDTHS, "1111", 64),
            (-3, &WIDTHS, "10", 3),
            (-1 << 54, &WIDTHS, "11111110", 56),
            (i64::MIN, &WIDTHS, "11111111", 64),
        ] {
            let expected = format!("{prefix}{}", &format!("{value:064b}")[64 - width..]);
            assert_eq!(digits(|bits| bits.signed(value, widths)), filled(&expected));
        }
    }
}
