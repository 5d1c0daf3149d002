//! Queries over a few series, for behavior that the conformance scripts do not cover.
use std::{
    num::{NonZeroU64, NonZeroUsize},
    sync::Arc,
};

use expect_test::{Expect, expect};
use model::{Labels, Matcher, STALE_NAN, Sample, Series, Steps, TimeRange, Timestamp, Value};

use crate::{
    Check, EvalError, Evaluation, Options, Plan, QueryOptions, QueryValue, VectorSample, evaluate,
    parse_with, plan,
    source::{MemorySource, Selection},
};

mod profile;
mod range_matches_instants;
mod sample_stats;
mod short_lives;

/// Returns a series with the labels of `selector` and one sample per minute.
fn series(selector: &str, values: &[f64]) -> Series {
    let matchers = crate::parse_selector(selector).unwrap();
    let labels = matchers.iter().map(|m| (m.name(), m.value())).collect();
    let samples = values.iter().enumerate().map(|(i, value)| Sample {
        at: minute(i as i64),
        value: *value,
    });
    Series::from_samples(labels, samples.collect())
}

fn minute(n: i64) -> Timestamp {
    Timestamp::from_millis(n * 60_000)
}

/// Returns the step of an instant query at minute `n`.
fn at(n: i64) -> Steps {
    Steps::Instant(minute(n))
}

/// Returns the steps of a range query, one per minute from 0 to `n`.
fn minutes(n: i64) -> Steps {
    Steps::Range {
        range: TimeRange::new(minute(0), minute(n)).unwrap(),
        step: NonZeroU64::new(60_000).unwrap(),
    }
}

/// Evaluates a query over the samples of `store` that its plan selects.
fn query_with(
    store: &[Series],
    query: &str,
    steps: Steps,
    options: &QueryOptions,
    check: &Check<'_>,
) -> Result<Evaluation, EvalError> {
    let expr = parse_with(query, Options::ALL).unwrap();
    let plan = plan(&expr, steps, options)?;
    evaluate(&plan, &source_of(store, &plan), check)
}

/// Returns the samples of `store` that `plan` selects.
fn source_of(store: &[Series], plan: &Plan) -> MemorySource {
    let fetch = |selection: &Selection| {
        store
            .iter()
            .filter(|series| Matcher::all_match(&selection.matchers, &series.labels))
            .map(|series| {
                let is_selected = |sample: &&Sample| selection.range.contains(sample.at);
                let samples = series.samples.iter().filter(is_selected).copied().collect();
                Arc::new(Series::from_samples(series.labels.clone(), samples))
            })
            .collect()
    };
    MemorySource {
        selections: plan.selections.iter().map(fetch).collect(),
    }
}

fn query(store: &[Series], query: &str, steps: Steps) -> Result<Evaluation, EvalError> {
    query_with(store, query, steps, &QueryOptions::default(), &|_| Ok(()))
}

fn float_sample(sample: &VectorSample) -> Sample {
    let Value::Float(value) = sample.value else {
        panic!("not a float: {sample:?}");
    };
    Sample {
        at: sample.at,
        value,
    }
}

/// Formats a series as its labels and a list of `value@seconds`.
fn format_series(labels: &Labels, samples: &[Sample]) -> String {
    let values: Vec<String> = samples
        .iter()
        .map(|s| format!("{}@{}", s.value, s.at.as_seconds()))
        .collect();
    format!("{labels} {}\n", values.join(" "))
}

/// Compares the result and the annotations, or the error, with `expected`.
#[track_caller]
fn check(store: &[Series], text: &str, steps: Steps, expected: Expect) {
    let actual = match query(store, text, steps) {
        Err(error) => format!("{error}\n"),
        Ok(Evaluation {
            value, annotations, ..
        }) => {
            let mut actual = match value {
                QueryValue::Scalar(sample) => format!("{}\n", sample.value),
                QueryValue::String { text, .. } => format!("{text:?}\n"),
                QueryValue::Vector(list) => list
                    .iter()
                    .map(|s| format_series(&s.labels, &[float_sample(s)]))
                    .collect(),
                QueryValue::Matrix(list) => list
                    .iter()
                    .map(|s| format_series(&s.labels, &s.samples))
                    .collect(),
            };
            for annotation in annotations.iter() {
                actual.push_str(&annotation.render(text));
                actual.push('\n');
            }
            actual
        }
    };
    expected.assert_eq(&actual);
}

fn store() -> Vec<Series> {
    vec![
        series(r#"a{x="1"}"#, &[0.0, 60.0, 120.0, 180.0]),
        series(r#"a{x="2"}"#, &[5.0, 4.0, STALE_NAN, 3.0]),
        series(r#"b{x="1"}"#, &[1.0, 2.0, 3.0, 4.0]),
    ]
}

#[test]
fn a_stale_series_has_no_value_until_its_next_sample() {
    check(
        &store(),
        r#"a{x="2"}"#,
        minutes(4),
        expect![[r#"
            {__name__="a", x="2"} 5@0 4@60 3@180 3@240
        "#]],
    );
}

#[test]
fn the_lookback_excludes_its_start() {
    check(&store(), r#"b"#, at(8), expect![[""]]);
    check(
        &store(),
        r#"b"#,
        Steps::Instant(Timestamp::from_millis(8 * 60_000 - 1)),
        expect![[r#"
            {__name__="b", x="1"} 4@479.999
        "#]],
    );
}

#[test]
fn rate_extrapolates_and_annotates_metrics_without_a_counter_name() {
    check(
        &store(),
        r#"rate(a{x="1"}[2m])"#,
        at(3),
        expect![[r#"
            {x="1"} 1@180
            PromQL info: metric might not be a counter, name does not end in _total/_sum/_count/_bucket: "a" (1:6)
        "#]],
    );
}

#[test]
fn with_metadata_labels_rate_annotates_metrics_without_a_counter_type() {
    let store = [
        series(
            r#"{__name__="a", __type__="counter", x="1"}"#,
            &[1.0, 2.0, 3.0],
        ),
        series(
            r#"{__name__="b_total", __type__="gauge", x="2"}"#,
            &[1.0, 2.0, 3.0],
        ),
        series(r#"{__name__="c_total", x="3"}"#, &[1.0, 2.0, 3.0]),
    ];
    let options = QueryOptions {
        metadata_labels: true,
        ..QueryOptions::default()
    };
    let infos = |query: &str| {
        let evaluation = query_with(&store, query, at(2), &options, &|_| Ok(())).unwrap();
        evaluation.annotations.infos(query).join("\n")
    };
    expect![[r#"
        PromQL info: metric might not be a counter, __type__ label is not set to "counter" or "histogram", got "gauge": "b_total" (1:10)
        PromQL info: metric might not be a counter, __type__ label is not set to "counter" or "histogram", got "": "c_total" (1:10)"#]]
    .assert_eq(&infos(r#"sum(rate({__name__=~".+"}[2m]))"#));
    expect![[""]].assert_eq(&infos("rate(a[2m])"));
}

#[test]
fn series_that_become_equal_at_the_same_step_are_an_error() {
    for text in [r#"{x="1"} * 2"#, r#"rate({x="1"}[5m])"#] {
        let error = query(&store(), text, at(1)).unwrap_err();
        assert_eq!(error, EvalError::DuplicateLabelset);
    }
}

#[test]
fn series_that_become_equal_at_different_steps_are_merged() {
    let mut later = series("b", &[7.0]);
    later.samples[0].at = minute(1);
    check(
        &[series("a", &[1.0, STALE_NAN]), later],
        r#"-{__name__=~"a|b"}"#,
        minutes(2),
        expect![[r#"
            {} -1@0 -7@60 -7@120
        "#]],
    );
}

#[test]
fn duplicate_series_of_a_match_group_are_reported_in_order() {
    check(
        &store(),
        "b / on () a",
        at(1),
        expect![[r#"
            found duplicate series for the match group {} on the right hand-side of the operation: [{__name__="a", x="1"}, {__name__="a", x="2"}];many-to-many matching not allowed: matching labels must be unique on one side
        "#]],
    );
    check(
        &store(),
        "a / on () b",
        at(1),
        expect![[r#"
            multiple matches for labels: many-to-one matching must be explicit (group_left/group_right)
        "#]],
    );
}

#[test]
fn duplicate_series_are_ignored_if_the_other_side_is_empty() {
    check(&store(), "nothing / on () a", at(1), expect![[""]]);
}

#[test]
fn a_constant_expression_has_the_same_value_at_every_step() {
    check(
        &store(),
        "b @ 60 + b",
        minutes(2),
        expect![[r#"
            {x="1"} 3@0 4@60 5@120
        "#]],
    );
}

#[test]
fn the_points_of_a_subquery_are_aligned_to_its_step() {
    check(
        &store(),
        "sum_over_time(b[90s:30s] @ 100)",
        at(9),
        expect![[r#"
            {x="1"} 5@540
        "#]],
    );
}

#[test]
fn an_instant_query_keeps_the_order_of_sorted_vectors() {
    check(
        &store(),
        "topk(2, {x=~'.+'}) * 1",
        at(1),
        expect![[r#"
            {x="1"} 60@60
            {x="2"} 4@60
        "#]],
    );
    check(
        &store(),
        "sort_desc(sum by (x) (a))",
        at(1),
        expect![[r#"
            {x="1"} 60@60
            {x="2"} 4@60
        "#]],
    );
}

#[test]
fn a_range_selector_returns_its_samples() {
    check(
        &store(),
        "a[3m]",
        at(3),
        expect![[r#"
            {__name__="a", x="1"} 60@60 120@120 180@180
            {__name__="a", x="2"} 4@60 3@180
        "#]],
    );
}

#[test]
fn a_query_fails_above_the_sample_limit() {
    let options = QueryOptions {
        max_samples: 5,
        ..QueryOptions::default()
    };
    let query = |query| query_with(&store(), query, minutes(3), &options, &|_| Ok(()));
    assert!(query("b").is_ok());
    assert_eq!(query("a").unwrap_err(), EvalError::TooManySamples);
    assert_eq!(
        query("quantile(0.5, a)").unwrap_err(),
        EvalError::TooManySamples
    );
}

#[test]
fn the_sample_limit_counts_what_is_held_at_once() {
    let values: Vec<f64> = (0..10).map(f64::from).collect();
    let store: Vec<Series> = (0..100)
        .map(|i| series(&format!("m{{i=\"{i}\"}}"), &values))
        .collect();
    let options = QueryOptions {
        max_samples: 150,
        ..QueryOptions::default()
    };
    let query = |query| query_with(&store, query, minutes(9), &options, &|_| Ok(()));
    for text in [
        "sum(m)",
        "avg(rate(m[5m]))",
        "sum(clamp(m > 5, 1, 0))",
        "count(m @ 60)",
        "max(max_over_time(m[5m:1m]))",
        "topk(1, m)",
        r#"count_values("v", m)"#,
        "count(m unless m > 1)",
        "count(limit_ratio(0.5, m))",
        "absent(m)",
        "scalar(m)",
    ] {
        assert!(query(text).is_ok(), "{text}");
    }
    for text in [
        "count(sum by (i) (m))",
        "count(topk by (i) (1, m))",
        r#"count(count_values by (i) ("v", m))"#,
        r#"count(label_replace(m, "a", "b", "", ""))"#,
        "count(m + m)",
        "rate(m[5m])",
    ] {
        assert_eq!(
            query(text).unwrap_err(),
            EvalError::TooManySamples,
            "{text}"
        );
    }
}

#[test]
fn a_query_can_be_canceled() {
    let canceled = &|_| Err(EvalError::Canceled);
    let result = query_with(&store(), "b", at(1), &QueryOptions::default(), canceled);
    assert_eq!(result.unwrap_err(), EvalError::Canceled);
}

#[test]
fn memory_is_checked_before_values_are_allocated() {
    let within = |limit: usize| {
        move |n_bytes| {
            if n_bytes > limit {
                Err(EvalError::TooMuchMemory)
            } else {
                Ok(())
            }
        }
    };
    let long = format!(r#"label_replace(b, "l", "{}", "", "")"#, "x".repeat(1000));
    let joined = format!(r#"label_join({long}, "l", ""{})"#, r#", "l""#.repeat(200));
    let groups = "$1".repeat(200);
    let replaced = format!(r#"label_replace({long}, "l", "{groups}", "l", "(.*)")"#);
    for text in [
        joined.as_str(),
        replaced.as_str(),
        "count_over_time(vector(time() ^ time())[10h:1s])",
        "count_over_time(sum(b)[10h:1s])",
        "max_over_time(b[10h:1s])",
    ] {
        let options = QueryOptions::default();
        let query = |limit| query_with(&store(), text, at(1), &options, &within(limit));
        assert_eq!(query(500_000).unwrap_err(), EvalError::TooMuchMemory);
        assert!(query(1_000_000).is_ok(), "{text}");
    }
}

#[test]
fn invalid_arguments_are_errors() {
    for (text, expected) in [
        (
            r#"label_replace(b, "", "", "", "")"#,
            "invalid destination label name in label_replace(): ",
        ),
        (
            r#"label_replace(b, "x", "", "", "(")"#,
            "invalid regular expression in label_replace(): (",
        ),
        (r#"count_values("", b)"#, r#"invalid label name """#),
        ("topk(NaN, b)", "Parameter value is NaN"),
        ("topk(1e30, b)", "Scalar value 1e+30 overflows int64"),
        (
            "double_exponential_smoothing(b[5m], 2, 0.5)",
            "invalid smoothing factor. Expected: 0 < sf < 1, got: 2.000000",
        ),
    ] {
        let error = query(&store(), text, at(1)).unwrap_err();
        assert_eq!(error.to_string(), expected);
    }
    let error = query(&store(), "b[5m]", minutes(1)).unwrap_err();
    assert_eq!(
        error.to_string(),
        r#"invalid expression type "range vector" for range query, must be Scalar or instant Vector"#
    );
}

#[test]
fn the_result_does_not_depend_on_the_number_of_threads() {
    let store: Vec<Series> = (0..1800)
        .map(|n| {
            let values: Vec<f64> = (0..100).map(|i| f64::from((n * i) % 17)).collect();
            series(&format!(r#"m{{n="{n}", parity="{}"}}"#, n % 2), &values)
        })
        .collect();
    let query = |n_threads: usize, query: &str| {
        let options = QueryOptions {
            threads: NonZeroUsize::new(n_threads).unwrap(),
            ..QueryOptions::default()
        };
        query_with(&store, query, minutes(99), &options, &|_| Ok(()))
    };
    for text in [
        "m",
        "sum by (parity) (rate(m[5m]))",
        "topk(3, max_over_time(m[4m]))",
        "quantile_over_time(1.5, m[5m])",
        "double_exponential_smoothing(m[5m], 2, 0.5)",
    ] {
        assert_eq!(
            format!("{:?}", query(1, text)),
            format!("{:?}", query(4, text))
        );
    }
}

#[test]
fn topk_finds_the_best_of_many_series() {
    let store: Vec<Series> = (0..200)
        .map(|n| series(&format!(r#"m{{n="{n:03}"}}"#), &[f64::from(n * 7 % 200)]))
        .collect();
    let numbers = |text: &str| match query(&store, text, at(0)).unwrap().value {
        QueryValue::Vector(list) => list
            .iter()
            .map(|s| s.labels.value("n").to_owned())
            .collect::<Vec<_>>(),
        other => panic!("not a vector: {other:?}"),
    };
    // 7 n modulo 200 is 199, 198 and 197.
    assert_eq!(numbers("topk(3, m)"), ["057", "114", "171"]);
    assert_eq!(numbers("bottomk(2, m)"), ["000", "143"]);
    assert_eq!(numbers("topk(2, m * 0)"), ["000", "001"]);
    assert_eq!(numbers("limitk(2, m)"), ["000", "001"]);
    assert_eq!(numbers("topk(1e6, m)").len(), 200);
}
