//! Series that exist at few of the steps of a query.
use super::*;
use crate::{
    eval::{Evaluator, Grid},
    plan::tree::Root,
};

/// Returns a series for each of `n` pods, which start every 50 minutes in a shuffled order and live for 70.
fn pods(n: i64) -> Vec<Series> {
    let pod = |i: i64| {
        let values: Vec<f64> = (0..70).map(|t| (t * (i + 1)) as f64).collect();
        let mut pod = series(&format!(r#"m{{pod="{i}",le="+Inf"}}"#), &values);
        for sample in &mut pod.samples {
            sample.at = sample.at + model::Millis::from_seconds(i * 7 % n * 3000);
        }
        pod
    };
    (0..n).map(pod).collect()
}

const QUERIES: &[&str] = &[
    "m offset 3m",
    "m smoothed",
    "timestamp(-m)",
    "rate(m[5m])",
    "sum by (pod) (increase(m[5m] anchored))",
    "quantile by (pod) (0.5, m)",
    "topk by (pod) (1, m)",
    r#"count_values by (pod) ("v", m)"#,
    "m / on (pod) max_over_time(m[9m:2m])",
    "histogram_quantile(2, m)",
];

#[test]
fn columns_span_only_the_life_of_their_series() {
    let store = pods(10);
    for text in QUERIES {
        let (expr, options) = (
            parse_with(text, Options::ALL).unwrap(),
            QueryOptions::default(),
        );
        let plan = plan(&expr, minutes(600), &options).unwrap();
        let Root::Vector(op) = &plan.root else {
            panic!("{text} is no vector");
        };
        let (source, grid) = (source_of(&store, &plan), Grid::of(plan.steps, &options));
        let mut longest = 0;
        let evaluator = Evaluator::new(&plan, grid, &source, &|_| Ok(()), None);
        let sink = &mut |series: crate::eval::EvalSeries| {
            longest = longest.max(series.column.all_floats().items().len());
            Ok(())
        };
        evaluator.vector(op, grid, sink).unwrap();
        assert!((1..=80).contains(&longest), "{text}: {longest}");
    }
}

#[test]
fn each_step_has_the_result_of_an_instant_query() {
    let store = pods(4);
    let overlapping = [
        "sum(rate(m[5m]))",
        "quantile(0.3, m)",
        "topk(1, m)",
        "m and on () m > 100",
        "absent(m > 60)",
    ];
    for text in QUERIES.iter().chain(&overlapping) {
        let QueryValue::Matrix(all) = query(&store, text, minutes(240)).unwrap().value else {
            panic!("a range query returns a matrix");
        };
        for n in 0..=240 {
            let QueryValue::Vector(expected) = query(&store, text, at(n)).unwrap().value else {
                panic!("{text} is no vector");
            };
            let mut expected: Vec<_> = expected
                .iter()
                .map(|s| (&s.labels, float_sample(s)))
                .collect();
            expected.sort_by_key(|(labels, _)| *labels);
            let got = all.iter().filter_map(|series| {
                let sample = series.samples.iter().find(|s| s.at == minute(n))?;
                Some((&series.labels, *sample))
            });
            assert_eq!(got.collect::<Vec<_>>(), expected, "{text} at {n}");
        }
    }
}
