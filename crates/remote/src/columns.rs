//! The float samples of a series as two columns: an extension of remote write 2.0 that only imports use.
//!
//! A message for each sample would take longer to write, compress and read than the sample takes to store.
use column::{Reader, floats, put_uvarint, times};
use model::{Sample, Timestamp};

use crate::{Budget, DecodeError, request::BYTES_PER_PAIR};

/// The field of `TimeSeries` with the number of samples, their times and their values.
pub(crate) const FIELD: u64 = 100;
/// The most samples in all columns of a request. A few bytes can stand for any number of them.
const MAX_SAMPLES: usize = 8 << 20;

/// Appends `samples`, which must not be empty.
pub(crate) fn put(dst: &mut Vec<u8>, samples: &[Sample]) {
    let (millis, values): (Vec<i64>, Vec<f64>) = samples
        .iter()
        .map(|sample| (sample.at.as_millis(), sample.value))
        .unzip();
    put_uvarint(dst, samples.len() as u64);
    times::encode(dst, &millis);
    floats::pack(dst, &values);
}

/// Reads the columns of one request.
#[derive(Default)]
pub(crate) struct ColumnReader {
    n_samples: usize,
}

impl ColumnReader {
    /// Appends the samples in `field` to `samples`.
    pub(crate) fn read(
        &mut self,
        field: &[u8],
        budget: &mut Budget<'_, '_>,
        samples: &mut Vec<Sample>,
    ) -> Result<(), DecodeError> {
        let invalid = |error| DecodeError::Invalid(format!("invalid columns of samples: {error}"));
        let mut reader = Reader::new(field);
        let n = reader.count(usize::MAX).map_err(invalid)?;
        self.n_samples = self.n_samples.saturating_add(n);
        if self.n_samples > MAX_SAMPLES {
            return Err(DecodeError::Invalid(format!(
                "the request has more than {MAX_SAMPLES} samples; send smaller ones"
            )));
        }
        if n == 0 {
            return Ok(());
        }
        budget.take(n * BYTES_PER_PAIR)?;
        let millis = times::decode(&mut reader, n).map_err(invalid)?;
        let values = floats::decode(&mut reader, n).map_err(invalid)?;
        let sample = |(millis, value)| Sample {
            at: Timestamp::from_millis(millis),
            value,
        };
        samples.extend(millis.into_iter().zip(values).map(sample));
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use model::{Labels, Series, StartTimestamp};
    use proptest::prelude::*;

    use super::*;
    use crate::{Encoder, Version, read_history, read_v2};

    fn request(series: &Series) -> Vec<u8> {
        let mut encoder = Encoder::new(Version::V2);
        encoder.add_history(series);
        encoder.finish()
    }

    proptest! {
        #[test]
        fn imports_keep_every_bit_and_remote_write_ignores_columns(
            pairs in prop::collection::btree_map(any::<i64>(), prop_oneof![
                any::<u64>(),
                Just(0x7ff0_0000_0000_0002),
                (0..3).prop_map(|n| (-f64::from(n)).to_bits()),
            ], 0..9),
            n_starts in 0..2_usize,
        ) {
            let samples = pairs.iter().map(|(at, bits)| Sample { at: Timestamp::from_millis(*at), value: f64::from_bits(*bits) });
            let mut series = Series::from_samples(Labels::from_pairs([("a", "1")]), samples.clone().collect());
            series.starts.extend(samples.take(n_starts).map(|one| StartTimestamp { at: one.at, start: Timestamp::from_millis(1) }));
            let (request, mut found, mut n_written) = (request(&series), Vec::new(), 0);
            read_history(&request, &mut |_| true, |_, read| {
                found.extend(read.samples.iter().map(|one| (one.at.as_millis(), one.value.to_bits())));
                assert_eq!(read.starts, series.starts);
                Ok(())
            }).unwrap();
            assert_eq!(found, Vec::from_iter(pairs));
            read_v2(&request, false, &mut |_| true, |_, read| {
                n_written += read.samples.len();
                Ok(())
            }).unwrap();
            assert_eq!(n_written, n_starts * found.len());
        }
    }

    #[test]
    fn columns_are_refused_before_they_take_too_much_memory() {
        let mut field = Vec::new();
        put(
            &mut field,
            &[Sample {
                at: Timestamp::from_millis(1),
                value: 0.5,
            }; 2],
        );
        let read = |n_samples, field: &[u8], has_memory| {
            let read = ColumnReader { n_samples }.read(
                field,
                &mut Budget::new(&mut |_| has_memory),
                &mut Vec::new(),
            );
            read.map_err(|error| error.to_string())
        };
        assert_eq!(read(MAX_SAMPLES - 2, &field, true), Ok(()));
        assert!(
            read(MAX_SAMPLES - 1, &field, true)
                .unwrap_err()
                .contains("send smaller ones")
        );
        assert!(
            read(0, &field, false)
                .unwrap_err()
                .contains("too much memory")
        );
        assert!(
            read(0, &field[..field.len() - 1], true)
                .unwrap_err()
                .contains("invalid columns")
        );
    }
}
