//! The fast path of remote write 1.0: one float sample with fewer than 64 labels of at most 1 KiB together.
//!
//! Names and values are copied with their lengths from the [encoding](Labels::as_encoded) that they have in memory. Each copy has a fixed
//! size and is partly overwritten by the next one, which takes half the time of exact copies.
use std::{cmp::Ordering, ops::Range};

use model::{Labels, Sample};

/// The most bytes of labels in memory, and of the encoded defaults.
const MAX_BYTES: usize = 1024;
/// Exceeds any position in a buffer, since a label grows by six bytes at most. A power of two, which spares checks of bounds.
const N_POSITIONS: usize = 4 * MAX_BYTES;
/// [`Labels`] stores a length or count below this in one byte, and any other up to [`MAX_BYTES`] in two.
const ONE_BYTE: usize = 64;

/// Encodes one `TimeSeries` at a time, in buffers that it reuses.
#[derive(Debug)]
pub(super) struct ShortEntry {
    /// The name and the encoding of each default label, sorted by name.
    defaults: Vec<(Vec<u8>, Vec<u8>)>,
    n_default_bytes: usize,
    labels: Buffer,
    entry: Buffer,
    long_label: Vec<u8>,
}

#[derive(Debug)]
struct Buffer(Box<[u8; N_POSITIONS + 32]>);

impl Buffer {
    fn new() -> Self {
        Self(Box::new([0; _]))
    }

    #[inline(always)]
    fn get<const N: usize>(&self, at: usize) -> [u8; N] {
        *self.0[at % N_POSITIONS..].first_chunk().expect("padded")
    }

    #[inline(always)]
    fn set<const N: usize>(&mut self, at: usize, bytes: [u8; N]) {
        self.0[at % N_POSITIONS..][..N].copy_from_slice(&bytes);
    }

    /// Reads the length of a name or value at `at`, and returns the range of that text.
    #[inline(always)]
    fn text(&self, at: usize) -> Range<usize> {
        match self.get(at).map(usize::from) {
            [length @ ..ONE_BYTE, _] => at + 1..at + 1 + length,
            [low, high] => at + 2..at + 2 + low % ONE_BYTE + high * ONE_BYTE,
        }
    }

    /// Copies at least the length and the text at `from` of `source`.
    #[inline(always)]
    fn set_text(&mut self, at: usize, source: &Self, from: usize, length: usize) {
        self.set::<32>(at, source.get(from));
        if length >= 32 {
            self.set::<32>(at + 32, source.get(from + 32));
        }
    }

    /// Writes `bytes` at `at`, and returns the position after them.
    fn set_all(&mut self, at: usize, bytes: &[u8]) -> usize {
        self.0[at..at + bytes.len()].copy_from_slice(bytes);
        at + bytes.len()
    }

    /// Writes `sample` as a protobuf field at `start`, and returns the position after it.
    #[inline(always)]
    fn set_sample(&mut self, start: usize, sample: Sample) -> usize {
        self.set(start + 3, sample.value.to_le_bytes());
        self.set(start + 11, [0x10]);
        let (mut time, mut end) = (sample.at.as_millis() as u64, start + 12);
        while time >= 0x80 {
            self.set(end, [time as u8 | 0x80]);
            (time, end) = (time >> 7, end + 1);
        }
        self.set(end, [time as u8]);
        self.set(start, [0x12, (end - start - 1) as u8, 0x09]);
        end + 1
    }
}

impl ShortEntry {
    /// Each entry gets those of `defaults` whose names it lacks.
    pub(super) fn new(defaults: &Labels) -> Self {
        let encode = |(name, value): (&str, &str)| {
            let mut label = Vec::new();
            crate::put_label(&mut label, name.as_bytes(), value.as_bytes());
            (name.as_bytes().to_vec(), label)
        };
        let defaults = Vec::from_iter(defaults.iter().map(encode));
        Self {
            n_default_bytes: defaults.iter().map(|(_, label)| label.len()).sum(),
            defaults,
            labels: Buffer::new(),
            entry: Buffer::new(),
            long_label: Vec::new(),
        }
    }

    /// Returns the fields of a `TimeSeries`, or `None` if the labels are too many or too large.
    #[inline]
    pub(super) fn encode(&mut self, labels: &Labels, sample: Sample) -> Option<&[u8]> {
        let (n_labels, text) = labels.as_encoded().as_bytes().split_first()?;
        if usize::from(*n_labels) >= ONE_BYTE || text.len().max(self.n_default_bytes) > MAX_BYTES {
            return None;
        }
        let (source, entry) = (&mut self.labels, &mut self.entry);
        source.set_all(0, text);
        let (mut defaults, mut from, mut end) = (&self.defaults[..], 0, 0);
        while from < text.len() {
            let name = source.text(from);
            let value = source.text(name.end);
            while let [(other, default), rest @ ..] = defaults {
                match other.iter().cmp(&text[name.clone()]) {
                    Ordering::Less => end = entry.set_all(end, default),
                    Ordering::Equal => {}
                    Ordering::Greater => break,
                }
                defaults = rest;
            }
            let (n_name, n_value) = (name.end - name.start, value.end - value.start);
            let (next, length) = (value.end, n_name + n_value + 4);
            if n_name | n_value < ONE_BYTE && length < 0x80 {
                entry.set(end, [0x0a, length as u8, 0x0a]);
                entry.set_text(end + 3, source, from, n_name);
                entry.set(end + 4 + n_name, [0x12]);
                entry.set_text(end + 5 + n_name, source, name.end, n_value);
                end += 2 + length;
            } else {
                self.long_label.clear();
                crate::put_label(&mut self.long_label, &text[name], &text[value]);
                end = entry.set_all(end, &self.long_label);
            }
            from = next;
        }
        for (_, default) in defaults {
            end = entry.set_all(end, default);
        }
        end = entry.set_sample(end, sample);
        Some(&entry.0[..end])
    }
}

#[cfg(test)]
mod tests {
    use model::Timestamp;
    use proptest::{collection, prelude::*};

    use super::*;
    use crate::wire::Put as _;

    /// Generates names and values of about 32, 64 and 128 bytes, where the encoding changes.
    fn labels(max: usize) -> impl Strategy<Value = Labels> {
        let text = "[a-cé]{1,2}|[a-c](x{29,33}|x{58,64}|x{125,129})?";
        collection::vec((text, text), 0..max).prop_map(Labels::from_pairs)
    }

    proptest! {
        #[test]
        fn entries_have_the_bytes_of_the_general_encoding(all in collection::vec((labels(20), any::<i64>(), 0..64, any::<f64>()), 1..5), defaults in labels(12)) {
            let mut short = ShortEntry::new(&defaults);
            for (labels, millis, shift, value) in all {
                let (sample, mut expected) = (Sample { at: Timestamp::from_millis(millis >> shift), value }, Vec::new());
                expected.labels(&labels.with_defaults(&defaults));
                expected.nested(2, |dst| dst.sample(sample));
                let fits = labels.as_encoded().len() <= MAX_BYTES + 1 && short.n_default_bytes <= MAX_BYTES;
                prop_assert_eq!(short.encode(&labels, sample), fits.then_some(&expected[..]));
            }
        }
    }

    #[test]
    fn many_labels_are_left_to_the_general_encoding() {
        let labels = |n: u8| Labels::from_pairs((0..n).map(|i| (i.to_string(), "x")));
        let (at, mut short) = (Timestamp::default(), ShortEntry::new(&Labels::empty()));
        let fits = |n| {
            short
                .encode(&labels(n), Sample { at, value: 0.0 })
                .is_some()
        };
        assert_eq!([63, 64].map(fits), [true, false]);
    }
}
