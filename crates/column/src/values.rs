//! The values of a series, which stay encoded until they are needed as floats.
use std::{borrow::Cow, ops::Range};

use smallvec::SmallVec;
use thin_vec::ThinVec;

use crate::{
    DecodeError, Reader,
    floats::{self, Validity},
};

/// Fewer floats take no more memory than the labels of their series.
const MIN_PACKED: usize = 32;

/// The values of one series, oldest first: encoded runs, followed by floats.
///
/// Encoded values take about an eighth of the memory on their way from the disk to the evaluation of a query.
#[derive(Clone, Debug, Default)]
pub struct Values {
    runs: ThinVec<EncodedRun>,
    /// The number of values in all runs.
    n_encoded_values: usize,
    /// The floats after the runs. Those of an instant selector need no allocation.
    numbers: SmallVec<[f64; 2]>,
}

/// Encoded values, as [`floats::encode`] writes them. They were checked, so decoding cannot fail.
#[derive(Clone, Debug)]
pub struct EncodedRun {
    bytes: Box<[u8]>,
    /// The number of encoded values.
    n: u32,
    /// The part of them that belongs to the run. The bytes may contain more values after it.
    from: u32,
    to: u32,
    is_finite: bool,
}

/// Memory for decoding, to be reused from series to series.
#[derive(Debug, Default)]
pub struct DecodeBuffer {
    integers: Vec<i64>,
    numbers: Vec<f64>,
}

impl DecodeBuffer {
    /// Like [`Values::decode`], but into this buffer.
    ///
    /// # Errors
    /// The bytes are malformed.
    pub fn decode(
        &mut self,
        reader: &mut Reader<'_>,
        n: usize,
        part: Range<usize>,
    ) -> Result<&[f64], DecodeError> {
        self.numbers.clear();
        floats::decode_part(reader, n, part, &mut self.integers, &mut self.numbers)?;
        Ok(&self.numbers)
    }
}

impl EncodedRun {
    /// Checks `bytes`, which must contain `n` encoded values, and returns the run of those in `part`. The caller bounds
    /// `n`.
    ///
    /// # Errors
    /// The bytes are malformed, or their encoding cannot be checked without decoding.
    pub fn new(bytes: Box<[u8]>, n: usize, part: Range<usize>) -> Result<Self, DecodeError> {
        let mut reader = Reader::new(&bytes);
        if part.is_empty() || part.end > n || u32::try_from(n).is_err() {
            return Err(reader.error("part out of bounds"));
        }
        let is_finite = match floats::check(&mut reader, n, part.end)? {
            Validity::Finite => true,
            Validity::Valid => false,
            Validity::Unknown => return Err(reader.error("encoding cannot be checked")),
        };
        Ok(Self {
            bytes,
            n: n as u32,
            from: part.start as u32,
            to: part.end as u32,
            is_finite,
        })
    }

    /// Returns the encoded values, at least up to the last one of the run.
    pub fn bytes(&self) -> &[u8] {
        &self.bytes
    }

    /// Returns the number of encoded values.
    pub const fn n_encoded(&self) -> usize {
        self.n as usize
    }

    /// Returns which of the encoded values belong to the run.
    pub const fn part(&self) -> Range<usize> {
        self.from as usize..self.to as usize
    }

    /// Returns the run in an encoding that releases before [`floats::compress`] can read.
    pub fn to_portable(&self) -> Cow<'_, Self> {
        if !floats::is_compressed(&self.bytes, self.n_encoded()) {
            return Cow::Borrowed(self);
        }
        if let Some(bytes) = floats::repack(&self.bytes, self.n_encoded()) {
            return Cow::Owned(Self {
                bytes: bytes.into(),
                ..*self
            });
        }
        let mut numbers = Vec::new();
        self.decode(&mut Vec::new(), &mut numbers);
        Cow::Owned(Self::packed(&numbers))
    }

    /// Encodes `numbers`, which must not be empty, in the least time.
    fn packed(numbers: &[f64]) -> Self {
        let (mut bytes, n) = (Vec::with_capacity(2 * numbers.len()), numbers.len());
        floats::pack(&mut bytes, numbers);
        Self::new(bytes.into(), n, 0..n).expect("packed values can be checked")
    }

    /// Appends the decoded values.
    fn decode(&self, integers: &mut Vec<i64>, numbers: &mut Vec<f64>) {
        let (mut reader, n) = (Reader::new(&self.bytes), self.n as usize);
        let decoded = floats::decode_part(&mut reader, n, self.part(), integers, numbers);
        decoded.expect("a run is checked when it is created");
    }
}

impl Values {
    /// Returns no values, with room for `n` floats.
    #[inline]
    pub fn with_capacity(n: usize) -> Self {
        Self {
            numbers: SmallVec::with_capacity(n),
            ..Self::default()
        }
    }

    /// Returns `numbers`, encoded if they are so many that their memory matters.
    pub fn packed(numbers: &[f64]) -> Self {
        if numbers.len() < MIN_PACKED {
            return Self::from(numbers.to_vec());
        }
        [EncodedRun::packed(numbers)].into_iter().collect()
    }

    /// Reads the values in `part` of `n` values. The caller bounds `n`, which must not be zero. Leaves the values
    /// encoded if that takes less memory. May leave bytes unread.
    ///
    /// # Errors
    /// The bytes are malformed.
    pub fn read(
        reader: &mut Reader<'_>,
        n: usize,
        part: Range<usize>,
    ) -> Result<Self, DecodeError> {
        let begin = reader.clone();
        let checked = floats::check(reader, n, part.end)?;
        let n_bytes = begin.rest().len() - reader.rest().len();
        if checked == Validity::Unknown || n_bytes >= part.len() * size_of::<f64>() {
            *reader = begin;
            return Self::decode(reader, n, part);
        }
        let run = EncodedRun {
            bytes: begin.rest()[..n_bytes].into(),
            n: n as u32,
            from: part.start as u32,
            to: part.end as u32,
            is_finite: checked == Validity::Finite,
        };
        Ok([run].into_iter().collect())
    }

    /// Moves `reader` past `n` values.
    ///
    /// # Errors
    /// The bytes are malformed.
    pub fn skip(reader: &mut Reader<'_>, n: usize) -> Result<(), DecodeError> {
        let begin = reader.clone();
        if floats::check(reader, n, n)? == Validity::Unknown {
            *reader = begin;
            floats::decode(reader, n)?;
        }
        Ok(())
    }

    /// Like [`Self::read`], but decodes the values.
    ///
    /// # Errors
    /// The bytes are malformed.
    pub fn decode(
        reader: &mut Reader<'_>,
        n: usize,
        part: Range<usize>,
    ) -> Result<Self, DecodeError> {
        let mut numbers = Vec::with_capacity(part.len());
        floats::decode_part(reader, n, part, &mut Vec::new(), &mut numbers)?;
        Ok(Self::from(numbers))
    }

    /// Returns the number of values.
    #[inline]
    pub fn len(&self) -> usize {
        self.n_encoded_values + self.numbers.len()
    }

    /// Returns true if there are no values.
    #[inline]
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// Returns the encoded runs. All other values follow them.
    pub fn runs(&self) -> &[EncodedRun] {
        &self.runs
    }

    /// Returns the floats after the encoded runs.
    pub fn tail(&self) -> &[f64] {
        &self.numbers
    }

    /// Returns the size of the values in bytes.
    pub fn n_bytes(&self) -> usize {
        let packed: usize = self.runs.iter().map(|run| run.bytes.len()).sum();
        packed + size_of_val(&self.numbers[..])
    }

    /// Returns true if all values are known to be finite. Does not decode them.
    pub fn are_finite(&self) -> bool {
        // Checking all values without an early exit lets the compiler vectorize the loop.
        let are_finite = |numbers: &[f64]| numbers.iter().fold(true, |all, n| all & n.is_finite());
        self.runs.iter().all(|run| run.is_finite) && are_finite(&self.numbers)
    }

    /// Appends a value.
    #[inline]
    pub fn push(&mut self, value: f64) {
        self.numbers.push(value);
    }

    /// Appends the values in `part` of `other`.
    ///
    /// # Panics
    /// If `part` exceeds the length of `other`.
    pub fn append(&mut self, other: Self, part: Range<usize>) {
        assert!(part.end <= other.len(), "past the last value");
        if self.is_empty() && part.len() == other.len() {
            *self = other;
            return;
        }
        let mut first = 0;
        for mut run in other.runs {
            let n = run.part().len();
            let (from, to) = (
                part.start.clamp(first, first + n),
                part.end.clamp(first, first + n),
            );
            (run.from, run.to) = (
                run.from + (from - first) as u32,
                run.from + (to - first) as u32,
            );
            first += n;
            if from >= to {
                continue;
            }
            if self.numbers.is_empty() {
                self.n_encoded_values += run.part().len();
                self.runs.push(run);
            } else {
                // A run cannot follow floats.
                let mut numbers = std::mem::take(&mut self.numbers).into_vec();
                run.decode(&mut Vec::new(), &mut numbers);
                self.numbers = numbers.into();
            }
        }
        let index = |i: usize| i.max(first) - first;
        let (numbers, part) = (other.numbers, index(part.start)..index(part.end));
        if self.numbers.is_empty() && part.len() == numbers.len() {
            self.numbers = numbers;
        } else {
            self.numbers.extend_from_slice(&numbers[part]);
        }
    }

    /// Returns all values as floats, decoded into `buffer` if necessary.
    pub fn numbers<'v>(&'v self, buffer: &'v mut DecodeBuffer) -> &'v [f64] {
        if self.runs.is_empty() {
            return &self.numbers;
        }
        let DecodeBuffer { integers, numbers } = buffer;
        numbers.clear();
        self.decode_all(integers, numbers);
        numbers
    }

    /// Returns all values as floats.
    pub fn to_numbers(&self) -> Cow<'_, [f64]> {
        if self.runs.is_empty() {
            return Cow::Borrowed(&self.numbers);
        }
        let mut numbers = Vec::with_capacity(self.len());
        self.decode_all(&mut Vec::new(), &mut numbers);
        Cow::Owned(numbers)
    }

    /// Decodes all values in place and returns them.
    pub fn numbers_mut(&mut self) -> &mut [f64] {
        if let Cow::Owned(numbers) = self.to_numbers() {
            *self = Self::from(numbers);
        }
        &mut self.numbers
    }

    fn decode_all(&self, integers: &mut Vec<i64>, numbers: &mut Vec<f64>) {
        for run in &self.runs {
            run.decode(integers, numbers);
        }
        numbers.extend_from_slice(&self.numbers);
    }
}

impl From<Vec<f64>> for Values {
    fn from(numbers: Vec<f64>) -> Self {
        Self {
            numbers: numbers.into(),
            ..Self::default()
        }
    }
}

impl FromIterator<f64> for Values {
    fn from_iter<I: IntoIterator<Item = f64>>(numbers: I) -> Self {
        Self {
            numbers: SmallVec::from_iter(numbers),
            ..Self::default()
        }
    }
}

impl FromIterator<EncodedRun> for Values {
    fn from_iter<I: IntoIterator<Item = EncodedRun>>(runs: I) -> Self {
        let runs = ThinVec::from_iter(runs);
        Self {
            n_encoded_values: runs.iter().map(|run| run.part().len()).sum(),
            runs,
            numbers: SmallVec::new(),
        }
    }
}

impl PartialEq for Values {
    /// Compares values bit for bit, whether they are encoded or not.
    fn eq(&self, other: &Self) -> bool {
        let bits = |n: &f64| n.to_bits();
        let (own, others) = (self.to_numbers(), other.to_numbers());
        own.iter().map(bits).eq(others.iter().map(bits))
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn encoded(numbers: &[f64]) -> Vec<u8> {
        let mut bytes = Vec::new();
        floats::encode(&mut bytes, numbers);
        bytes
    }

    fn numbers() -> impl Strategy<Value = Vec<f64>> {
        let number = prop_oneof![
            9 => (0..50_u32).prop_map(f64::from),
            1 => any::<u64>().prop_map(f64::from_bits),
        ];
        prop::collection::vec(number, 1..40)
    }

    fn bits(numbers: &[f64]) -> Vec<u64> {
        numbers.iter().map(|n| n.to_bits()).collect()
    }

    #[test]
    fn a_part_of_a_run_remains_valid() {
        let numbers: Vec<f64> = (0..400).map(|i| f64::from(i * i % 97)).collect();
        let read = Values::read(&mut Reader::new(&encoded(&numbers)), 400, 0..400).unwrap();
        let mut cut = Values::default();
        cut.append(read, 3..90);
        let [run] = cut.runs() else {
            panic!("{cut:?}");
        };
        let sent = EncodedRun::new(run.bytes().into(), run.n_encoded(), run.part()).unwrap();
        let sent: Values = [sent].into_iter().collect();
        assert_eq!(&*sent.to_numbers(), &numbers[3..90]);
    }

    proptest! {
        #[test]
        fn values_that_were_read_and_appended_read_back(
            parts in prop::collection::vec((numbers(), any::<(u8, u8, u8, u8)>(), any::<bool>()), 0..6),
        ) {
            let (mut whole, mut expected) = (Values::default(), Vec::new());
            for (numbers, (a, b, c, d), is_encoded) in parts {
                let between = |a: u8, b: u8, n: usize| {
                    let (a, b) = (a.min(b) as usize * n / 255, a.max(b) as usize * n / 255);
                    a..b
                };
                let read = between(a, b, numbers.len());
                let values = if is_encoded { Values::read(&mut Reader::new(&encoded(&numbers)), numbers.len(), read.clone()).unwrap() } else { Values::from(numbers[read.clone()].to_vec()) };
                let numbers = &numbers[read];
                prop_assert_eq!(bits(&values.to_numbers()), bits(numbers));
                prop_assert!(!values.are_finite() || numbers.iter().all(|n| n.is_finite()));
                let part = between(c, d, numbers.len());
                expected.extend_from_slice(&numbers[part.clone()]);
                whole.append(values, part);
            }
            prop_assert_eq!(whole.len(), expected.len());
            prop_assert_eq!(bits(whole.numbers(&mut DecodeBuffer::default())), bits(&expected));
            prop_assert_eq!(&whole, &Values::from(expected.clone()));
            let runs = whole.runs().iter().map(|run| {
                EncodedRun::new(run.bytes().into(), run.n_encoded(), run.part()).unwrap()
            });
            let mut sent: Values = runs.collect();
            sent.append(Values::from(whole.tail().to_vec()), 0..whole.tail().len());
            prop_assert_eq!(bits(sent.numbers_mut()), bits(&expected));
        }

        #[test]
        fn a_run_of_any_bytes_is_rejected_or_decodes(bytes: Vec<u8>, n in 0..200_usize, from in 0..200_usize, to in 0..200_usize) {
            if let Ok(run) = EncodedRun::new(bytes.into(), n, from..to) {
                let values: Values = [run].into_iter().collect();
                prop_assert_eq!(values.to_numbers().len(), to - from);
                prop_assert!(!values.are_finite() || values.to_numbers().iter().all(|n| n.is_finite()));
            }
        }
    }
}
