//! Encodes and decodes `prometheus.Histogram`, a native histogram with integer or float counts, and validates it like Prometheus' storage.
//!
//! Source: Prometheus, `prompb/types.proto`, `prompb/codec.go`, and `Validate` in `model/histogram`.
use std::ops::RangeInclusive;

use column::protobuf::{FieldError, Fields};
use model::{
    Histogram, ResetHint, Timestamp,
    histogram::{Buckets, EXPONENTIAL_SCHEMAS, HistogramError, Span},
};

use crate::wire::Put as _;

/// Schemas that are reserved for finer exponential buckets. Such a histogram is reduced to the finest supported schema.
///
/// Source: `IsExponentialSchemaReserved` in Prometheus, and its use in `storage/remote/write_handler.go`.
const RESERVED_SCHEMAS: RangeInclusive<i32> = 9..=52;

/// The time of a histogram, and the histogram or why it is invalid.
pub type DecodedHistogram = (Timestamp, Result<Histogram, HistogramError>);

/// The fields of the message. Integer counts are encoded as differences between neighbouring buckets.
#[derive(Debug, Default)]
struct Message {
    is_float: bool,
    count: f64,
    sum: f64,
    schema: i32,
    zero_threshold: f64,
    zero_count: f64,
    negative: Side,
    positive: Side,
    reset_hint: u64,
    millis: i64,
    custom_values: Vec<f64>,
}

#[derive(Debug, Default)]
struct Side {
    spans: Vec<Span>,
    deltas: Vec<i64>,
    counts: Vec<f64>,
}

/// Decodes a message.
pub(super) fn read(message: &[u8]) -> Result<DecodedHistogram, FieldError> {
    let mut read = Message::default();
    for field in Fields::new(message) {
        let (number, value) = field?;
        match number {
            1 => (read.is_float, read.count) = (false, value.varint("CountInt")? as f64),
            2 => (read.is_float, read.count) = (true, value.double("CountFloat")?),
            3 => read.sum = value.double("Sum")?,
            4 => read.schema = column::unzigzag(value.varint("Schema")?) as i32,
            5 => read.zero_threshold = value.double("ZeroThreshold")?,
            6 => read.zero_count = value.varint("ZeroCountInt")? as f64,
            7 => read.zero_count = value.double("ZeroCountFloat")?,
            8 => (read.negative.spans).push(span(value.bytes("NegativeSpans")?)?),
            9 => value.signed_into(&mut read.negative.deltas, "NegativeDeltas")?,
            10 => value.doubles_into(&mut read.negative.counts, "NegativeCounts")?,
            11 => (read.positive.spans).push(span(value.bytes("PositiveSpans")?)?),
            12 => value.signed_into(&mut read.positive.deltas, "PositiveDeltas")?,
            13 => value.doubles_into(&mut read.positive.counts, "PositiveCounts")?,
            14 => read.reset_hint = value.varint("ResetHint")?,
            15 => read.millis = value.varint("Timestamp")? as i64,
            16 => value.doubles_into(&mut read.custom_values, "CustomValues")?,
            _ => {}
        }
    }
    let at = Timestamp::from_millis(read.millis);
    Ok((at, read.histogram()))
}

impl Message {
    fn histogram(self) -> Result<Histogram, HistogramError> {
        let is_float = self.is_float;
        let mut histogram = Histogram {
            reset_hint: match self.reset_hint {
                1 => ResetHint::Reset,
                2 => ResetHint::NotReset,
                3 => ResetHint::Gauge,
                _ => ResetHint::Unknown,
            },
            schema: self.schema,
            zero_threshold: self.zero_threshold,
            zero_count: self.zero_count,
            count: self.count,
            sum: self.sum,
            negative: self.negative.buckets("negative", is_float)?,
            positive: self.positive.buckets("positive", is_float)?,
            custom_values: self.custom_values.into(),
        };
        if RESERVED_SCHEMAS.contains(&histogram.schema) {
            histogram.reduce(*EXPONENTIAL_SCHEMAS.end());
        }
        if is_float {
            histogram.check()
        } else {
            histogram.check_integer()
        }?;
        Ok(histogram)
    }
}

impl Side {
    fn buckets(self, side: &'static str, is_float: bool) -> Result<Buckets, HistogramError> {
        let counts = if is_float {
            self.counts
        } else {
            whole(&self.deltas)
        };
        Buckets::new(self.spans, counts).map_err(|source| HistogramError::Spans { side, source })
    }
}

/// Returns true if `histogram` can travel with integer counts, which receivers store in less space.
fn is_integer(histogram: &Histogram) -> bool {
    let buckets = histogram
        .positive
        .counts()
        .iter()
        .chain(histogram.negative.counts());
    let mut counts = buckets.chain([&histogram.count, &histogram.zero_count]);
    counts.all(|count| count.fract() == 0.0 && *count < 9e15) && histogram.check_integer().is_ok()
}

/// Appends the fields of a message.
pub(crate) fn write(dst: &mut Vec<u8>, at: Timestamp, histogram: &Histogram) {
    let is_integer = is_integer(histogram);
    let put_doubles = |dst: &mut Vec<u8>, field, all: &[f64]| {
        dst.nested(field, |list| {
            list.extend(all.iter().flat_map(|value| value.to_le_bytes()))
        });
    };
    for (field, count) in [(1, histogram.count), (6, histogram.zero_count)] {
        if is_integer {
            dst.varint(field, count as u64);
        } else {
            dst.double(field + 1, count);
        }
    }
    dst.double(3, histogram.sum);
    dst.varint(4, column::zigzag(histogram.schema.into()));
    dst.double(5, histogram.zero_threshold);
    let sides = [(8, &histogram.negative), (11, &histogram.positive)];
    for (field, buckets) in sides.into_iter().filter(|(_, buckets)| !buckets.is_empty()) {
        put_spans(dst, field, buckets);
        if is_integer {
            dst.nested(field + 1, |list| {
                deltas(buckets.counts()).for_each(|delta| column::put_varint(list, delta))
            });
        } else {
            put_doubles(dst, field + 2, buckets.counts());
        }
    }
    match histogram.reset_hint {
        ResetHint::Reset => dst.varint(14, 1),
        ResetHint::Gauge => dst.varint(14, 3),
        // The receiver may have another sample before this one.
        ResetHint::NotReset | ResetHint::Unknown => {}
    }
    dst.time(15, at);
    if !histogram.custom_values.is_empty() {
        put_doubles(dst, 16, &histogram.custom_values);
    }
}

pub(crate) fn put_spans(dst: &mut Vec<u8>, field: u64, buckets: &Buckets) {
    for span in buckets.spans() {
        dst.nested(field, |dst| {
            dst.varint(1, column::zigzag(span.offset.into()));
            dst.varint(2, span.length.into());
        });
    }
}

/// Returns the differences between the whole counts of buckets.
fn deltas(counts: &[f64]) -> impl Iterator<Item = i64> {
    counts.iter().scan(0, |last, count| {
        Some(*count as i64 - std::mem::replace(last, *count as i64))
    })
}

/// Returns the counts of buckets from the differences between them.
fn whole(deltas: &[i64]) -> Vec<f64> {
    let next = |count: &mut i64, delta: &i64| {
        *count = count.wrapping_add(*delta);
        Some(*count as f64)
    };
    deltas.iter().scan(0, next).collect()
}

fn span(message: &[u8]) -> Result<Span, FieldError> {
    let (mut offset, mut length) = (0, 0);
    for field in Fields::new(message) {
        let (number, value) = field?;
        match number {
            1 => offset = column::unzigzag(value.varint("Offset")?) as i32,
            2 => length = value.varint("Length")? as u32,
            _ => {}
        }
    }
    Ok(Span { offset, length })
}

#[cfg(test)]
mod tests {
    use expect_test::{Expect, expect};
    use prost::Message as _;
    use proto::prometheus::{BucketSpan, Histogram as Wire, histogram as wire};

    use super::*;

    fn decode(wire: &Wire) -> DecodedHistogram {
        read(&wire.encode_to_vec()).unwrap()
    }

    fn spans(spans: &[(i32, u32)]) -> Vec<BucketSpan> {
        let span = |(offset, length): &(i32, u32)| BucketSpan {
            offset: *offset,
            length: *length,
        };
        spans.iter().map(span).collect()
    }

    fn whole_counts() -> Wire {
        Wire {
            count: Some(wire::Count::CountInt(12)),
            sum: 18.4,
            schema: 1,
            zero_threshold: 0.001,
            zero_count: Some(wire::ZeroCount::ZeroCountInt(2)),
            positive_spans: spans(&[(0, 2), (1, 1)]),
            positive_deltas: vec![3, -1, 0],
            negative_spans: spans(&[(-2, 1)]),
            negative_deltas: vec![3],
            reset_hint: wire::ResetHint::Gauge.into(),
            timestamp: 1234,
            ..Wire::default()
        }
    }

    #[test]
    fn integer_counts_are_decoded_from_differences() {
        let (at, histogram) = decode(&whole_counts());
        let positive = Buckets::new(
            [(0, 2), (1, 1)].map(|(offset, length)| Span { offset, length }),
            vec![3.0, 2.0, 2.0],
        );
        let expected = Histogram {
            reset_hint: ResetHint::Gauge,
            schema: 1,
            zero_threshold: 0.001,
            zero_count: 2.0,
            count: 12.0,
            sum: 18.4,
            positive: positive.unwrap(),
            negative: Buckets::from_first(-2, vec![3.0]),
            custom_values: [].into(),
        };
        assert_eq!(
            (at, histogram),
            (Timestamp::from_millis(1234), Ok(expected))
        );
    }

    #[test]
    fn float_counts_and_custom_bounds_are_unchanged() {
        let (_, histogram) = decode(&Wire {
            count: Some(wire::Count::CountFloat(1.5)),
            sum: model::STALE_NAN,
            schema: -53,
            positive_spans: spans(&[(0, 2)]),
            positive_counts: vec![0.5, 1.0],
            custom_values: vec![0.1, 10.0],
            ..Wire::default()
        });
        let expected = Histogram {
            schema: -53,
            count: 1.5,
            sum: model::STALE_NAN,
            positive: Buckets::from_first(0, vec![0.5, 1.0]),
            custom_values: [0.1, 10.0].into(),
            ..Histogram::default()
        };
        assert_eq!(histogram, Ok(expected));
    }

    #[test]
    fn reserved_schemas_are_reduced_to_the_finest_supported_one() {
        let (_, histogram) = decode(&Wire {
            schema: 9,
            ..whole_counts()
        });
        let histogram = histogram.unwrap();
        assert_eq!(histogram.schema, 8);
        let counts = |buckets: &Buckets| buckets.iter().collect::<Vec<_>>();
        assert_eq!(counts(&histogram.positive), [(0, 3.0), (1, 2.0), (2, 2.0)]);
        assert_eq!(counts(&histogram.negative), [(-1, 3.0)]);
    }

    #[test]
    fn repeated_fields_may_be_unpacked() {
        // Fields 12 and 13, not packed.
        let (mut message, mut floats) = (Vec::new(), Vec::new());
        let mut expected = Message::default();
        for number in [1_u8, 2] {
            message.extend([12 << 3, number]);
            expected
                .positive
                .deltas
                .push(column::unzigzag(u64::from(number)));
            floats.push(13 << 3 | 1);
            floats.extend(f64::from(number).to_le_bytes());
            expected.positive.counts.push(f64::from(number));
        }
        let (mut read_deltas, mut read_floats) = (Vec::new(), Vec::new());
        for field in Fields::new(&message) {
            let (_, value) = field.unwrap();
            value.signed_into(&mut read_deltas, "").unwrap();
        }
        for field in Fields::new(&floats) {
            let (_, value) = field.unwrap();
            value.doubles_into(&mut read_floats, "").unwrap();
        }
        assert_eq!(read_deltas, expected.positive.deltas);
        assert_eq!(read_floats, expected.positive.counts);
    }

    #[test]
    fn invalid_histograms_fail_with_the_texts_of_prometheus() {
        #[track_caller]
        fn check(change: impl FnOnce(&mut Wire), expected: Expect) {
            let mut wire = whole_counts();
            change(&mut wire);
            expected.assert_eq(&decode(&wire).1.unwrap_err().to_string());
        }
        check(
            |h| h.count = Some(wire::Count::CountInt(11)),
            expect![
                "12 observations found in buckets, but the Count field is 11: histogram's observation count should equal the number of observations found in the buckets (in absence of NaN)"
            ],
        );
        check(
            |h| h.positive_deltas[1] = -9,
            expect![
                "positive side: bucket number 2 has observation count of -6: histogram has a bucket whose observation count is negative"
            ],
        );
        check(
            |h| h.positive_deltas.truncate(2),
            expect![
                "positive side: spans need 3 buckets, have 2 buckets: histogram spans specify different number of buckets than provided"
            ],
        );
        check(
            |h| h.positive_spans[1].offset = -1,
            expect![
                "positive side: span number 2 with offset -1: histogram has a span whose offset is negative"
            ],
        );
        check(
            |h| h.negative_spans[0].length = 9,
            expect![
                "negative side: spans need 9 buckets, have 1 buckets: histogram spans specify different number of buckets than provided"
            ],
        );
        check(
            |h| h.schema = -54,
            expect![
                "histogram has an invalid schema, which must be between -4 and 8 for exponential buckets, or -53 for custom buckets, got schema -54"
            ],
        );
        check(
            |h| h.custom_values = vec![1.0],
            expect!["histogram with exponential schema must not have custom bounds"],
        );
    }
}
