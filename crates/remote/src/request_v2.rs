//! Decodes `io.prometheus.write.v2.Request`, whose texts are numbers in a table of symbols.
use std::collections::BTreeMap;

use column::protobuf::{FieldError, Fields, Value};
use model::{Exemplar, Labels, METRIC_NAME, Metadata, MetricType, StartTimestamp, Timestamp};

use crate::{
    Budget, DecodeError, Reserve, TimeSeries,
    columns::{self, ColumnReader},
    histogram, put_label,
    request::{BYTES_PER_ITEM, BYTES_PER_PAIR, MAX_EXPANSION, sample},
};

/// Calls `each` with every series of `request`, and its labels for [`decode_labels`](crate::decode_labels). Returns the metadata by metric.
///
/// With `has_metadata_labels`, type and unit become labels.
///
/// # Errors
/// [`DecodeError`]; `each` may have been called before.
pub fn read_v2(
    request: &[u8],
    has_metadata_labels: bool,
    reserve: &mut Reserve<'_>,
    each: impl FnMut(&[u8], &mut TimeSeries) -> Result<(), FieldError>,
) -> Result<Vec<(String, Metadata)>, DecodeError> {
    read(request, has_metadata_labels, None, reserve, each)
}

/// Like [`read_v2`], but also reads what [`Encoder::add_history`](crate::Encoder::add_history) writes.
///
/// # Errors
/// [`DecodeError`]; `each` may have been called before.
pub fn read_history(
    request: &[u8],
    reserve: &mut Reserve<'_>,
    each: impl FnMut(&[u8], &mut TimeSeries) -> Result<(), FieldError>,
) -> Result<(), DecodeError> {
    read(request, false, Some(ColumnReader::default()), reserve, each).map(drop)
}

fn read(
    request: &[u8],
    has_metadata_labels: bool,
    columns: Option<ColumnReader>,
    reserve: &mut Reserve<'_>,
    mut each: impl FnMut(&[u8], &mut TimeSeries) -> Result<(), FieldError>,
) -> Result<Vec<(String, Metadata)>, DecodeError> {
    let mut reader = Reader {
        symbols: Vec::new(),
        budget: Budget::new(reserve),
        columns,
    };
    for field in Fields::new(request) {
        if let (4, value) = field? {
            reader.budget.take(BYTES_PER_PAIR)?;
            reader.symbols.push(value.bytes("Symbols")?);
        }
    }
    let (mut series, mut texts, mut labels, mut metadata) = (
        TimeSeries::default(),
        Vec::new(),
        Vec::new(),
        BTreeMap::new(),
    );
    for field in Fields::new(request) {
        let (5, value) = field? else {
            continue;
        };
        let message = value.bytes("Timeseries")?;
        reader.texts(message, &mut texts)?;
        let (metric_type, help, unit) = reader.series(message, &mut series)?;
        let kind = if metric_type == MetricType::Unknown {
            ""
        } else {
            metric_type.as_str()
        };
        let added = [(&b"__type__"[..], kind.as_bytes()), (b"__unit__", unit)];
        let added = &added[..if has_metadata_labels && kind.len() + unit.len() > 0 {
            2
        } else {
            0
        }];
        let own = texts.chunks_exact(2).map(|pair| (pair[0], pair[1]));
        reader.budget.take_series(unit.len())?;
        labels.clear();
        for (name, value) in own
            .filter(|own| added.iter().all(|(name, _)| *name != own.0))
            .chain(added.iter().copied())
        {
            put_label(&mut labels, name, value);
            if name == METRIC_NAME.as_bytes() && kind.len() + help.len() + unit.len() > 0 {
                metadata.insert(family(value, metric_type), (metric_type, help, unit));
            }
        }
        each(&labels, &mut series)?;
    }
    let text = |bytes| String::from_utf8_lossy(bytes).into_owned();
    let owned = metadata
        .into_iter()
        .map(|(metric, (metric_type, help, unit))| {
            reader.budget.take_series(help.len())?;
            Ok((
                text(metric),
                Metadata {
                    metric_type,
                    help: text(help),
                    unit: text(unit),
                },
            ))
        });
    owned.collect()
}

/// Returns the name of the metric that the series `name` belongs to.
fn family(name: &[u8], kind: MetricType) -> &[u8] {
    let stem = ["_bucket", "_sum", "_count"]
        .iter()
        .find_map(|suffix| name.strip_suffix(suffix.as_bytes()));
    stem.filter(|_| matches!(kind, MetricType::Histogram | MetricType::Summary))
        .unwrap_or(name)
}

struct Reader<'a, 'b, 'r> {
    symbols: Vec<&'a [u8]>,
    budget: Budget<'b, 'r>,
    /// Without it, columns are an unknown field.
    columns: Option<ColumnReader>,
}

impl<'a> Reader<'a, '_, '_> {
    fn symbol(&self, number: u64) -> Result<&'a [u8], DecodeError> {
        let missing = || {
            DecodeError::Invalid(format!(
                "reference {number} outside of symbols table (size {})",
                self.symbols.len()
            ))
        };
        self.symbols
            .get(number as usize)
            .copied()
            .ok_or_else(missing)
    }

    /// Replaces `texts` by the names and values of the labels of `message`. One byte may stand for a long text.
    fn texts(&mut self, message: &[u8], texts: &mut Vec<&'a [u8]>) -> Result<(), DecodeError> {
        texts.clear();
        let mut add = |number| {
            let text = self.symbol(number)?;
            self.budget
                .take(BYTES_PER_PAIR + 4 * text.len())
                .map(|()| texts.push(text))
        };
        for field in Fields::new(message) {
            match field? {
                (1, Value::Bytes(packed)) => {
                    let mut numbers = Fields::new(packed);
                    while !numbers.rest().is_empty() {
                        add(numbers.varint()?)?;
                    }
                }
                (1, value) => add(value.varint("LabelsRefs")?)?,
                _ => {}
            }
        }
        if texts.len() % 2 == 1 {
            return Err(DecodeError::Invalid(format!(
                "invalid labelRefs length {}",
                texts.len()
            )));
        }
        Ok(())
    }

    /// Replaces the content of `series`, and returns its type, help and unit.
    fn series(
        &mut self,
        message: &[u8],
        series: &mut TimeSeries,
    ) -> Result<(MetricType, &'a [u8], &'a [u8]), DecodeError> {
        series.clear();
        let mut metadata = Default::default();
        for field in Fields::new(message) {
            let (number, value) = field?;
            if let (columns::FIELD, Some(columns)) = (number, &mut self.columns) {
                columns.read(
                    value.bytes("Columns")?,
                    &mut self.budget,
                    &mut series.samples,
                )?;
            }
            if !(2..=5).contains(&number) {
                continue;
            }
            let item = value.bytes("TimeSeries")?;
            self.budget.take(if matches!(number, 3 | 4) {
                BYTES_PER_ITEM + MAX_EXPANSION * item.len()
            } else {
                2 * BYTES_PER_PAIR
            })?;
            let mut add_start = |at, millis: u64| {
                series.starts.extend((millis != 0).then(|| StartTimestamp {
                    at,
                    start: Timestamp::from_millis(millis as i64),
                }))
            };
            match number {
                2 => {
                    let sample = sample(item)?;
                    add_start(sample.at, varint(item, 3)?);
                    series.samples.push(sample);
                }
                3 => {
                    let histogram = histogram::read(item)?;
                    add_start(histogram.0, varint(item, 17)?);
                    series.histograms.push(histogram);
                }
                4 => series.exemplars.push(self.exemplar(item)?),
                _ => {
                    let kind = MetricType::ALL
                        .get(varint(item, 1)? as usize)
                        .copied()
                        .unwrap_or_default();
                    metadata = (
                        kind,
                        self.symbol(varint(item, 3)?)?,
                        self.symbol(varint(item, 4)?)?,
                    );
                }
            }
        }
        Ok(metadata)
    }

    fn exemplar(&mut self, message: &[u8]) -> Result<Exemplar, DecodeError> {
        let (mut texts, millis) = (Vec::new(), varint(message, 3)? as i64);
        self.texts(message, &mut texts)?;
        Ok(Exemplar {
            labels: Labels::from_pairs(texts.chunks_exact(2).map(|pair| {
                (
                    String::from_utf8_lossy(pair[0]),
                    String::from_utf8_lossy(pair[1]),
                )
            })),
            value: last(message, 2)?.map_or(Ok(0.0), |value| value.double("Value"))?,
            at: Timestamp::from_millis(millis),
            has_timestamp: millis != 0,
        })
    }
}

/// Returns the value of a field that is not repeated.
pub(crate) fn last(message: &[u8], number: u64) -> Result<Option<Value<'_>>, FieldError> {
    Fields::new(message).try_fold(None, |last, field| {
        field.map(|(other, value)| if other == number { Some(value) } else { last })
    })
}

pub(crate) fn varint(message: &[u8], number: u64) -> Result<u64, FieldError> {
    last(message, number)?.map_or(Ok(0), |value| value.varint("Number"))
}

#[cfg(test)]
mod tests {
    use model::{Histogram, Sample, histogram::Buckets};

    use super::*;
    use crate::{Encoder, Entry, Version, decode_labels};

    #[test]
    fn both_versions_carry_all_that_they_have_fields_for() {
        let (at, labels) = (
            Timestamp::from_millis(-5),
            Labels::from_pairs([("__name__", "a_sum"), ("long", &"é".repeat(9000))]),
        );
        let exemplars = [Exemplar {
            labels: Labels::from_pairs([("id", "1")]),
            value: 2.0,
            at,
            has_timestamp: true,
        }];
        let metadata = Metadata {
            metric_type: MetricType::Summary,
            help: "b".to_owned(),
            unit: String::new(),
        };
        for count in [3.0, 0.5] {
            let native = Histogram {
                count: count + 1.0,
                positive: Buckets::from_first(-2, vec![count, 1.0]),
                ..Histogram::default()
            };
            let entry = Entry {
                histogram: Some(&native),
                start: Some(at),
                exemplars: &exemplars,
                metadata: Some(&metadata),
                ..Entry::new(&labels, Sample { at, value: 0.0 })
            };
            let [v1, v2] = [Version::V1, Version::V2].map(|version| {
                let mut encoder = Encoder::new(version);
                encoder.add(&entry);
                encoder.add_metadata("a", &metadata);
                let body = encoder.take();
                assert_eq!(encoder.take(), Encoder::new(version).take());
                crate::decompress(&body, usize::MAX, &mut |_| true).unwrap()
            });
            let mut n_starts = Vec::new();
            let mut check = |encoded: &[u8], series: &mut TimeSeries| {
                assert_eq!(decode_labels(encoded).unwrap(), labels);
                assert_eq!(
                    (&series.histograms[..], &series.exemplars[..]),
                    (&[(at, Ok(native.clone()))][..], &exemplars[..])
                );
                n_starts.push(series.starts.len());
                Ok(())
            };
            let expected = Ok(vec![("a".to_owned(), metadata.clone())]);
            assert_eq!(
                crate::read(&v1, &mut |_| true, |series| check(
                    &v1[series.labels.clone()],
                    series
                )),
                expected
            );
            assert_eq!(read_v2(&v2, false, &mut |_| true, &mut check), expected);
            assert_eq!(n_starts, [0, 1]);
        }
    }

    #[test]
    fn references_are_checked() {
        let error = |request: &[u8]| {
            read_v2(request, false, &mut |_| true, |_, _| Ok(()))
                .unwrap_err()
                .to_string()
        };
        assert_eq!(
            error(&[0x22, 0, 0x2a, 4, 0x0a, 2, 0, 7]),
            "reference 7 outside of symbols table (size 1)"
        );
        assert_eq!(
            error(&[0x22, 0, 0x2a, 3, 0x0a, 1, 0]),
            "invalid labelRefs length 1"
        );
    }
}
