//! Two real Prometheus servers scrape a fleet and store exactly the samples that it computes.
//!
//! The test is skipped if `prometheus` is not installed.
use harness::{Query, Series};
use loadtest::{
    compare::{BUILT_IN, differences},
    fleet::Fleet,
};
use model::{Labels, Millis, Timestamp};

use crate::support::{SteppedFleet, labels, prometheus};

/// Returns the series of a target at `at`, as the query API returns them without `job` and `instance`.
fn expected(fleet: &Fleet, target: usize, at: Timestamp) -> Vec<(Labels, f64)> {
    let mut page = Vec::new();
    fleet.write_page(target, at, &mut page);
    let parser = exposition::Parser::new(&page, exposition::Format::Text);
    let mut series: Vec<(Labels, f64)> = parser
        .filter_map(|entry| match entry.unwrap() {
            exposition::Entry::Series(series) => {
                // Prometheus 2.42 does not normalize `le`.
                let kind = model::MetricType::Unknown;
                let series = exposition::Series { kind, ..series };
                Some((series.labels().unwrap(), series.value))
            }
            _ => None,
        })
        .collect();
    series.sort_by(|a, b| a.0.cmp(&b.0));
    series
}

/// Returns the labels without `job` and `instance`, and the values, of a query result.
fn parse_result(series: &[Series]) -> Vec<(Labels, f64)> {
    let parse = |series: &Series| {
        let labels = labels(series).without("job").without("instance");
        (labels, series.samples[0].1.parse().unwrap())
    };
    let mut series: Vec<(Labels, f64)> = series.iter().map(parse).collect();
    series.sort_by(|a, b| a.0.cmp(&b.0));
    series
}

#[tokio::test(flavor = "multi_thread")]
async fn two_servers_store_exactly_the_samples_of_the_fleet() {
    let folder = tempfile::tempdir().unwrap();
    let stepped = SteppedFleet::start(7).await;
    let (_left, left) = prometheus(&folder.path().join("left"), &stepped.job).await;
    let (_right, right) = prometheus(&folder.path().join("right"), &stepped.job).await;
    let last = stepped.play([&left, &right], 3).await;
    let first = last - SteppedFleet::GRID - SteppedFleet::GRID;

    for target in 0..SteppedFleet::TARGETS {
        let text = format!("{{__name__=~\"app_.+\",instance=\"target-{target}\"}}");
        let stored = parse_result(&left.query(&text, Some(last.as_seconds())).await.unwrap());
        assert_eq!(stored, expected(&stepped.fleet, target, last));
    }
    // `up` has the scrape times of each server, so it is not compared.
    let queries = folder.path().join("queries");
    std::fs::write(&queries, BUILT_IN.replace("\nup\n", "\n")).unwrap();
    let compare = loadtest::compare::Args {
        left: left.url().parse().unwrap(),
        right: right.url().parse().unwrap(),
        queries: Some(queries),
        time: last.as_seconds(),
        range: last - first,
        step: Millis::from_seconds(1),
        without_labels: Vec::new(),
        show: 5,
    };
    assert!(loadtest::compare::run(compare.clone()).await.unwrap());
    // Results at different times must be reported as different.
    let query = |end: Timestamp| Query {
        text: "sum(app_http_entries)".to_owned(),
        end: end.as_seconds(),
        range: None,
    };
    let early = left.answer(&query(first)).await.unwrap();
    let late = right.answer(&query(last)).await.unwrap();
    let differences = differences(&query(last), &early, &late, &[]);
    assert_eq!(differences.len(), 2, "{early} {late}");
}
