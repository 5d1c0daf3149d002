//! Pleiades and Prometheus scrape the same fleet with explicit timestamps and return identical query results.
//!
//! Debian has Prometheus 2.42, while Pleiades behaves like 3.x. The queries avoid two differences: 3.x excludes a sample at
//! the start of a range, and it compensates rounding errors in sums of fractions.
use loadtest::compare;
use model::Millis;

use crate::support::{SteppedFleet, pleiades, prometheus};

const QUERIES: &str = r#"
count by (job) ({__name__=~"app_.+"})
app_http_requests_total
rate(app_http_requests_total[9s])
irate(app_http_requests_total[9s])
increase(app_http_request_duration_seconds_count[9s])
sum by (handler) (app_http_requests_total{code="200"})
sum without (shard) (app_http_entries)
min by (state) (app_http_entries)
max_over_time(app_grpc_load_ratio[7s])
count_over_time(app_queue_temperature_celsius[7s])
delta(app_grpc_load_ratio[5s] offset 2s)
topk(3, app_http_entries)
quantile by (state) (0.75, app_http_entries)
app_http_entries > bool 100 and app_http_entries < 5000
label_replace(app_db_limit, "node", "$1", "zone", "eu-central-(.*)")
absent(app_nothing_at_all)
count_values("value", app_db_limit)
sort_desc(sum by (instance) (app_http_entries))
resets(app_cache_busy_seconds_total[9s])
histogram_quantile(0.9, app_http_request_duration_seconds_bucket)
"#;

#[tokio::test(flavor = "multi_thread")]
async fn pleiades_returns_the_same_results_as_prometheus() {
    let folder = tempfile::tempdir().unwrap();
    let fleet = SteppedFleet::start(11).await;
    let (_ours, ours) = pleiades(&folder.path().join("ours"), &fleet.job).await;
    let (_theirs, theirs) = prometheus(&folder.path().join("theirs"), &fleet.job).await;
    let last = fleet.play([&ours, &theirs], 6).await;

    let queries = folder.path().join("queries");
    std::fs::write(&queries, QUERIES).unwrap();
    let compared = compare::run(compare::Args {
        left: ours.url().parse().unwrap(),
        right: theirs.url().parse().unwrap(),
        queries: Some(queries),
        // Between two timestamps, like all steps of the range.
        time: (last - Millis::new(700)).as_seconds(),
        range: Millis::from_seconds(8),
        step: SteppedFleet::GRID,
        without_labels: Vec::new(),
        show: 5,
    });
    assert!(compared.await.unwrap());
}
