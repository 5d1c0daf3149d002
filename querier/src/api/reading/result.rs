//! Writes the result of a query piece by piece.
use std::vec;

use model::{Series, Value};
use promql::{QueryValue, VectorSample};

use crate::json::Json;

/// How many samples are written at a time, which takes less than a millisecond.
const N_SAMPLES: usize = 1000;

/// The part of a result that remains to be written.
pub(crate) enum Items {
    /// A scalar or a string.
    Single(QueryValue),
    Vector(List<VectorSample>),
    Matrix {
        series: List<Series>,
        /// The series that was begun, and the number of its samples that are written.
        current: Option<(Series, usize)>,
    },
    Nothing,
}

impl Items {
    pub(crate) fn new(value: QueryValue) -> Self {
        match value {
            QueryValue::Vector(samples) => Self::Vector(List::new(samples)),
            QueryValue::Matrix(series) => Self::Matrix {
                series: List::new(series),
                current: None,
            },
            single => Self::Single(single),
        }
    }

    /// Appends the next samples; returns false if there are no more.
    pub(crate) fn write_next(&mut self, json: &mut Json) -> bool {
        match self {
            Self::Nothing => return false,
            Self::Single(value) => {
                write_single(json, value);
                *self = Self::Nothing;
            }
            Self::Vector(samples) => match samples.next(json) {
                Some(sample) => write_sample(json, &sample),
                None => *self = Self::Nothing,
            },
            Self::Matrix { series, current } => match current {
                Some((series, n_written)) => {
                    if !write_samples(json, series, n_written) {
                        json.raw("}");
                        *current = None;
                    }
                }
                None => match series.next(json) {
                    Some(series) => {
                        json.raw("{\"metric\":");
                        json.labels(&series.labels);
                        *current = Some((series, 0));
                    }
                    None => *self = Self::Nothing,
                },
            },
        }
        true
    }
}

/// The rest of an array.
pub(crate) struct List<T> {
    items: vec::IntoIter<T>,
    is_begun: bool,
}

impl<T> List<T> {
    fn new(items: Vec<T>) -> Self {
        Self {
            items: items.into_iter(),
            is_begun: false,
        }
    }

    /// Returns the next item, which the caller appends, or ends the array.
    fn next(&mut self, json: &mut Json) -> Option<T> {
        let is_first = !std::mem::replace(&mut self.is_begun, true);
        let item = self.items.next();
        json.raw(match (is_first, &item) {
            (true, Some(_)) => "[",
            (true, None) => "[]",
            (false, Some(_)) => ",",
            (false, None) => "]",
        });
        item
    }
}

fn write_single(json: &mut Json, value: &QueryValue) {
    match value {
        // Unlike the value of a series, a scalar never has an exponent.
        QueryValue::Scalar(sample) => {
            json.raw("[");
            json.time(sample.at);
            json.raw(",");
            json.string(&model::number::decimal(sample.value));
            json.raw("]");
        }
        QueryValue::String { at, text } => {
            json.raw("[");
            json.time(*at);
            json.raw(",");
            json.string(text);
            json.raw("]");
        }
        QueryValue::Vector(_) | QueryValue::Matrix(_) => {}
    }
}

fn write_sample(json: &mut Json, sample: &VectorSample) {
    json.object(|fields| {
        fields.labels("metric", &sample.labels);
        match &sample.value {
            Value::Float(value) => fields.key("value").sample(sample.at, *value),
            Value::Histogram(histogram) => fields.key("histogram").histogram(sample.at, histogram),
        }
    });
}

/// Appends up to [`N_SAMPLES`] samples, floats before histograms; returns false if there were none left.
fn write_samples(json: &mut Json, series: &Series, n_written: &mut usize) -> bool {
    let n_floats = series.samples.len();
    let n_samples = n_floats + series.histograms.len();
    let end = n_samples.min(*n_written + N_SAMPLES);
    for i in *n_written..end {
        json.raw(match i {
            i if i == n_floats => ",\"histograms\":[",
            0 => ",\"values\":[",
            _ => ",",
        });
        match series.samples.get(i) {
            Some(sample) => json.sample(sample.at, sample.value),
            None => {
                let sample = &series.histograms[i - n_floats];
                json.histogram(sample.at, &sample.histogram);
            }
        }
        if i + 1 == n_floats || i + 1 == n_samples {
            json.raw("]");
        }
    }
    let has_written = *n_written < end;
    *n_written = end;
    has_written
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use model::{Histogram, HistogramSample, Labels, Sample, Timestamp};

    use super::*;

    fn text(value: QueryValue) -> String {
        let (mut json, mut items) = (Json::default(), Items::new(value));
        while items.write_next(&mut json) {}
        json.finish()
    }

    #[test]
    fn a_long_series_is_written_in_several_parts() {
        let sample = |i| Sample {
            at: Timestamp::from_millis(i * 1000),
            value: 1.5,
        };
        let n = N_SAMPLES as i64 * 2;
        let mut series = Series::from_samples(Labels::empty(), (0..n).map(sample).collect());
        series.histograms.push(HistogramSample {
            at: Timestamp::from_millis(n * 1000),
            histogram: Arc::new(Histogram::default()),
        });
        let values: Vec<String> = (0..n).map(|i| format!("[{i},\"1.5\"]")).collect();
        let expected = format!(
            r#"[{{"metric":{{}},"values":[{}],"histograms":[[{n},{{"count":"0","sum":"0"}}]]}}]"#,
            values.join(",")
        );
        assert_eq!(text(QueryValue::Matrix(vec![series])), expected);
        assert_eq!(text(QueryValue::Matrix(Vec::new())), "[]");
    }
}
