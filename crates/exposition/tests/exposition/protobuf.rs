//! Tests protobuf pages that prost has encoded.
use expect_test::{Expect, expect};
use exposition::{Encoding, HistogramOptions, Item, SyntaxError, read_protobuf};
use model::Labels;
use proptest::prelude::*;
use prost::Message;

use crate::{client::*, show::show};

const NATIVE: HistogramOptions = HistogramOptions {
    native: true,
    always_classic: false,
    to_nhcb: false,
};

fn page(families: &[MetricFamily]) -> Vec<u8> {
    let mut page = Vec::new();
    for family in families {
        family.encode_length_delimited(&mut page).unwrap();
    }
    page
}

#[track_caller]
fn check(families: &[MetricFamily], options: HistogramOptions, expect: Expect) {
    expect.assert_eq(&show(&page(families), Encoding::Protobuf, options, false));
}

fn pair(name: &str, value: &str) -> LabelPair {
    LabelPair {
        name: name.to_owned(),
        value: value.to_owned(),
    }
}

fn at(millis: i64) -> Option<Time> {
    Some(Time {
        seconds: millis / 1000,
        nanos: (millis % 1000) as i32 * 1_000_000,
    })
}

fn exemplar(value: f64, time: Option<Time>) -> Exemplar {
    Exemplar {
        label: vec![pair("trace", "a\"b")],
        value,
        time,
    }
}

fn family(name: &str, kind: i32, metric: Metric) -> MetricFamily {
    MetricFamily {
        name: name.to_owned(),
        help: "Some help.".to_owned(),
        kind,
        metric: vec![metric],
        unit: String::new(),
    }
}

#[test]
fn counters_and_summaries_become_the_series_of_a_text_page() {
    let counter = Metric {
        label: vec![pair("a.b", "x\\\"\ny"), pair("none", "")],
        counter: Some(Counter {
            value: 1.5,
            exemplar: Some(exemplar(2.0, None)),
            start: at(12_345),
        }),
        timestamp_ms: 5000,
        ..Metric::default()
    };
    let summary = Metric {
        summary: Some(Summary {
            count: 3,
            sum: 4.5,
            quantile: vec![Quantile {
                quantile: 1.0,
                value: f64::NAN,
            }],
            start: at(1),
        }),
        ..Metric::default()
    };
    let mut counters = family("my.counter", 0, counter);
    counters.unit = "bytes".to_owned();
    let empty = MetricFamily::default();
    check(
        &[counters, empty, family("s", 2, summary)],
        NATIVE,
        expect![[r#"
            Help { metric: "my.counter", help: "Some help." }
            Unit { metric: "my.counter", unit: "bytes" }
            Type { metric: "my.counter", kind: Counter }
            {__name__="my.counter", "a.b"="x\\\"\ny"} 1.5 @5.000 since 12.345 # {trace="a\"b"} 2
            Help { metric: "s", help: "Some help." }
            Type { metric: "s", kind: Summary }
            {__name__="s_count"} 3 since 0.001
            {__name__="s_sum"} 4.5 since 0.001
            {__name__="s", quantile="1.0"} NaN since 0.001
        "#]],
    );
}

/// Returns a histogram with classic and native buckets.
fn classic_and_native() -> Histogram {
    Histogram {
        count: 5,
        sum: 18.5,
        schema: 1,
        zero_threshold: 0.001,
        zero_count: 1,
        positive_span: vec![
            BucketSpan {
                offset: -1,
                length: 2,
            },
            BucketSpan {
                offset: 3,
                length: 1,
            },
        ],
        positive_delta: vec![1, 1, -1],
        bucket: vec![
            Bucket {
                count: 2,
                bound: 1.0,
                exemplar: Some(exemplar(0.5, None)),
                ..Bucket::default()
            },
            Bucket {
                count: 4,
                bound: 1e6,
                exemplar: Some(exemplar(7.0, at(9000))),
                ..Bucket::default()
            },
        ],
        start: at(1000),
        ..Histogram::default()
    }
}

fn histogram(histogram: Histogram, kind: i32) -> MetricFamily {
    let metric = Metric {
        label: vec![pair("l", "v")],
        histogram: Some(histogram),
        ..Metric::default()
    };
    family("h", kind, metric)
}

#[test]
fn the_options_select_the_forms_of_a_histogram() {
    let families = [histogram(classic_and_native(), 4)];
    check(
        &families,
        HistogramOptions::default(),
        expect![[r#"
            Help { metric: "h", help: "Some help." }
            Type { metric: "h", kind: Histogram }
            {__name__="h_count", l="v"} 5 since 1.000
            {__name__="h_sum", l="v"} 18.5 since 1.000
            {__name__="h_bucket", l="v", le="1.0"} 2 since 1.000 # {trace="a\"b"} 0.5
            {__name__="h_bucket", l="v", le="1e+06"} 4 since 1.000 # {trace="a\"b"} 7 @9.000
            {__name__="h_bucket", l="v", le="+Inf"} 5 since 1.000
        "#]],
    );
    check(
        &families,
        NATIVE,
        expect![[r#"
            Help { metric: "h", help: "Some help." }
            Type { metric: "h", kind: Histogram }
            {__name__="h", l="v"} {count:5, sum:18.5, [-0.001,0.001]:1, (0.5,0.7071067811865475]:1, (0.7071067811865475,1]:2, (2.82842712474619,4]:1} since 1.000 # {trace="a\"b"} 7 @9.000
        "#]],
    );
    let always_classic = true;
    check(
        &families,
        HistogramOptions {
            always_classic,
            ..NATIVE
        },
        expect![[r#"
            Help { metric: "h", help: "Some help." }
            Type { metric: "h", kind: Histogram }
            {__name__="h", l="v"} {count:5, sum:18.5, [-0.001,0.001]:1, (0.5,0.7071067811865475]:1, (0.7071067811865475,1]:2, (2.82842712474619,4]:1} since 1.000 # {trace="a\"b"} 7 @9.000
            {__name__="h_count", l="v"} 5 since 1.000
            {__name__="h_sum", l="v"} 18.5 since 1.000
            {__name__="h_bucket", l="v", le="1.0"} 2 since 1.000 # {trace="a\"b"} 0.5
            {__name__="h_bucket", l="v", le="1e+06"} 4 since 1.000 # {trace="a\"b"} 7 @9.000
            {__name__="h_bucket", l="v", le="+Inf"} 5 since 1.000
        "#]],
    );
    let to_nhcb = HistogramOptions {
        to_nhcb: true,
        ..HistogramOptions::default()
    };
    check(
        &families,
        to_nhcb,
        expect![[r#"
            Help { metric: "h", help: "Some help." }
            Type { metric: "h", kind: Histogram }
            {__name__="h", l="v"} {count:5, sum:18.5, [-Inf,1]:2, (1,1e+06]:2, (1e+06,+Inf]:1} since 1.000 # {trace="a\"b"} 7 @9.000
        "#]],
    );
    let float = Histogram {
        count_float: 2.5,
        negative_span: vec![BucketSpan {
            offset: 0,
            length: 1,
        }],
        negative_count: vec![2.5],
        exemplars: vec![exemplar(1.0, None), exemplar(2.0, at(3))],
        ..Histogram::default()
    };
    check(
        &[histogram(float, 5)],
        NATIVE,
        expect![[r#"
            Help { metric: "h", help: "Some help." }
            Type { metric: "h", kind: GaugeHistogram }
            {__name__="h", l="v"} {count:2.5, sum:0, [-1,-0.5):2.5} # {trace="a\"b"} 2 @0.003
        "#]],
    );
}

#[test]
fn invalid_pages_have_the_error_messages_of_prometheus() {
    let check_changed = |change: fn(&mut MetricFamily), expect: Expect| {
        let mut family = histogram(classic_and_native(), 4);
        change(&mut family);
        check(&[family], NATIVE, expect);
    };
    check_changed(
        |f| f.name.clear(),
        expect!["error: invalid metric name: \n"],
    );
    check_changed(
        |f| f.kind = 6,
        expect![[r#"
            error: unknown metric type for metric "h": 6
        "#]],
    );
    check_changed(
        |f| f.metric[0].label[0].name.clear(),
        expect![[r#"
            Help { metric: "h", help: "Some help." }
            Type { metric: "h", kind: Histogram }
            {="v", __name__="h"} {count:5, sum:18.5, [-0.001,0.001]:1, (0.5,0.7071067811865475]:1, (0.7071067811865475,1]:2, (2.82842712474619,4]:1} since 1.000 # {trace="a\"b"} 7 @9.000
        "#]],
    );
    check_changed(
        |f| {
            let histogram = f.metric[0].histogram.as_mut().unwrap();
            histogram.positive_delta.pop();
        },
        expect![[r#"
            Help { metric: "h", help: "Some help." }
            Type { metric: "h", kind: Histogram }
            error: histogram "h": positive side: spans require 3 buckets, have 2
        "#]],
    );
    check_changed(
        |f| f.metric[0].histogram.as_mut().unwrap().count = 9,
        expect![[r#"
            Help { metric: "h", help: "Some help." }
            Type { metric: "h", kind: Histogram }
            error: 5 observations found in buckets, but the Count field is 9: histogram's observation count should equal the number of observations found in the buckets (in absence of NaN)
        "#]],
    );
    check_changed(
        |f| f.metric[0].histogram.as_mut().unwrap().schema = 9,
        expect![[r#"
            Help { metric: "h", help: "Some help." }
            Type { metric: "h", kind: Histogram }
            error: histogram has an invalid schema, which must be between -4 and 8 for exponential buckets, or -53 for custom buckets, got schema 9
        "#]],
    );
    let check_bytes = |bytes: &[u8], expect: Expect| {
        expect.assert_eq(&show(bytes, Encoding::Protobuf, NATIVE, false));
    };
    check_bytes(
        b"\xff\xff\xff\xff\xff\x01",
        expect![[r#"
        error: clientpb: invalid varint encountered
    "#]],
    );
    check_bytes(
        b"\x05\x0a",
        expect![[r#"
        error: clientpb: insufficient length of buffer, expected at least 6 bytes, got 2 bytes
    "#]],
    );
    check_bytes(
        b"\x02\x0a\x05",
        expect![[r#"
        error: unexpected EOF
    "#]],
    );
    check_bytes(
        b"\x02\x08\x05",
        expect![[r#"
        error: proto: wrong wireType = 0 for field Name
    "#]],
    );
    check_bytes(
        b"\x02\x0f\x05",
        expect![[r#"
        error: proto: illegal wireType 7
    "#]],
    );
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(256))]

    #[test]
    fn random_bytes_never_cause_a_panic(bytes: Vec<u8>) {
        show(&bytes, Encoding::Protobuf, NATIVE, false);
        // The same bytes as a message of the right length.
        let mut page = vec![bytes.len() as u8];
        page.extend(&bytes[..bytes.len().min(127)]);
        page[0] = (page.len() - 1) as u8;
        show(&page, Encoding::Protobuf, NATIVE, false);
    }

    #[test]
    fn a_corrupted_page_never_causes_a_panic(at: usize, byte: u8, length: usize) {
    let mut page = page(&[histogram(classic_and_native(), 4)]);
        let at = at % page.len();
        page[at] = byte;
        page.truncate(length % 256 + 1);
        let options = HistogramOptions { always_classic: true, ..NATIVE };
        show(&page, Encoding::Protobuf, options, false);
    }

    #[test]
    fn labels_with_special_characters_are_preserved(name in "[^\0]{1,8}", label in "[^\0]{1,8}", value in "\\PC{1,8}|[\\\\\"\n]{1,4}") {
        prop_assume!(label != "__name__");
        let metric = Metric {
            label: vec![pair(&label, &value)],
            gauge: Some(Gauge { value: 1.0 }),
            ..Metric::default()
        };
        let mut labels = Vec::new();
        read_protobuf(&page(&[family(&name, 1, metric)]), NATIVE, |item| {
            if let Item::Sample(sample) = item {
                labels.push(sample.series.labels().unwrap());
            }
            Ok::<(), SyntaxError>(())
        }).unwrap();
        let expected = Labels::from_pairs([("__name__", &*name), (&*label, &*value)]);
        prop_assert_eq!(labels, [expected]);
    }
}
