//! Remote read: its requests, and its responses with samples or with frames of chunks.
//!
//! Source: Prometheus, `prompb/remote.proto` and `storage/remote/chunked.go`.
use std::{collections::BTreeMap, sync::Arc};

use column::{
    Reader,
    protobuf::{Fields, Value},
};
use model::{
    HistogramSample, Labels, MatchOp, Matcher, Series, TimeRange, Timestamp, quote::quote,
};

use crate::{
    Budget, DecodeError, Reserve, chunks, decode_labels, histogram,
    request_v2::{last, varint},
    wire::Put as _,
};

/// The content type of a response with chunks.
pub const STREAMED: &str = "application/x-streamed-protobuf; proto=prometheus.ChunkedReadResponse";
/// The operators by their numbers.
const OPERATORS: [MatchOp; 4] = [
    MatchOp::Equal,
    MatchOp::NotEqual,
    MatchOp::Regex,
    MatchOp::NotRegex,
];
/// The most queries and matchers of a request together. Each pattern takes time to compile.
const MAX_PARTS: usize = 1024;

/// The series and the time that a client asks for.
#[derive(Clone, Debug, PartialEq)]
pub struct Query {
    /// What the series match.
    pub matchers: Vec<Matcher>,
    /// The time of the samples.
    pub range: TimeRange,
}

/// A request.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct ReadRequest {
    /// Each has a result of its own.
    pub queries: Vec<Query>,
    /// Whether the client prefers chunks to samples.
    pub wants_chunks: bool,
}

fn invalid(error: impl ToString) -> DecodeError {
    DecodeError::Invalid(error.to_string())
}

impl ReadRequest {
    /// Decodes a decompressed request.
    ///
    /// # Errors
    /// [`DecodeError`]
    pub fn decode(message: &[u8], reserve: &mut Reserve<'_>) -> Result<Self, DecodeError> {
        let (mut queries, mut kind, mut n_parts, mut budget) =
            (Vec::new(), None, 0, Budget::new(reserve));
        let mut count = |n_bytes| {
            n_parts += 1;
            if n_parts > MAX_PARTS {
                return Err(invalid(format!(
                    "the request has more than {MAX_PARTS} queries and matchers"
                )));
            }
            budget.take(n_bytes)
        };
        for field in Fields::new(message) {
            match field? {
                (1, query) => queries.push(Query::decode(query.bytes("Queries")?, &mut count)?),
                (2, Value::Bytes(packed)) => {
                    kind = kind.or(packed.iter().find(|kind| **kind < 2).copied())
                }
                (2, Value::Varint(number @ 0..2)) => kind = kind.or(Some(number as u8)),
                _ => {}
            }
        }
        Ok(Self {
            queries,
            wants_chunks: kind == Some(1),
        })
    }

    /// Returns the message.
    pub fn encode(&self) -> Vec<u8> {
        let mut message = Vec::new();
        for Query { matchers, range } in &self.queries {
            message.nested(1, |query| {
                query.time(1, range.start());
                query.time(2, range.end());
                for matcher in matchers {
                    query.nested(3, |dst| {
                        dst.varint(
                            1,
                            OPERATORS
                                .iter()
                                .position(|op| *op == matcher.op())
                                .unwrap_or(0) as u64,
                        );
                        dst.bytes(2, matcher.name().as_bytes());
                        dst.bytes(3, matcher.value().as_bytes());
                    });
                }
            });
        }
        message.varint(2, self.wants_chunks.into());
        message
    }
}

impl Query {
    fn decode(
        message: &[u8],
        count: &mut impl FnMut(usize) -> Result<(), DecodeError>,
    ) -> Result<Self, DecodeError> {
        count(2 * message.len())?;
        let mut matchers = Vec::new();
        for field in Fields::new(message) {
            if let (3, Value::Bytes(fields)) = field? {
                let text = |number| {
                    str::from_utf8(
                        last(fields, number)?
                            .map_or(Ok(&[][..]), |value| value.bytes("Matchers"))?,
                    )
                    .map_err(invalid)
                };
                let op = OPERATORS
                    .get(varint(fields, 1)? as usize)
                    .ok_or_else(|| invalid("invalid matcher type"))?;
                let matcher = Matcher::new(*op, text(2)?, text(3)?).map_err(invalid)?;
                count(matcher.n_bytes())?;
                matchers.push(matcher);
            }
        }
        let [start, end] = [varint(message, 1)?, varint(message, 2)?]
            .map(|millis| Timestamp::from_millis(millis as i64));
        Ok(Self {
            matchers,
            range: TimeRange::new(start, end).map_err(invalid)?,
        })
    }
}

/// Returns `series` under `labels` as a part of a [result](put_result).
pub fn samples(labels: &Labels, series: &Series) -> Vec<u8> {
    let mut part = Vec::new();
    part.nested(1, |dst| {
        dst.labels(labels);
        series
            .samples
            .iter()
            .for_each(|sample| dst.nested(2, |dst| dst.sample(*sample)));
        series
            .histograms
            .iter()
            .for_each(|one| dst.nested(4, |dst| histogram::write(dst, one.at, &one.histogram)));
    });
    part
}

/// Appends the result of the next query to a response with samples.
pub fn put_result(response: &mut Vec<u8>, parts: impl IntoIterator<Item = Vec<u8>>) {
    response.nested(1, |result| {
        parts.into_iter().for_each(|part| result.extend(part))
    });
}

/// Returns `series` under `labels` as frames of the result of a `query`. Each exceeds `max_bytes` by at most a chunk.
pub fn frames(labels: &Labels, series: &Series, query: usize, max_bytes: usize) -> Vec<u8> {
    let (mut frames, mut chunks) = (Vec::new(), chunks::of(series).peekable());
    while chunks.peek().is_some() {
        let mut frame = Vec::new();
        frame.nested(1, |dst| {
            dst.labels(labels);
            for chunk in &mut chunks {
                dst.bytes(2, &chunk);
                if dst.len() >= max_bytes {
                    break;
                }
            }
        });
        frame.varint(2, query as u64);
        column::put_uvarint(&mut frames, frame.len() as u64);
        frames.extend(crc32c::crc32c(&frame).to_be_bytes());
        frames.extend(frame);
    }
    frames
}

/// A series of a response with chunks.
#[derive(Debug, PartialEq)]
pub struct ChunkedSeries {
    /// The labels.
    pub labels: Labels,
    /// The chunks, oldest first.
    pub chunks: Vec<Chunk>,
}

/// Some samples in an encoding of Prometheus' storage.
#[derive(Debug, PartialEq)]
pub struct Chunk {
    /// The times of the first and the last sample.
    pub range: TimeRange,
    /// The number of the encoding, and then the samples, as a block has them.
    pub bytes: Vec<u8>,
}

impl Chunk {
    fn decode(message: &[u8]) -> Result<Self, DecodeError> {
        let (mut numbers, mut data) = ([0; 3], &[][..]);
        for field in Fields::new(message) {
            match field? {
                (number @ 1..=3, value) => numbers[number as usize - 1] = value.varint("Number")?,
                (4, value) => data = value.bytes("Data")?,
                _ => {}
            }
        }
        let [start, end, encoding] = numbers;
        let [start, end] = [start, end].map(|millis| Timestamp::from_millis(millis as i64));
        Ok(Self {
            range: TimeRange::new(start, end).map_err(invalid)?,
            bytes: [&[u8::try_from(encoding).map_err(invalid)?], data].concat(),
        })
    }
}

/// Returns the series in the [frames] of a response to one query. A series that spans several frames is returned once.
///
/// # Errors
/// [`DecodeError`]. A server that fails after its first frame appends its message, which the error then has.
pub fn decode_frames(response: &[u8]) -> Result<Vec<ChunkedSeries>, DecodeError> {
    let (mut frames, mut all) = (Reader::new(response), Vec::<ChunkedSeries>::new());
    while let rest @ [_, ..] = frames.rest() {
        let frame = next_frame(&mut frames).ok_or_else(|| {
            let text = String::from_utf8_lossy(&rest[..rest.len().min(200)]);
            invalid(format!("the response breaks off with {}", quote(&text)))
        })?;
        for field in Fields::new(frame) {
            let (1, Value::Bytes(series)) = field? else {
                continue;
            };
            let (labels, mut chunks) = (decode_labels(series).map_err(invalid)?, Vec::new());
            for field in Fields::new(series) {
                if let (2, Value::Bytes(chunk)) = field? {
                    chunks.push(Chunk::decode(chunk)?);
                }
            }
            match all.last_mut().filter(|last| last.labels == labels) {
                Some(last) => last.chunks.append(&mut chunks),
                None => all.push(ChunkedSeries { labels, chunks }),
            }
        }
    }
    Ok(all)
}

/// Returns the next message if it is whole and has its checksum.
fn next_frame<'a>(frames: &mut Reader<'a>) -> Option<&'a [u8]> {
    let length = frames.uvarint().ok()?.try_into().ok()?;
    let (checksum, frame) = (frames.array().ok()?, frames.take(length).ok()?);
    (crc32c::crc32c(frame).to_be_bytes() == checksum).then_some(frame)
}

/// Returns the series in the response to one query, under the labels that `rename` gives them. Their samples ascend strictly.
///
/// # Errors
/// [`DecodeError`]
pub fn decode_response(
    message: &[u8],
    reserve: &mut Reserve<'_>,
    rename: impl Fn(Labels) -> Labels,
) -> Result<Vec<Series>, DecodeError> {
    let result = last(message, 1)?
        .ok_or_else(|| invalid("the response has no result"))?
        .bytes("Results")?;
    let (mut all, mut problem) = (BTreeMap::new(), Ok(()));
    // A result has the fields of a write request.
    crate::read(result, reserve, |read| {
        let labels = decode_labels(&result[read.labels.clone()])
            .map_err(|error| problem = Err(invalid(error)))
            .unwrap_or_default();
        let series = all
            .entry(rename(labels))
            .or_insert_with_key(|labels| Series::from_samples(labels.clone(), Vec::new()));
        series.samples.append(&mut read.samples);
        for (at, decoded) in read.histograms.drain(..) {
            let decoded = decoded.map_err(|error| problem = Err(invalid(error)));
            series
                .histograms
                .extend(decoded.map(|native| HistogramSample {
                    at,
                    histogram: Arc::new(native),
                }));
        }
        Ok(())
    })?;
    for Series {
        samples,
        histograms,
        ..
    } in all.values_mut()
    {
        samples.sort_by_key(|sample| sample.at);
        samples.dedup_by_key(|sample| sample.at);
        histograms.sort_by_key(|one| one.at);
        histograms.dedup_by_key(|one| one.at);
        histograms.retain(|one| {
            samples
                .binary_search_by_key(&one.at, |sample| sample.at)
                .is_err()
        });
    }
    problem.map(|()| {
        all.into_values()
            .filter(|series| !series.is_empty())
            .collect()
    })
}

#[cfg(test)]
mod tests {
    use model::Sample;

    use super::*;

    #[test]
    fn frames_of_one_series_are_joined_and_a_broken_response_is_an_error() {
        let labels = Labels::from_pairs([("__name__", "a")]);
        let samples = (0..300).map(|millis| Sample {
            at: Timestamp::from_millis(millis),
            value: 1.0,
        });
        let series = Series::from_samples(labels.clone(), samples.collect());
        let response = frames(&labels, &series, 0, 1);
        let all = decode_frames(&response).unwrap();
        let ends = all[0].chunks.iter().map(|one| one.range.end().as_millis());
        assert_eq!((all.len(), ends.collect()), (1, vec![119, 239, 299]));
        assert!(decode_frames(&response[..response.len() - 1]).is_err());
        let failed = decode_frames(&[&response[..], b"out of memory"].concat());
        assert!(failed.unwrap_err().to_string().contains("out of memory"));
    }
}
