//! Decodes the messages of `io.prometheus.client`. Strings and nested messages borrow from the page.
//!
//! ```text
//! MetricFamily: 1 name, 2 help, 3 type, 4 metric …, 5 unit
//! Metric:       1 label …, 2 gauge, 3 counter, 4 summary, 5 untyped, 6 timestamp_ms, 7 histogram
//! LabelPair:    1 name, 2 value
//! Gauge, Untyped: 1 value       Counter: 1 value, 2 exemplar, 3 start
//! Summary:      1 count, 2 sum, 3 quantile … (1 quantile, 2 value), 4 start
//! Histogram:    1 count, 2 sum, 3 bucket … (1 count, 2 bound, 3 exemplar, 4 count as float), 4 count as float,
//!               5 schema, 6 zero threshold, 7 zero count, 8 zero count as float,
//!               9 negative span …, 10 delta …, 11 count …, 12 positive span … (1 offset, 2 length), 13 delta …, 14 count …,
//!               15 start, 16 exemplar …
//! Exemplar:     1 label …, 2 value, 3 timestamp (1 seconds, 2 nanoseconds)
//! ```
//!
//! A missing field is zero or empty. If a field that is not repeated occurs twice, the last one counts.
use column::{protobuf::Fields, unzigzag};
use model::{MetricType, Timestamp, histogram::Span};

use super::wire::WireError;

/// A `MetricFamily`: the metrics with one name.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct MetricFamily<'a> {
    pub(super) name: &'a [u8],
    pub(super) help: &'a [u8],
    pub(super) unit: &'a [u8],
    /// The value of the enum `MetricType`.
    kind: u64,
    body: &'a [u8],
}

impl<'a> MetricFamily<'a> {
    pub(super) fn read(body: &'a [u8]) -> Result<Self, WireError> {
        let mut family = Self {
            body,
            ..Self::default()
        };
        for field in Fields::new(body) {
            match field? {
                (1, value) => family.name = value.bytes("Name")?,
                (2, value) => family.help = value.bytes("Help")?,
                (3, value) => family.kind = value.varint("Type")?,
                (4, value) => {
                    value.bytes("Metric")?;
                }
                (5, value) => family.unit = value.bytes("Unit")?,
                _ => {}
            }
        }
        Ok(family)
    }

    /// Returns the messages of the metrics.
    pub(super) fn metrics(self) -> impl Iterator<Item = &'a [u8]> {
        Fields::new(self.body).filter_map(|field| match field {
            Ok((4, value)) => value.bytes("Metric").ok(),
            _ => None,
        })
    }

    /// Returns the metric type; the error is the unknown value.
    pub(super) const fn kind(self) -> Result<MetricType, u64> {
        match self.kind {
            0 => Ok(MetricType::Counter),
            1 => Ok(MetricType::Gauge),
            2 => Ok(MetricType::Summary),
            3 => Ok(MetricType::Unknown),
            4 => Ok(MetricType::Histogram),
            5 => Ok(MetricType::GaugeHistogram),
            other => Err(other),
        }
    }
}

/// A `Metric`: the samples of one label set.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Metric<'a> {
    body: &'a [u8],
    /// The messages of the gauge, counter, summary, untyped metric and histogram. The index is the field number minus two.
    values: [&'a [u8]; 6],
    pub(super) timestamp: Option<Timestamp>,
}

impl<'a> Metric<'a> {
    pub(super) fn read(body: &'a [u8]) -> Result<Self, WireError> {
        let mut metric = Self {
            body,
            ..Self::default()
        };
        for field in Fields::new(body) {
            match field? {
                (1, value) => {
                    value.bytes("Label")?;
                }
                (6, value) => {
                    // As in Prometheus, zero means that the field is missing.
                    let millis = value.varint("TimestampMs")? as i64;
                    metric.timestamp = (millis != 0).then(|| Timestamp::from_millis(millis));
                }
                (number @ (2..=5 | 7), value) => {
                    metric.values[number as usize - 2] = value.bytes("Value")?;
                }
                _ => {}
            }
        }
        Ok(metric)
    }

    /// Returns the names and values of the labels.
    pub(super) fn labels(self) -> impl Iterator<Item = Result<(&'a str, &'a str), WireError>> {
        Fields::new(self.body).filter_map(|field| match field {
            Ok((1, value)) => Some(value.bytes("Label").map_err(Into::into).and_then(label)),
            _ => None,
        })
    }

    /// Returns the message with the value of a metric of type `kind`.
    pub(super) const fn value(self, kind: MetricType) -> &'a [u8] {
        match kind {
            MetricType::Gauge => self.values[0],
            MetricType::Counter => self.values[1],
            MetricType::Summary => self.values[2],
            MetricType::Histogram | MetricType::GaugeHistogram => self.values[5],
            _ => self.values[3],
        }
    }
}

/// Decodes a `LabelPair` into the name and value of the label.
fn label(body: &[u8]) -> Result<(&str, &str), WireError> {
    let (mut name, mut value) = ("", "");
    let lossy = |bytes| String::from_utf8_lossy(bytes).into_owned();
    for field in Fields::new(body) {
        match field? {
            (1, text) => {
                let bytes = text.bytes("Name")?;
                let is_name = |name: &&str| !name.is_empty();
                name = (std::str::from_utf8(bytes).ok().filter(is_name))
                    .ok_or_else(|| WireError::LabelName(lossy(bytes)))?;
            }
            (2, text) => {
                let bytes = text.bytes("Value")?;
                value =
                    std::str::from_utf8(bytes).map_err(|_| WireError::LabelValue(lossy(bytes)))?;
            }
            _ => {}
        }
    }
    Ok((name, value))
}

/// The value of a counter, a gauge or an untyped metric.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Number<'a> {
    pub(super) value: f64,
    pub(super) exemplar: Option<&'a [u8]>,
    pub(super) start: Option<Timestamp>,
}

impl<'a> Number<'a> {
    pub(super) fn read(body: &'a [u8], is_counter: bool) -> Result<Self, WireError> {
        let mut number = Self::default();
        for field in Fields::new(body) {
            match field? {
                (1, value) => number.value = value.double("Value")?,
                (2, value) if is_counter => number.exemplar = Some(value.bytes("Exemplar")?),
                (3, value) if is_counter => {
                    number.start = start_timestamp(value.bytes("StartTimestamp")?)?;
                }
                _ => {}
            }
        }
        Ok(number)
    }
}

/// The value of a summary.
#[derive(Clone, Debug, Default)]
pub(super) struct Summary {
    pub(super) count: u64,
    pub(super) sum: f64,
    /// Pairs of a quantile and its value.
    pub(super) quantiles: Vec<(f64, f64)>,
    pub(super) start: Option<Timestamp>,
}

impl Summary {
    pub(super) fn read(body: &[u8]) -> Result<Self, WireError> {
        let mut summary = Self::default();
        for field in Fields::new(body) {
            match field? {
                (1, value) => summary.count = value.varint("SampleCount")?,
                (2, value) => summary.sum = value.double("SampleSum")?,
                (3, value) => {
                    let mut quantile = (0.0, 0.0);
                    for field in Fields::new(value.bytes("Quantile")?) {
                        match field? {
                            (1, value) => quantile.0 = value.double("Quantile")?,
                            (2, value) => quantile.1 = value.double("Value")?,
                            _ => {}
                        }
                    }
                    summary.quantiles.push(quantile);
                }
                (4, value) => summary.start = start_timestamp(value.bytes("StartTimestamp")?)?,
                _ => {}
            }
        }
        Ok(summary)
    }
}

/// A bucket of a classic histogram.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Bucket<'a> {
    pub(super) count: f64,
    pub(super) bound: f64,
    pub(super) exemplar: Option<&'a [u8]>,
}

impl<'a> Bucket<'a> {
    fn read(body: &'a [u8]) -> Result<Self, WireError> {
        let (mut bucket, mut integer_count) = (Self::default(), 0);
        for field in Fields::new(body) {
            match field? {
                (1, value) => integer_count = value.varint("CumulativeCount")?,
                (2, value) => bucket.bound = value.double("UpperBound")?,
                (3, value) => bucket.exemplar = Some(value.bytes("Exemplar")?),
                (4, value) => bucket.count = value.double("CumulativeCountFloat")?,
                _ => {}
            }
        }
        bucket.count = float_or_integer(bucket.count, integer_count);
        Ok(bucket)
    }
}

/// The positive or negative buckets of a native histogram. Float histograms use `counts`, others `deltas`.
#[derive(Clone, Debug, Default)]
pub(super) struct Side {
    pub(super) spans: Vec<Span>,
    pub(super) deltas: Vec<i64>,
    pub(super) counts: Vec<f64>,
}

/// The value of a histogram, which may have classic buckets, native buckets or both.
#[derive(Clone, Debug, Default)]
pub(super) struct HistogramMessage<'a> {
    pub(super) integer_count: u64,
    pub(super) float_count: f64,
    pub(super) sum: f64,
    pub(super) buckets: Vec<Bucket<'a>>,
    pub(super) schema: i32,
    pub(super) zero_threshold: f64,
    pub(super) integer_zero_count: u64,
    pub(super) float_zero_count: f64,
    pub(super) negative: Side,
    pub(super) positive: Side,
    pub(super) start: Option<Timestamp>,
    pub(super) exemplars: Vec<&'a [u8]>,
}

impl<'a> HistogramMessage<'a> {
    pub(super) fn read(body: &'a [u8]) -> Result<Self, WireError> {
        let mut h = Self::default();
        for field in Fields::new(body) {
            match field? {
                (1, value) => h.integer_count = value.varint("SampleCount")?,
                (2, value) => h.sum = value.double("SampleSum")?,
                (3, value) => h.buckets.push(Bucket::read(value.bytes("Bucket")?)?),
                (4, value) => h.float_count = value.double("SampleCountFloat")?,
                (5, value) => h.schema = unzigzag(value.varint("Schema")?) as i32,
                (6, value) => h.zero_threshold = value.double("ZeroThreshold")?,
                (7, value) => h.integer_zero_count = value.varint("ZeroCount")?,
                (8, value) => h.float_zero_count = value.double("ZeroCountFloat")?,
                (9, value) => h.negative.spans.push(span(value.bytes("NegativeSpan")?)?),
                (10, value) => value.signed_into(&mut h.negative.deltas, "NegativeDelta")?,
                (11, value) => value.doubles_into(&mut h.negative.counts, "NegativeCount")?,
                (12, value) => h.positive.spans.push(span(value.bytes("PositiveSpan")?)?),
                (13, value) => value.signed_into(&mut h.positive.deltas, "PositiveDelta")?,
                (14, value) => value.doubles_into(&mut h.positive.counts, "PositiveCount")?,
                (15, value) => h.start = start_timestamp(value.bytes("StartTimestamp")?)?,
                (16, value) => h.exemplars.push(value.bytes("Exemplars")?),
                _ => {}
            }
        }
        Ok(h)
    }

    /// Returns the number of observations.
    pub(super) fn count(&self) -> f64 {
        float_or_integer(self.float_count, self.integer_count)
    }

    /// Returns true if the message has fields that only native histograms use.
    pub(super) fn is_native(&self) -> bool {
        !self.positive.spans.is_empty()
            || !self.negative.spans.is_empty()
            || self.zero_threshold > 0.0
            || self.integer_zero_count > 0
    }

    /// Returns true if the native histogram has float counts.
    pub(super) fn is_float(&self) -> bool {
        self.float_count > 0.0 || self.float_zero_count > 0.0
    }
}

/// Returns the float count, or the integer count if the float count is missing.
fn float_or_integer(float: f64, integer: u64) -> f64 {
    if float == 0.0 { integer as f64 } else { float }
}

/// Decodes a `BucketSpan`.
fn span(body: &[u8]) -> Result<Span, WireError> {
    let mut span = Span {
        offset: 0,
        length: 0,
    };
    for field in Fields::new(body) {
        match field? {
            (1, value) => span.offset = unzigzag(value.varint("Offset")?) as i32,
            (2, value) => span.length = value.varint("Length")? as u32,
            _ => {}
        }
    }
    Ok(span)
}

/// Decodes a start timestamp. As in Prometheus, zero means that it is missing.
fn start_timestamp(body: &[u8]) -> Result<Option<Timestamp>, WireError> {
    let start = timestamp(body)?;
    Ok((start.as_millis() != 0).then_some(start))
}

/// Decodes a `google.protobuf.Timestamp`, truncated to milliseconds.
fn timestamp(body: &[u8]) -> Result<Timestamp, WireError> {
    let (mut seconds, mut nanos) = (0_i64, 0_i64);
    for field in Fields::new(body) {
        match field? {
            (1, value) => seconds = value.varint("Seconds")? as i64,
            (2, value) => nanos = i64::from(value.varint("Nanos")? as i32),
            _ => {}
        }
    }
    let millis = seconds.wrapping_mul(1000).wrapping_add(nanos / 1_000_000);
    Ok(Timestamp::from_millis(millis))
}

/// An `Exemplar` without its labels, which [`exemplar_labels`] decodes.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct ExemplarMessage {
    pub(super) value: f64,
    pub(super) timestamp: Option<Timestamp>,
}

impl ExemplarMessage {
    pub(super) fn read(body: &[u8]) -> Result<Self, WireError> {
        let mut exemplar = Self::default();
        for field in Fields::new(body) {
            match field? {
                (1, value) => {
                    label(value.bytes("Label")?)?;
                }
                (2, value) => exemplar.value = value.double("Value")?,
                (3, value) => exemplar.timestamp = Some(timestamp(value.bytes("Timestamp")?)?),
                _ => {}
            }
        }
        Ok(exemplar)
    }
}

/// Returns the names and values of the labels of an exemplar that [`ExemplarMessage::read`] has accepted.
pub(super) fn exemplar_labels(body: &[u8]) -> impl Iterator<Item = (&str, &str)> {
    Fields::new(body).filter_map(|field| match field {
        Ok((1, value)) => label(value.bytes("Label").ok()?).ok(),
        _ => None,
    })
}
