//! Compares results with the expectations of a script.
use std::collections::BTreeMap;

use model::{Histogram, Labels, Series, Timestamp, Value as SampleValue, is_stale_nan};

use super::{Eval, Expectation, ExpectedAnnotations, HistogramLiteral, SeriesValue, run::Value};

/// The maximum relative difference of equal floats.
const EPSILON: f64 = 0.000_001;

/// Checks the result of a query.
pub(super) fn value(eval: &Eval, value: &Value) -> Result<(), String> {
    match (&eval.expected, value) {
        (Expectation::Scalar(expected), Value::Scalar(got)) => {
            let (expected, got) = (SeriesValue::Float(*expected), SampleValue::Float(*got));
            same_value(&expected, Some(&got), || "the scalar".to_owned())
        }
        (Expectation::String(expected), Value::String(got)) if expected == got => Ok(()),
        (
            Expectation::Series {
                series, ordered, ..
            },
            Value::Vector(got),
        ) => vector(series, *ordered, got),
        (Expectation::Series { ordered: false, .. }, Value::Matrix(got)) => {
            matrix(&eval.expected, got)
        }
        (expected, got) => Err(format!("expected {}, got {got:?}", describe(expected))),
    }
}

fn describe(expected: &Expectation) -> String {
    match expected {
        Expectation::Failure(_) => "a failure".to_owned(),
        Expectation::Scalar(value) => format!("the scalar {value}"),
        Expectation::String(text) => format!("the string {text:?}"),
        Expectation::Series { series, .. } => format!("series {series:?}"),
    }
}

fn vector(
    expected: &[(Labels, Vec<SeriesValue>)],
    ordered: bool,
    got: &[(Labels, SampleValue)],
) -> Result<(), String> {
    let by_labels: BTreeMap<&Labels, usize> = expected
        .iter()
        .enumerate()
        .map(|(i, (labels, _))| (labels, i))
        .collect();
    let mut seen = vec![false; expected.len()];
    for (i, (labels, value)) in got.iter().enumerate() {
        let Some(index) = by_labels.get(labels).copied() else {
            return Err(format!("unexpected {labels} with {}", format_value(value)));
        };
        if ordered && index != i {
            return Err(format!(
                "{labels} is at position {}, expected at {}",
                i + 1,
                index + 1
            ));
        }
        let first = expected[index].1.first().unwrap_or(&SeriesValue::Missing);
        same_value(first, Some(value), || labels.to_string())?;
        if std::mem::replace(&mut seen[index], true) {
            return Err(format!("duplicate series {labels}"));
        }
    }
    match by_labels.values().find(|index| !seen[**index]) {
        None => Ok(()),
        Some(index) => Err(format!("{} is missing", expected[*index].0)),
    }
}

fn matrix(expected: &Expectation, got: &[Series]) -> Result<(), String> {
    let Expectation::Series {
        start,
        step,
        end,
        series: expected,
        ..
    } = expected
    else {
        return Err(format!("expected {}, got a matrix", describe(expected)));
    };
    sorted(got)?;
    let points = |values: &'_ [SeriesValue]| -> Result<BTreeMap<Timestamp, SeriesValue>, String> {
        let mut points = BTreeMap::new();
        for (i, value) in values.iter().enumerate() {
            let at = Timestamp::from_millis(start.as_millis() + step.as_millis() * i as i64);
            if at > *end {
                return Err(format!("{} values exceed the time range", values.len()));
            }
            if *value != SeriesValue::Missing {
                points.insert(at, value.clone());
            }
        }
        Ok(points)
    };
    let mut missing: BTreeMap<&Labels, BTreeMap<Timestamp, SeriesValue>> = BTreeMap::new();
    for (labels, values) in expected {
        missing.insert(labels, points(values)?);
    }
    for series in got {
        let labels = &series.labels;
        let Some(mut expected) = missing.remove(labels) else {
            return Err(format!("unexpected {labels} with {series:?}"));
        };
        let floats = series.samples.iter();
        let floats = floats.map(|s| (s.at, SampleValue::Float(s.value)));
        let histograms = series.histograms.iter();
        let histograms = histograms.map(|s| (s.at, SampleValue::Histogram(s.histogram.clone())));
        for (at, got) in floats.chain(histograms) {
            let expected = expected.remove(&at).unwrap_or(SeriesValue::Missing);
            same_value(&expected, Some(&got), || format!("{labels} at {at}"))?;
        }
        if let Some((at, expected)) = expected.first_key_value() {
            same_value(expected, None, || format!("{labels} at {at}"))?;
        }
    }
    match missing.keys().next() {
        None => Ok(()),
        Some(labels) => Err(format!("{labels} is missing")),
    }
}

/// Checks that the series of a matrix are sorted by labels.
pub(super) fn sorted(matrix: &[Series]) -> Result<(), String> {
    match matrix
        .windows(2)
        .find(|pair| pair[0].labels > pair[1].labels)
    {
        None => Ok(()),
        Some(pair) => Err(format!(
            "{} comes before {}",
            pair[0].labels, pair[1].labels
        )),
    }
}

/// Checks the annotations of one severity, whose name is `kind`.
pub(super) fn annotations(
    expected: &ExpectedAnnotations,
    got: &[String],
    kind: &str,
) -> Result<(), String> {
    match expected {
        ExpectedAnnotations::Any => Ok(()),
        ExpectedAnnotations::None if got.is_empty() => Ok(()),
        ExpectedAnnotations::None => Err(format!("unexpected {kind} {got:?}")),
        ExpectedAnnotations::Matching(_) if got.is_empty() => {
            Err(format!("expected {kind}, got none"))
        }
        ExpectedAnnotations::Matching(patterns) => {
            if let Some(missing) = patterns
                .iter()
                .find(|p| !got.iter().any(|text| p.matches(text)))
            {
                return Err(format!("no {kind} matches {missing:?}: {got:?}"));
            }
            match got
                .iter()
                .find(|text| !patterns.iter().any(|p| p.matches(text)))
            {
                None => Ok(()),
                Some(text) => Err(format!("unexpected {kind} {text:?}")),
            }
        }
    }
}

/// Checks a value, which `name` identifies in an error.
fn same_value(
    expected: &SeriesValue,
    got: Option<&SampleValue>,
    name: impl FnOnce() -> String,
) -> Result<(), String> {
    let is_same = match (expected, got) {
        (SeriesValue::Float(expected), Some(SampleValue::Float(got))) => {
            almost_equal(*expected, *got)
        }
        (SeriesValue::Histogram(expected), Some(SampleValue::Histogram(got))) => {
            same_histogram(expected, got)
        }
        (SeriesValue::Missing, None) => true,
        _ => false,
    };
    if is_same {
        return Ok(());
    }
    let expected = match expected {
        SeriesValue::Missing => "nothing".to_owned(),
        SeriesValue::Float(value) => value.to_string(),
        SeriesValue::Histogram(expected) => literal(&expected.histogram),
    };
    let got = got.map_or("nothing".to_owned(), format_value);
    Err(format!("expected {expected} for {}, got {got}", name()))
}

fn format_value(value: &SampleValue) -> String {
    match value {
        SampleValue::Float(value) => value.to_string(),
        SampleValue::Histogram(histogram) => literal(histogram),
    }
}

fn literal(histogram: &Histogram) -> String {
    histogram.literal().unwrap_or_else(|| histogram.to_string())
}

/// Compares histograms without empty buckets. The counter reset hint is compared only if the script has one.
fn same_histogram(expected: &HistogramLiteral, got: &Histogram) -> bool {
    let [mut a, mut b] = [(*expected.histogram).clone(), got.clone()];
    let same_hint = !expected.has_reset_hint || a.reset_hint == b.reset_hint;
    a.compact(0);
    b.compact(0);
    let numbers = |h: &Histogram| {
        let sides = [&h.positive, &h.negative].map(|side| side.counts().to_vec());
        [vec![h.count, h.sum, h.zero_count], sides.concat()].concat()
    };
    let (x, y) = (numbers(&a), numbers(&b));
    same_hint
        && a.schema == b.schema
        && a.zero_threshold == b.zero_threshold
        && (!a.has_custom_buckets() || a.custom_values == b.custom_values)
        && a.positive.spans().eq(b.positive.spans())
        && a.negative.spans().eq(b.negative.spans())
        && x.iter().zip(&y).all(|(x, y)| almost_equal(*x, *y))
}

/// Returns true if the relative difference is below [`EPSILON`], or if both are NaN or both are staleness markers.
///
/// Source: Prometheus, `util/almost/almost.go`.
fn almost_equal(a: f64, b: f64) -> bool {
    if is_stale_nan(a) || is_stale_nan(b) {
        return is_stale_nan(a) && is_stale_nan(b);
    }
    crate::eval::arithmetic::almost_equal(a, b, EPSILON)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn floats_are_compared_relative_to_their_size() {
        assert!(almost_equal(1.0, 1.000_000_5));
        assert!(!almost_equal(1.0, 1.000_01));
        assert!(almost_equal(f64::NAN, f64::NAN));
        assert!(!almost_equal(f64::NAN, model::STALE_NAN));
        assert!(!almost_equal(0.0, 1e-300));
        assert!(almost_equal(0.0, -0.0));
        assert!(almost_equal(f64::INFINITY, f64::INFINITY));
        assert!(!almost_equal(f64::INFINITY, f64::MAX));
        assert!(almost_equal(f64::MAX, f64::MAX * 0.999_999_9));
    }
}
