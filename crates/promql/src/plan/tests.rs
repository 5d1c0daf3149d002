//! The selections of plans.
use std::num::NonZeroU64;

use expect_test::{Expect, expect};
use model::{Steps, TimeRange, Timestamp};

use super::{QueryOptions, plan};
use crate::{Options, parse_with, source::Selection};

/// Returns the selections of `query` for a range query from 1000 s to 1100 s.
fn selections(query: &str, options: &QueryOptions) -> Vec<Selection> {
    let seconds = |s: i64| Timestamp::from_millis(s * 1000);
    let steps = Steps::Range {
        range: TimeRange::new(seconds(1000), seconds(1100)).unwrap(),
        step: NonZeroU64::new(30_000).unwrap(),
    };
    let expr = parse_with(query, Options::ALL).unwrap();
    plan(&expr, steps, options).unwrap().selections
}

#[track_caller]
fn check(query: &str, expected: Expect) {
    let selections: String = selections(query, &QueryOptions::default())
        .iter()
        .map(|s| {
            let (start, end) = (s.range.start(), s.range.end());
            format!("{:?} {start} to {end}\n", s.matchers)
        })
        .collect();
    expected.assert_eq(&selections);
}

#[test]
fn ranges_and_lookbacks_exclude_their_start() {
    check(
        "x",
        expect![[r#"
            [__name__="x"] 700.001 to 1090.000
        "#]],
    );
    check(
        "rate(x[1m] offset 10s)",
        expect![[r#"
            [__name__="x"] 930.001 to 1080.000
        "#]],
    );
}

#[test]
fn the_at_modifier_selects_one_window() {
    check(
        "x @ 500 + x @ end() + sum_over_time(x[1m] @ start())",
        expect![[r#"
            [__name__="x"] 200.001 to 500.000
            [__name__="x"] 800.001 to 1100.000
            [__name__="x"] 940.001 to 1000.000
        "#]],
    );
}

#[test]
fn subqueries_select_samples_from_their_first_step_on() {
    check(
        "max_over_time(rate(x[30s])[2m:50s] offset 1m)",
        expect![[r#"
            [__name__="x"] 820.001 to 1030.000
        "#]],
    );
    check(
        "max_over_time(x[2m:50s] @ 600)",
        expect![[r#"
            [__name__="x"] 200.001 to 600.000
        "#]],
    );
}

#[test]
fn equal_selections_are_fetched_once() {
    check(
        "x / x + rate(x[5m])",
        expect![[r#"
            [__name__="x"] 700.001 to 1090.000
        "#]],
    );
}

#[test]
fn selections_have_windows_if_all_their_selectors_accept_thinned_series() {
    let describe = |query: &str| {
        let windows = |selection: &Selection| match selection.windows {
            Some(w) => format!(
                "{:?} of {} ms until {} + {} ms * 0..{}",
                w.statistic,
                w.width.as_millis(),
                w.first_end,
                w.step.as_millis(),
                w.n_steps
            ),
            None => "raw".to_owned(),
        };
        let all = selections(query, &QueryOptions::default());
        let all: Vec<String> = all.iter().map(windows).collect();
        format!("{query}: {}\n", all.join(", "))
    };
    let queries = [
        "timestamp(x)",
        "rate(x[1m] offset 10s)",
        "irate(x[1m] @ 500)",
        "absent_over_time(x[1m])",
        "max_over_time(changes(x[30s])[2m:50s] offset 1m)",
        "sum_over_time(x[5m]) / count_over_time(x[5m]) - x",
        "max_over_time(x[1m]) - min_over_time(x[1m])",
        "rate(x[1m]) + deriv(x[1m])",
        "x + last_over_time(x[1ms:10s])",
        "ts_of_max_over_time(x[1m])",
        "rate(x[1m] anchored) + y smoothed",
        "info(x)",
    ];
    expect![[r#"
        timestamp(x): Last of 300000 ms until 1000.000 + 30000 ms * 0..4
        rate(x[1m] offset 10s): Resets of 60000 ms until 990.000 + 30000 ms * 0..4
        irate(x[1m] @ 500): LastTwo of 60000 ms until 500.000 + 1 ms * 0..1
        absent_over_time(x[1m]): Count of 60000 ms until 1000.000 + 30000 ms * 0..4
        max_over_time(changes(x[30s])[2m:50s] offset 1m): Changes of 30000 ms until 850.000 + 50000 ms * 0..4
        sum_over_time(x[5m]) / count_over_time(x[5m]) - x: Sum of 300000 ms until 1000.000 + 30000 ms * 0..4
        max_over_time(x[1m]) - min_over_time(x[1m]): raw
        rate(x[1m]) + deriv(x[1m]): raw
        x + last_over_time(x[1ms:10s]): raw
        ts_of_max_over_time(x[1m]): raw
        rate(x[1m] anchored) + y smoothed: raw, raw
        info(x): Last of 300000 ms until 1000.000 + 30000 ms * 0..4, raw
    "#]].assert_eq(&queries.map(describe).concat());
    let options = QueryOptions {
        per_step_stats: true,
        ..QueryOptions::default()
    };
    assert_eq!(selections("x", &options)[0].windows, None);
}

#[test]
fn range_functions_and_selectors_are_cut_if_their_result_is_smaller_than_their_samples() {
    let cuts = |text: &'static str| {
        let (expr, at) = (crate::parse(text).unwrap(), Timestamp::from_millis(0));
        let plan = plan(&expr, Steps::Instant(at), &QueryOptions::default()).unwrap();
        let cuts = plan.cuts_of(0).into_iter();
        Vec::from_iter(cuts.map(|cut| (cut, &text[plan.cuts[cut].span()])))
    };
    assert_eq!(cuts("sort(+deriv(a[1h]))"), [(0, "deriv(a[1h])")]);
    assert_eq!(cuts("sum(deriv(a[1h]))"), [(0, "sum(deriv(a[1h]))")]);
    assert_eq!(
        cuts("deriv(a[1h]) / max(deriv(a[1h]))"),
        [(0, "max(deriv(a[1h]))"), (1, "deriv(a[1h])")]
    );
    assert_eq!(cuts("max_over_time(a[1h]) - min_over_time(a[1h])").len(), 2);
    assert_eq!(cuts("sort(rate(a[1m]))"), [(0, "rate(a[1m])")]);
    assert_eq!(cuts("rate(a[1m]) > 1"), [(1, "rate(a[1m]) > 1")]);
    assert_eq!(
        cuts("max_over_time(rate(a[1h])[1h:10m])"),
        [(0, "rate(a[1h])")]
    );
    assert_eq!(cuts("a and b"), [(0, "a")]);
    assert_eq!(cuts("max_over_time(a[10m:1m])"), [(0, "a")]);
    assert_eq!(cuts("a > 1"), [(0, "a > 1")]);
    for text in [
        "a and a",
        "timestamp(a)",
        "max_over_time(a[1h:1m])",
        "max_over_time(deriv(a[1m])[1h:1m])",
        "max_over_time(rate(a[1h])[10h:10m])",
        "deriv(a[1h:1m])",
    ] {
        assert_eq!(cuts(text), [], "{text}");
    }
}

#[test]
fn joins_are_cut_if_they_match_on_the_instance() {
    let sides = |text| {
        let (expr, at) = (crate::parse(text).unwrap(), Timestamp::from_millis(0));
        let plan = plan(&expr, Steps::Instant(at), &QueryOptions::default()).unwrap();
        let mut cuts = plan.cuts_of(0);
        cuts.retain(|cut| !matches!(plan.cuts[*cut].op, super::CutOp::Select(_)));
        (plan.sides_of(0), cuts)
    };
    assert_eq!(sides("sum(a + b * c)"), (vec![0, 1, 2], vec![0]));
    assert_eq!(
        sides("max(a * on (job, instance) group_left b)"),
        (vec![0, 1], vec![0])
    );
    assert_eq!(
        sides("sum(rate(a[5m]) + b) / sum(c)"),
        (vec![0, 1], vec![2])
    );
    assert_eq!(sides("sum(deriv(a[1h]) + b)"), (vec![0], vec![0]));
    for text in [
        "a + b",
        "sum(a + a)",
        "sum(a + b) / b",
        "sum(a + on (job) b)",
        "sum(a + ignoring (instance) b)",
    ] {
        assert_eq!(sides(text), (vec![0], vec![]), "{text}");
    }
}
