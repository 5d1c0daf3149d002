//! Decodes `prometheus.WriteRequest` series by series, borrowing from the decompressed body.
use std::ops::Range;

use column::protobuf::{FieldError, Fields, Value};
use model::{Exemplar, Labels, Metadata, MetricType, Sample, StartTimestamp, Timestamp};

use super::{histogram, labels::label};

/// The memory of a decoded series, histogram, exemplar or metadata entry, without the parts of variable length.
pub(crate) const BYTES_PER_ITEM: usize = 512;
/// The memory of a label without its text, or of a sample, including the copies that are made to store it.
pub(crate) const BYTES_PER_PAIR: usize = 64;
/// The maximum memory per encoded byte of a histogram or an exemplar: a bucket has one byte, and an empty label two.
pub(crate) const MAX_EXPANSION: usize = 32;

/// Reserves a number of bytes. Returns false if they are not available.
pub type Reserve<'r> = dyn FnMut(usize) -> bool + 'r;

/// Why a body is not a write request.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum DecodeError {
    /// The body is not valid snappy.
    #[error("snappy: corrupt input")]
    Snappy,
    /// The decompressed body would be too large.
    #[error("snappy: decoded block is too large: {size} bytes, the limit is {limit}")]
    TooLarge {
        /// The size that the body declares.
        size: usize,
        /// The maximum size.
        limit: usize,
    },
    /// The message is invalid.
    #[error(transparent)]
    Fields(#[from] FieldError),
    /// The message contradicts itself.
    #[error("{0}")]
    Invalid(String),
    /// The decoded request would take too much memory.
    #[error("the decoded request needs too much memory")]
    TooMuchMemory,
}

fn require(reserve: &mut Reserve<'_>, n_bytes: usize) -> Result<(), DecodeError> {
    reserve(n_bytes)
        .then_some(())
        .ok_or(DecodeError::TooMuchMemory)
}

/// Reserves memory in large steps, since each reservation changes counters that all threads share.
pub struct Budget<'b, 'r> {
    reserve: &'b mut Reserve<'r>,
    n_unused: usize,
}

impl<'b, 'r> Budget<'b, 'r> {
    const STEP: usize = 16 << 10;

    /// Returns a budget that has reserved nothing yet.
    pub fn new(reserve: &'b mut Reserve<'r>) -> Self {
        Self {
            reserve,
            n_unused: 0,
        }
    }

    /// Reserves the memory of a series whose encoding has `n_bytes`.
    ///
    /// # Errors
    /// [`DecodeError::TooMuchMemory`]
    pub fn take_series(&mut self, n_bytes: usize) -> Result<(), DecodeError> {
        self.take(BYTES_PER_ITEM + 4 * n_bytes)
    }

    /// Reserves `n_bytes`.
    ///
    /// # Errors
    /// [`DecodeError::TooMuchMemory`]
    #[inline]
    pub fn take(&mut self, n_bytes: usize) -> Result<(), DecodeError> {
        if self.n_unused < n_bytes {
            require(self.reserve, n_bytes + Self::STEP)?;
            self.n_unused += n_bytes + Self::STEP;
        }
        self.n_unused -= n_bytes;
        Ok(())
    }
}

/// Decompresses `body`, unless the result would have more than `limit` bytes.
///
/// # Errors
/// [`DecodeError`]
pub fn decompress(
    body: &[u8],
    limit: usize,
    reserve: &mut Reserve<'_>,
) -> Result<Vec<u8>, DecodeError> {
    let size = snap::raw::decompress_len(body).map_err(|_| DecodeError::Snappy)?;
    if size > limit {
        return Err(DecodeError::TooLarge { size, limit });
    }
    require(reserve, size)?;
    let decompressed = snap::raw::Decoder::new().decompress_vec(body);
    decompressed.map_err(|_| DecodeError::Snappy)
}

/// One series of a request.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct TimeSeries {
    /// Where the labels are in the request, for [`decode_labels`](crate::decode_labels).
    pub labels: Range<usize>,
    /// The float samples.
    pub samples: Vec<Sample>,
    /// The exemplars with valid labels.
    pub exemplars: Vec<Exemplar>,
    /// The native histograms.
    pub histograms: Vec<histogram::DecodedHistogram>,
    /// The known start timestamps.
    pub starts: Vec<StartTimestamp>,
}

impl TimeSeries {
    /// Empties the series, and keeps its memory.
    pub fn clear(&mut self) {
        self.labels = 0..0;
        self.samples.clear();
        self.exemplars.clear();
        self.histograms.clear();
        self.starts.clear();
    }
}

/// Calls `each` with every series of `request`, which `each` may empty. Returns the metadata by metric.
///
/// # Errors
/// [`DecodeError`]; `each` may have been called before.
pub fn read(
    request: &[u8],
    reserve: &mut Reserve<'_>,
    mut each: impl FnMut(&mut TimeSeries) -> Result<(), FieldError>,
) -> Result<Vec<(String, Metadata)>, DecodeError> {
    let mut budget = Budget::new(reserve);
    let mut fields = Fields::new(request);
    let (mut series, mut metadata) = (TimeSeries::default(), Vec::new());
    while let Some((number, value)) = fields.next().transpose()? {
        match number {
            1 => {
                series.clear();
                let message = value.bytes("Timeseries")?;
                let end = request.len() - fields.rest().len();
                read_series(message, end, &mut budget, &mut series)?;
                each(&mut series)?;
            }
            3 => {
                let message = value.bytes("Metadata")?;
                budget.take(BYTES_PER_ITEM + message.len())?;
                metadata.extend(read_metadata(message)?);
            }
            _ => {}
        }
    }
    Ok(metadata)
}

/// Decodes the metadata of a metric; `None` if it has no name or is not valid UTF-8.
fn read_metadata(message: &[u8]) -> Result<Option<(String, Metadata)>, FieldError> {
    let (mut kind, mut texts) = (MetricType::Unknown, [&[][..]; 3]);
    for field in Fields::new(message) {
        let (number, value) = field?;
        match number {
            1 => {
                let number = usize::try_from(value.varint("Type")?).ok();
                kind = number
                    .and_then(|i| MetricType::ALL.get(i).copied())
                    .unwrap_or_default();
            }
            2 => texts[0] = value.bytes("MetricFamilyName")?,
            4 => texts[1] = value.bytes("Help")?,
            5 => texts[2] = value.bytes("Unit")?,
            _ => {}
        }
    }
    let text = |i: usize| str::from_utf8(texts[i]).ok().map(str::to_owned);
    Ok((|| {
        let metric = text(0).filter(|metric| !metric.is_empty())?;
        let metadata = Metadata {
            metric_type: kind,
            help: text(1)?,
            unit: text(2)?,
        };
        Some((metric, metadata))
    })())
}

/// Reads the series in `message`, which ends at the offset `end` of its request. Reserves an upper bound for its memory.
fn read_series(
    message: &[u8],
    end: usize,
    budget: &mut Budget<'_, '_>,
    series: &mut TimeSeries,
) -> Result<(), DecodeError> {
    budget.take(BYTES_PER_ITEM + 2 * message.len())?;
    let mut fields = Fields::new(message);
    let mut start = end - message.len();
    while let Some((number, value)) = fields.next().transpose()? {
        budget.take(match (number, value) {
            (3 | 4, Value::Bytes(item)) => BYTES_PER_ITEM + MAX_EXPANSION * item.len(),
            _ => BYTES_PER_PAIR,
        })?;
        let field = start..end - fields.rest().len();
        start = field.end;
        match number {
            1 if series.labels.is_empty() => series.labels = field,
            1 => series.labels.end = field.end,
            2 => series.samples.push(sample(value.bytes("Samples")?)?),
            3 => {
                let exemplar = exemplar(value.bytes("Exemplars")?)?;
                series.exemplars.extend(exemplar);
            }
            4 => {
                let histogram = histogram::read(value.bytes("Histograms")?)?;
                series.histograms.push(histogram);
            }
            _ => {}
        }
    }
    Ok(())
}

/// Decodes an exemplar; `None` if its labels are not valid UTF-8.
fn exemplar(message: &[u8]) -> Result<Option<Exemplar>, FieldError> {
    let (mut pairs, mut value_of, mut millis) = (Some(Vec::new()), 0.0, 0);
    for field in Fields::new(message) {
        let (number, value) = field?;
        match number {
            1 => {
                let (name, text) = label(value.bytes("Labels")?)?;
                let pair = str::from_utf8(name).ok().zip(str::from_utf8(text).ok());
                pairs = pairs.zip(pair).map(|(mut pairs, pair)| {
                    pairs.push(pair);
                    pairs
                });
            }
            2 => value_of = value.double("Value")?,
            3 => millis = value.varint("Timestamp")? as i64,
            _ => {}
        }
    }
    Ok(pairs.map(|pairs| Exemplar {
        labels: Labels::from_pairs(pairs),
        value: value_of,
        at: Timestamp::from_millis(millis),
        has_timestamp: millis != 0,
    }))
}

#[inline]
pub(crate) fn sample(message: &[u8]) -> Result<Sample, FieldError> {
    let mut sample = Sample {
        at: Timestamp::from_millis(0),
        value: 0.0,
    };
    for field in Fields::new(message) {
        let (number, value) = field?;
        match number {
            1 => sample.value = value.double("Value")?,
            2 => sample.at = Timestamp::from_millis(value.varint("Timestamp")? as i64),
            _ => {}
        }
    }
    Ok(sample)
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use prost::Message as _;
    use proto::prometheus as wire;

    use super::*;

    fn request() -> impl Strategy<Value = wire::WriteRequest> {
        let label =
            ("[a-zé]{0,4}", "[a-z]{0,4}").prop_map(|(name, value)| wire::Label { name, value });
        // Encoders omit zeros, including negative zero.
        let sample = (any::<f64>(), any::<i64>()).prop_map(|(value, timestamp)| wire::Sample {
            value: value + 0.0,
            timestamp,
        });
        let labels = prop::collection::vec(label, 0..4);
        let samples = prop::collection::vec(sample, 0..4);
        let series =
            (labels, samples, 0..3_usize).prop_map(|(labels, samples, n)| wire::TimeSeries {
                labels,
                samples,
                exemplars: vec![
                    wire::Exemplar {
                        labels: vec![wire::Label {
                            name: "id".to_owned(),
                            value: "x".to_owned(),
                        }],
                        value: 0.5,
                        timestamp: 7,
                    };
                    n
                ],
                histograms: vec![
                    wire::Histogram {
                        timestamp: 7,
                        ..wire::Histogram::default()
                    };
                    n
                ],
            });
        let all = prop::collection::vec(series, 0..4);
        all.prop_map(|timeseries| wire::WriteRequest {
            timeseries,
            metadata: vec![wire::MetricMetadata {
                metric_family_name: "m".to_owned(),
                r#type: wire::metric_metadata::MetricType::Gauge.into(),
                help: "h".to_owned(),
                ..Default::default()
            }],
        })
    }

    /// Reads `bytes` while `n_bytes` of memory are left.
    fn read_within(
        n_bytes: u64,
        bytes: &[u8],
        mut each: impl FnMut(&mut TimeSeries),
    ) -> Result<Vec<(String, Metadata)>, DecodeError> {
        let mut used = 0;
        let mut reserve = |more| {
            used += more as u64;
            used <= n_bytes
        };
        read(bytes, &mut reserve, |series| {
            each(series);
            Ok(())
        })
    }

    /// Encodes `message` as the field `number`.
    fn field(number: u8, message: &[u8]) -> Vec<u8> {
        let mut bytes = vec![number << 3 | 2];
        prost::encode_length_delimiter(message.len(), &mut bytes).unwrap();
        [&bytes, message].concat()
    }

    #[test]
    fn a_small_request_cannot_take_much_memory() {
        let empty = |number| field(number, &[]).repeat(20_000);
        for (what, request) in [
            ("series", empty(1)),
            ("metadata", empty(3)),
            ("labels", field(1, &empty(1))),
            ("samples", field(1, &empty(2))),
            ("exemplars", field(1, &empty(3))),
            ("histograms", field(1, &empty(4))),
            ("labels of an exemplar", field(1, &field(3, &empty(1)))),
            ("buckets", field(1, &field(4, &field(12, &[0; 40_000])))),
        ] {
            let error = read_within(300_000, &request, |_| {}).err();
            assert_eq!(error, Some(DecodeError::TooMuchMemory), "{what}");
            assert!(read_within(20 << 20, &request, |_| {}).is_ok(), "{what}");
        }
    }

    proptest! {
        #[test]
        fn requests_of_another_encoder_decode(request in request()) {
            let bytes = request.encode_to_vec();
            let mut read = Vec::new();
            let metadata = read_within(u64::MAX, &bytes, |series| read.push(series.clone())).unwrap();
            prop_assert_eq!(metadata, [("m".to_owned(), Metadata {
                metric_type: MetricType::Gauge,
                help: "h".to_owned(),
                ..Default::default()
            })]);
            for (series, sent) in read.iter_mut().zip(&request.timeseries) {
                let pairs = crate::label_pairs(&bytes[std::mem::take(&mut series.labels)]).unwrap();
                prop_assert!(sent.labels.iter().map(|l| (l.name.as_bytes(), l.value.as_bytes())).eq(pairs));
            }
            let expected: Vec<TimeSeries> = request.timeseries.iter().map(|series| TimeSeries { starts: Vec::new(),
                labels: 0..0,
                samples: series.samples.iter().map(|s| Sample {
                    at: Timestamp::from_millis(s.timestamp),
                    value: s.value,
                }).collect(),
                exemplars: vec![Exemplar {
                    labels: Labels::from_pairs([("id", "x")]),
                    value: 0.5,
                    at: Timestamp::from_millis(7),
                    has_timestamp: true,
                }; series.exemplars.len()],
                histograms: vec![(Timestamp::from_millis(7), Ok(model::Histogram::default())); series.histograms.len()],
            }).collect();
            prop_assert_eq!(read, expected);
        }

        #[test]
        fn any_bytes_decode_or_fail_without_panic(bytes: Vec<u8>) {
            let _ = read_within(1 << 20, &bytes, |_| {});
            let _ = decompress(&bytes, 1 << 20, &mut |_| true);
        }
    }

    #[test]
    fn errors_have_the_texts_of_go() {
        let error = |bytes: &[u8]| read_within(1 << 20, bytes, |_| {}).unwrap_err().to_string();
        assert_eq!(error(&[0x0a, 5, 1]), "unexpected EOF");
        assert_eq!(
            error(&[0x08, 5]),
            "proto: wrong wireType = 0 for field Timeseries"
        );
        assert_eq!(error(&[0x0f]), "proto: illegal wireType 7");
        assert_eq!(error(&[0x00]), "proto: illegal tag 0");
        assert_eq!(error(&[0xff; 11]), "proto: integer overflow");
    }

    #[test]
    fn a_too_large_body_is_rejected_before_decompression() {
        let body = snap::raw::Encoder::new().compress_vec(&[0; 5000]).unwrap();
        let refused = decompress(&body, 4999, &mut |_| true).unwrap_err();
        assert_eq!(
            refused,
            DecodeError::TooLarge {
                size: 5000,
                limit: 4999
            }
        );
        let within = |left| decompress(&body, 5000, &mut |n_bytes| n_bytes <= left);
        assert_eq!(within(4999), Err(DecodeError::TooMuchMemory));
        assert_eq!(within(5000).unwrap(), [0; 5000]);
    }
}
