//! Describes the page `testdata/exposition/protobuf.pb`.
//!
//! To regenerate the file, run `UPDATE_EXPECT=1 cargo test -p exposition protobuf_page`.
use prost::Message;

use crate::client::*;

fn labels(pairs: &[(&str, &str)]) -> Vec<LabelPair> {
    let pair = |&(name, value): &(&str, &str)| LabelPair {
        name: name.to_owned(),
        value: value.to_owned(),
    };
    pairs.iter().map(pair).collect()
}

fn family(name: &str, kind: i32, metric: Vec<Metric>) -> MetricFamily {
    MetricFamily {
        name: name.to_owned(),
        help: format!("Help for {name}."),
        kind,
        metric,
        unit: String::new(),
    }
}

const START: Option<Time> = Some(Time {
    seconds: 1_699_990_000,
    nanos: 500_000_000,
});

fn exemplar(sack: &str, value: f64, seconds: i64) -> Exemplar {
    Exemplar {
        label: labels(&[("sack", sack)]),
        value,
        time: Some(Time { seconds, nanos: 0 }),
    }
}

fn counter() -> MetricFamily {
    let rye = Metric {
        label: labels(&[("grain", "rye")]),
        counter: Some(Counter {
            value: 1027.0,
            exemplar: Some(exemplar("r-1027", 1.0, 1_700_000_000)),
            start: START,
        }),
        ..Metric::default()
    };
    let wheat = Metric {
        label: labels(&[("grain", "wheat")]),
        counter: Some(Counter {
            value: 3.0,
            ..Counter::default()
        }),
        timestamp_ms: 1_700_000_000_500,
        ..Metric::default()
    };
    family("mill_sacks_total", 0, vec![rye, wheat])
}

fn gauge() -> MetricFamily {
    let metric = Metric {
        label: labels(&[("at.hub", "true")]),
        gauge: Some(Gauge { value: 12.4 }),
        ..Metric::default()
    };
    family("mill.wind", 1, vec![metric])
}

fn summary() -> MetricFamily {
    let summary = Summary {
        count: 1030,
        sum: 25_650.0,
        quantile: vec![Quantile {
            quantile: 0.5,
            value: 24.9,
        }],
        start: START,
    };
    let metric = Metric {
        summary: Some(summary),
        ..Metric::default()
    };
    MetricFamily {
        unit: "kilograms".to_owned(),
        ..family("mill_sack_kilograms", 2, vec![metric])
    }
}

fn histogram(name: &str, kind: i32, histogram: Histogram) -> MetricFamily {
    let metric = Metric {
        histogram: Some(histogram),
        ..Metric::default()
    };
    family(name, kind, vec![metric])
}

fn classic() -> Histogram {
    let bucket = |count, bound| Bucket {
        count,
        bound,
        ..Bucket::default()
    };
    let mut slow = bucket(5, 1.0);
    slow.exemplar = Some(exemplar("r-9", 0.75, 1_700_000_000));
    Histogram {
        count: 6,
        sum: 9.25,
        bucket: vec![bucket(2, 0.5), slow],
        start: START,
        ..Histogram::default()
    }
}

/// Returns the histogram of [`classic`] with exponential buckets in addition.
fn native() -> Histogram {
    let span = |offset, length| BucketSpan { offset, length };
    Histogram {
        zero_threshold: 0.001,
        zero_count: 1,
        positive_span: vec![span(-1, 2), span(1, 1)],
        // The buckets (0.25, 0.5], (0.5, 1] and (2, 4] have 1, 3 and 1 observations.
        positive_delta: vec![1, 2, -2],
        exemplars: vec![exemplar("r-9", 3.75, 1_700_000_000)],
        ..classic()
    }
}

/// Returns a gauge histogram with fractional counts and only negative buckets.
fn float() -> Histogram {
    Histogram {
        count_float: 2.5,
        sum: -3.0,
        schema: 1,
        negative_span: vec![BucketSpan {
            offset: 0,
            length: 1,
        }],
        negative_count: vec![2.5],
        ..Histogram::default()
    }
}

#[test]
fn the_stored_page_matches_its_description() {
    let mut page = Vec::new();
    for family in [
        counter(),
        gauge(),
        summary(),
        histogram("mill_grind_seconds", 4, classic()),
        histogram("mill_lift_seconds", 4, native()),
        histogram("mill_drift_metres", 5, float()),
    ] {
        family.encode_length_delimited(&mut page).unwrap();
    }
    let file = testdata::own("exposition/protobuf.pb");
    if std::env::var_os("UPDATE_EXPECT").is_some() {
        std::fs::write(&file, &page).unwrap();
    }
    assert_eq!(std::fs::read(file).unwrap(), page);
}
