//! Limits for new series, for the memory of scrapes, and for the size of messages.
use ingester::Limits;
use model::Matcher;
use proto::v1;

use crate::harness;
use crate::harness::{Harness, seconds, target};

const CONFIG: &str = "scrape_configs: [{job_name: a}, {job_name: b}]";

fn page(pods: std::ops::Range<u32>) -> String {
    pods.map(|pod| format!("m{{pod=\"{pod}\"}} 1\n")).collect()
}

/// Returns the pods with a sample in the newest row of their target.
async fn pods(harness: &Harness) -> Vec<u32> {
    let groups = harness.select(&[Matcher::equal("__name__", "m")]).await;
    let mut pods = Vec::new();
    for group in groups {
        let newest = group.rows.len() as u32 - 1;
        let present = group
            .series
            .iter()
            .filter(|s| s.rows.last() == Some(newest));
        pods.extend(present.map(|s| s.labels.get("pod").unwrap().parse::<u32>().unwrap()));
    }
    pods.sort_unstable();
    pods
}

/// Returns the number of rejected series in the metrics.
async fn n_rejected(harness: &Harness, reason: &str) -> u64 {
    let page = harness.page("/metrics").await;
    let name = format!("pleiades_ingester_refused_series_total{{reason=\"{reason}\"}} ");
    let mut lines = page.lines().filter_map(|line| line.strip_prefix(&name));
    lines.next().expect(&name).parse().unwrap()
}

#[tokio::test(start_paused = true)]
async fn new_series_are_rejected_while_too_many_are_active() {
    // The five synthetic series count too.
    let limits = Limits {
        max_active_series: 5 + 4,
        ..Limits::default()
    };
    let harness =
        Harness::running_with_limits(limits, None, CONFIG, vec![target("a", "/metrics")]).await;
    harness.exporter.page("/metrics", page(0..3));
    seconds(25).await;
    assert_eq!(pods(&harness).await, [0, 1, 2]);
    assert_eq!(harness.error_after(0).await, "");
    harness.exporter.page("/metrics", page(0..9));
    let error = harness.error_after(10).await;
    let text =
        "5 new series were rejected: 9 series are active, the limit of --limits.max-active-series";
    assert_eq!(error, text);
    assert_eq!(pods(&harness).await, [0, 1, 2, 3]);
    assert_eq!(n_rejected(&harness, "max_active_series").await, 5);
    let health = harness.targets().await[0].health();
    assert_eq!(health, v1::target_status::Health::Up);
    assert_eq!(harness.values("up").await.last(), Some(&1.0));
    // Rejected series are admitted when fewer series are active, even if their lines do not change.
    harness.exporter.page("/metrics", page(2..9));
    seconds(40).await;
    assert_eq!(pods(&harness).await.len(), 4);
    assert_eq!(pods(&harness).await[..2], [2, 3]);
}

#[tokio::test(start_paused = true)]
async fn the_limit_of_one_job_does_not_affect_other_jobs() {
    let limits = Limits {
        max_active_series_per_job: 5 + 3,
        max_new_series_per_minute: 1000,
        ..Limits::default()
    };
    let targets = vec![target("a", "/a"), target("b", "/b")];
    let harness = Harness::running_with_limits(limits, None, CONFIG, targets).await;
    harness.exporter.page("/a", page(0..2));
    harness.exporter.page("/b", page(100..102));
    seconds(25).await;
    harness.exporter.page("/a", page(0..50));
    harness.exporter.page("/b", page(100..103));
    seconds(30).await;
    assert_eq!(pods(&harness).await, [0, 1, 2, 100, 101, 102]);
    assert!(n_rejected(&harness, "max_active_series_per_job").await >= 47);
}

#[tokio::test(start_paused = true)]
async fn pushed_series_are_rejected_with_a_reason() {
    let limits = Limits {
        max_length_label_value: 5,
        ..Limits::default()
    };
    let harness = Harness::running_with_limits(limits, None, CONFIG, vec![]).await;
    seconds(1).await;
    let series = |value: &str| v1::PushedSeries {
        labels: Some((&model::Labels::from_pairs([("__name__", "p"), ("x", value)])).into()),
        times_millis: vec![harness.now().as_millis()],
        values: vec![1.0],
        beside: None,
        exemplars: vec![],
    };
    let request = v1::WriteRequest {
        series: vec![series("short"), series("too long")],
        version: u64::MAX,
        ..v1::WriteRequest::default()
    };
    let response = harness.client().write(request).await.unwrap().into_inner();
    assert_eq!(response.n_refused, 1);
    assert_eq!(
        response.reason,
        r#"{__name__="p", x="too long"} was rejected: a label value has more than 5 bytes, the limit of --limits.max-length-label-value"#
    );
    assert_eq!(harness.values("p").await, [1.0]);
    assert_eq!(n_rejected(&harness, "max_length_label_value").await, 1);
}

const ONE_MEBIBYTE: Option<u64> = Some(1 << 20);

#[tokio::test(start_paused = true)]
async fn a_page_that_needs_too_much_memory_fails_or_loses_a_metric_and_releases_it() {
    let harness = Harness::running_with_limits(
        Limits::default(),
        ONE_MEBIBYTE,
        CONFIG,
        vec![target("a", "/metrics")],
    )
    .await;
    let metadata = (0..5000).map(|i| format!("# HELP m{i} h\n")).collect();
    let names = (0..5000).map(|i| format!("m{i} 1\n")).collect();
    let (fails, loses_metric) = (
        "--scrape.max-total-memory",
        r#"5000 new series were rejected: new series of metric "m""#,
    );
    for (what, hostile, expected) in [
        ("bytes", format!("# {}\n", "x".repeat(600_000)), fails),
        ("names", names, fails),
        ("lines", "m 1\nn 1\no 1\n".repeat(17_000), fails),
        ("metadata", metadata, fails),
        ("series", page(0..5000), loses_metric),
    ] {
        harness.exporter.page("/metrics", hostile);
        let error = harness.error_after(20).await;
        assert!(error.contains(expected), "{what}: {error}");
        harness.exporter.page("/metrics", page(0..1000));
        assert_eq!(harness.error_after(20).await, "", "{what}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_refusal_just_before_a_stop_is_known_after_the_start() {
    let targets = vec![target("a", "/metrics")];
    let mut harness =
        Harness::running_with_limits(Limits::default(), ONE_MEBIBYTE, CONFIG, targets).await;
    let is_named = async |harness: &Harness| {
        let gauge = "pleiades_ingester_explosion_start_timestamp_seconds{";
        harness.page("/metrics").await.contains(gauge)
    };
    harness.exporter.page("/metrics", page(0..5000));
    seconds(1).await;
    for _ in 0..2000 {
        if is_named(&harness).await {
            break;
        }
        tokio::time::sleep(std::time::Duration::from_millis(10)).await;
    }

    harness.stop_ingester().await;
    harness.exporter.page("/metrics", page(0..1));
    harness.start_ingester();
    seconds(1).await;
    assert!(is_named(&harness).await);
}

#[tokio::test(start_paused = true)]
async fn samples_above_the_sample_limit_are_counted_but_take_no_memory() {
    let config = "scrape_configs: [{job_name: a, sample_limit: 10}]";
    let harness = Harness::running_with_limits(
        Limits::default(),
        ONE_MEBIBYTE,
        config,
        vec![target("a", "/metrics")],
    )
    .await;
    harness.exporter.page("/metrics", page(0..20_000));
    assert_eq!(harness.error_after(20).await, "sample limit exceeded");
    let counts = harness
        .values("scrape_samples_post_metric_relabeling")
        .await;
    assert_eq!(counts.last(), Some(&20_000.0));
}

#[tokio::test(start_paused = true)]
async fn metadata_is_filtered_and_sent_in_batches() {
    let paths = ["/a", "/b", "/c"];
    let harness = Harness::running(CONFIG, paths.map(|path| target("a", path)).into()).await;
    let page = format!("# HELP m {}\nm 1\n# HELP n h\nn 1\n", "x".repeat(600_000));
    for path in paths {
        harness.exporter.page(path, &page);
    }
    seconds(20).await;
    let batch_sizes = async |metric: &str, without_targets| -> Vec<usize> {
        let request = v1::MetadataRequest {
            metric: metric.to_owned(),
            without_targets,
        };
        let batches = harness::all(harness.client().metadata(request).await.unwrap()).await;
        batches.iter().map(|batch| batch.metrics.len()).collect()
    };
    assert_eq!(batch_sizes("", false).await, [3, 3]);
    assert_eq!(batch_sizes("", true).await, [2]);
    assert_eq!(batch_sizes("n", false).await, [3]);
}
