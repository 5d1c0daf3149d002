//! Remote write, with test doubles of ingesters.
use std::time::Duration;

use expect_test::{Expect, expect};
use model::Labels;
use prost::Message as _;
use proto::prometheus::{
    BucketSpan, Exemplar, Histogram, Label, MetricMetadata, Sample, TimeSeries, WriteRequest,
    histogram::Count, metric_metadata::MetricType,
};
use tokio::io::AsyncWriteExt as _;

use crate::double::{
    Behaviour::{self, DiskFull, Healthy, Rejecting, Unhealthy, Unreachable},
    Cluster, NOW_SECONDS, Setup, Writes,
};

const PROTOBUF: &str = "content-type: application/x-protobuf\r\ncontent-encoding: snappy\r\n";

async fn cluster(behaviours: &[Behaviour]) -> Cluster {
    let setup = behaviours
        .iter()
        .fold(Setup::default().remote_write(), |setup, behaviour| {
            setup.ingester(*behaviour, Vec::new())
        });
    setup.start().await
}

fn series(labels: &[(&str, &str)], samples: &[(i64, f64)]) -> TimeSeries {
    let label = |(name, value): &(&str, &str)| Label {
        name: (*name).to_owned(),
        value: (*value).to_owned(),
    };
    let sample = |(after, value): &(i64, f64)| Sample {
        value: *value,
        timestamp: (NOW_SECONDS + after) * 1000,
    };
    TimeSeries {
        labels: labels.iter().map(label).collect(),
        samples: samples.iter().map(sample).collect(),
        ..Default::default()
    }
}

fn body(timeseries: Vec<TimeSeries>) -> Vec<u8> {
    let request = WriteRequest {
        timeseries,
        metadata: Vec::new(),
    };
    snap::raw::Encoder::new()
        .compress_vec(&request.encode_to_vec())
        .unwrap()
}

/// Sends `body` with `headers`. Returns the status, the body and `Retry-After` of the response.
async fn send(cluster: &Cluster, headers: &str, body: &[u8]) -> String {
    let length = body.len();
    let head = format!("POST /api/v1/write HTTP/1.1\r\n{headers}content-length: {length}\r\n");
    let answer = cluster.exchange(&head, body).await;
    let (head, body) = answer.split_once("\r\n\r\n").unwrap();
    let status = head.split(' ').nth(1).unwrap();
    let retry = head.lines().find(|line| line.starts_with("retry-after"));
    format!("{status} {body}{}", retry.unwrap_or_default())
}

#[track_caller]
fn check(answer: &str, expect: Expect) {
    expect.assert_eq(answer);
}

/// Returns the samples that the ingesters received, with one line for each series.
fn written(writes: &Writes) -> Vec<String> {
    let writes = writes.lock().unwrap();
    let mut lines: Vec<String> = writes
        .iter()
        .flat_map(|write| &write.series)
        .map(|series| {
            let labels = Labels::from(series.labels.as_ref().unwrap());
            let after = |millis: &i64| millis - NOW_SECONDS * 1000;
            let times: Vec<i64> = series.times_millis.iter().map(after).collect();
            format!("{labels} {times:?} {:?}", series.values)
        })
        .collect();
    lines.sort();
    lines
}

#[tokio::test(start_paused = true)]
async fn samples_reach_both_replicas() {
    let cluster = cluster(&[Healthy, Healthy]).await;
    let body = body(vec![
        series(&[("__name__", "a"), ("x", "1")], &[(-15, 1.0), (0, 2.5)]),
        series(
            &[("y", "é"), ("__name__", "b"), ("gone", "")],
            &[(-30, f64::NAN)],
        ),
    ]);
    for headers in [
        PROTOBUF,
        "",
        "content-type: application/x-protobuf;proto=prometheus.WriteRequest\r\ncontent-encoding: SNAPPY\r\n",
    ] {
        cluster.writes.lock().unwrap().clear();
        assert_eq!(send(&cluster, headers, &body).await, "204 ");
        let lines = [
            r#"{__name__="a", x="1"} [-15000, 0] [1.0, 2.5]"#,
            r#"{__name__="b", y="é"} [-30000] [NaN]"#,
        ];
        let both: Vec<&str> = lines.iter().flat_map(|line| [*line; 2]).collect();
        assert_eq!(written(&cluster.writes), both);
    }
    let metrics = cluster.get("/metrics").await.1;
    for line in [
        "pleiades_querier_remote_write_requests_total{code=\"204\"} 3",
        "pleiades_querier_remote_write_samples_total 9",
    ] {
        assert!(metrics.lines().any(|l| l == line), "{metrics}");
    }
}

#[tokio::test(start_paused = true)]
async fn requests_of_other_versions_are_rejected_as_by_prometheus() {
    let cluster = cluster(&[Healthy]).await;
    let body = body(vec![series(&[("__name__", "a")], &[(0, 1.0)])]);
    let send = async |headers: &str, body: &[u8]| send(&cluster, headers, body).await;
    check(
        &send("content-type: application/json\r\n", &body).await,
        expect![[r#"
            415 expected application/x-protobuf as the first (media) part, got application/json content-type
        "#]],
    );
    check(
        &send(
            "content-type: application/x-protobuf;proto=io.prometheus.write.v3.Request\r\n",
            &body,
        )
        .await,
        expect![[r#"
            415 got application/x-protobuf;proto=io.prometheus.write.v3.Request content type; unknown type for remote write protobuf message io.prometheus.write.v3.Request, supported: prometheus.WriteRequest, io.prometheus.write.v2.Request
        "#]],
    );
    check(
        &send("content-encoding: zstd\r\n", &body).await,
        expect![[r#"
            415 zstd encoding (compression) is not accepted by this server; only snappy is acceptable
        "#]],
    );
    check(
        &send(PROTOBUF, b"not snappy").await,
        expect![[r#"
            400 snappy: corrupt input
        "#]],
    );
    let truncated = snap::raw::Encoder::new()
        .compress_vec(&[0x0a, 5, 1])
        .unwrap();
    check(
        &send(PROTOBUF, &truncated).await,
        expect![[r#"
            400 unexpected EOF
        "#]],
    );
    check(
        &send(PROTOBUF, &vec![0; (32 << 20) + 1]).await,
        expect![[r#"
            413 the body is larger than 33554432 bytes
        "#]],
    );
    assert!(written(&cluster.writes).is_empty());
    assert_eq!(cluster.get("/api/v1/write").await.0, 405);
}

#[tokio::test(start_paused = true)]
async fn the_receiver_must_be_enabled() {
    let setup = Setup::default().ingester(Healthy, Vec::new());
    let cluster = setup.start().await;
    check(
        &send(&cluster, PROTOBUF, &body(Vec::new())).await,
        expect![[r#"
            404 remote write receiver needs to be enabled with --web.enable-remote-write-receiver
        "#]],
    );
}

#[tokio::test(start_paused = true)]
async fn rejected_samples_are_reported_and_the_others_are_stored() {
    let rejecting = cluster(&[Rejecting, Healthy]).await;
    let one = series(&[("__name__", "a")], &[(0, 1.0)]);
    check(
        &send(&rejecting, PROTOBUF, &body(vec![one.clone()])).await,
        expect![[r#"
            400 out of order sample
        "#]],
    );
    let cluster = cluster(&[Healthy]).await;
    let invalid = series(&[("a", "1")], &[(0, 1.0)]);
    let ahead = series(&[("__name__", "b")], &[(-5, 2.0), (601, 3.0)]);
    let answer = send(&cluster, PROTOBUF, &body(vec![one, ahead, invalid])).await;
    check(
        &answer,
        expect![[r#"
            400 out of bounds: timestamp is too far in the future
        "#]],
    );
    assert_eq!(
        written(&cluster.writes),
        [
            r#"{__name__="a"} [0] [1.0]"#,
            r#"{__name__="b"} [-5000] [2.0]"#
        ]
    );
    let repeated = series(
        &[("__name__", "c"), ("rack", "1"), ("rack", "2")],
        &[(0, 1.0)],
    );
    check(
        &send(&cluster, PROTOBUF, &body(vec![repeated])).await,
        expect![[r#"
            400 invalid metric name or labels, got {"__name__"="c", "rack"="1", "rack"="2"}
        "#]],
    );
    let metrics = cluster.get("/metrics").await.1;
    let counted = "prometheus_api_remote_write_invalid_labels_samples_total 2";
    assert!(metrics.lines().any(|l| l == counted), "{metrics}");
}

#[tokio::test(start_paused = true)]
async fn histograms_reach_every_replica_and_invalid_ones_are_reported() {
    let cluster = cluster(&[Healthy, Healthy]).await;
    let histogram = |after: i64, count| Histogram {
        count: Some(Count::CountInt(count)),
        sum: 7.5,
        schema: 2,
        positive_spans: vec![BucketSpan {
            offset: 3,
            length: 2,
        }],
        positive_deltas: vec![2, -1],
        timestamp: (NOW_SECONDS + after) * 1000,
        ..Histogram::default()
    };
    let mut one = series(&[("__name__", "h")], &[(-15, 1.0)]);
    one.histograms = vec![histogram(0, 3), histogram(601, 3)];
    let mut bad = series(&[("__name__", "i")], &[]);
    bad.histograms = vec![histogram(0, 4)];
    check(
        &send(&cluster, PROTOBUF, &body(vec![bad, one])).await,
        expect![[r#"
            400 3 observations found in buckets, but the Count field is 4: histogram's observation count should equal the number of observations found in the buckets (in absence of NaN)
        "#]],
    );
    let line = r#"{__name__="h"} [-15000, 0] [1.0, 7.5]"#;
    assert_eq!(written(&cluster.writes), [line, line]);
    for write in cluster.writes.lock().unwrap().iter() {
        let sent = &write.series[0];
        let extras = proto::sample_extras(sent.beside.as_ref(), &sent.values).unwrap();
        let histograms: Vec<_> = extras.histograms.iter().collect();
        let [(1, histogram)] = histograms[..] else {
            panic!("the second sample alone is a histogram");
        };
        assert_eq!(histogram.count, 3.0);
        assert!(histogram.positive.iter().eq([(3, 2.0), (4, 1.0)]));
    }
}

#[tokio::test(start_paused = true)]
async fn a_write_succeeds_when_every_healthy_replica_has_stored_it() {
    let body = body(vec![series(&[("__name__", "a")], &[(0, 1.0)])]);
    let answer = async |behaviours: &[Behaviour]| {
        let cluster = cluster(behaviours).await;
        send(&cluster, PROTOBUF, &body).await
    };
    assert_eq!(answer(&[Unhealthy, Healthy]).await, "204 ");
    check(
        &answer(&[Unhealthy, Unhealthy]).await,
        expect![[r#"
            503 no healthy replica for {__name__="a"}
            retry-after: 5"#]],
    );
    check(
        &answer(&[Healthy, DiskFull]).await,
        expect![[r#"
            503 write to ingester-2: the disk is full
            retry-after: 5"#]],
    );
    let dead = answer(&[Healthy, Unreachable]).await;
    assert!(dead.starts_with("503 write to ingester-2: "), "{dead}");
}

#[tokio::test(start_paused = true)]
async fn exemplars_and_metadata_are_written_with_their_series() {
    let cluster = cluster(&[Healthy, Healthy]).await;
    let mut one = series(&[("__name__", "a")], &[(0, 1.0)]);
    one.exemplars = vec![Exemplar {
        labels: vec![Label {
            name: "trace_id".to_owned(),
            value: "x".to_owned(),
        }],
        value: 0.5,
        timestamp: NOW_SECONDS * 1000,
    }];
    let request = WriteRequest {
        timeseries: vec![one],
        metadata: vec![MetricMetadata {
            r#type: MetricType::Counter.into(),
            metric_family_name: "a".to_owned(),
            help: "Of a.".to_owned(),
            unit: String::new(),
        }],
    };
    let body = snap::raw::Encoder::new().compress_vec(&request.encode_to_vec());
    assert_eq!(send(&cluster, PROTOBUF, &body.unwrap()).await, "204 ");
    let writes = cluster.writes.lock().unwrap();
    assert_eq!(writes.len(), 2);
    for write in &*writes {
        let [exemplar] = &write.series[0].exemplars[..] else {
            panic!("{write:?}");
        };
        let labels = Labels::from(exemplar.labels.as_ref().unwrap());
        assert_eq!(labels.to_string(), r#"{trace_id="x"}"#);
        assert_eq!((exemplar.value, exemplar.is_timed), (0.5, true));
        let metadata = &write.metadata[0];
        assert_eq!(
            (&*metadata.metric, &*metadata.r#type, &*metadata.help),
            ("a", "counter", "Of a.")
        );
    }
}

#[tokio::test(start_paused = true)]
async fn a_request_that_can_never_be_stored_is_not_to_be_repeated() {
    let settings = querier::QuerySettings {
        max_total_memory: Some(10 << 20),
        ..Default::default()
    };
    let setup = Setup::default().remote_write().query(settings);
    let cluster = setup.ingester(Healthy, Vec::new()).start().await;
    let histograms = TimeSeries {
        histograms: vec![Histogram::default(); 50_000],
        ..Default::default()
    };
    let answer = send(&cluster, PROTOBUF, &body(vec![histograms])).await;
    assert!(answer.starts_with("413 the request needs more"), "{answer}");
    let long = series(&[("__name__", &"x".repeat(1 << 20))], &[(0, 1.0)]);
    let answer = send(&cluster, PROTOBUF, &body(vec![long])).await;
    assert!(answer.starts_with("400 the labels of a series"), "{answer}");
}

#[tokio::test(start_paused = true)]
async fn stalled_bodies_count_as_memory_but_delay_no_other_write() {
    let settings = querier::QuerySettings {
        max_total_memory: Some(10 << 20),
        ..Default::default()
    };
    let setup = Setup::default().remote_write().query(settings);
    let cluster = setup.ingester(Healthy, Vec::new()).start().await;
    let head = "POST /api/v1/write HTTP/1.1\r\nhost: a\r\ncontent-length: 200000\r\n\r\n";
    let (half, mut stalled) = (head.to_owned() + &"x".repeat(100_000), Vec::new());
    for _ in 0..50 {
        let mut connection = cluster.connect().await;
        connection.write_all(half.as_bytes()).await.unwrap();
        stalled.push(connection);
    }
    tokio::time::sleep(Duration::from_secs(1)).await;
    let write = async |n_series| {
        let series = series(&[("__name__", "a")], &[(0, 1.0)]);
        send(&cluster, PROTOBUF, &body(vec![series; n_series])).await
    };
    assert_eq!(write(1).await, "204 ");
    // The stalled requests have not timed out yet.
    assert!(write(2000).await.starts_with("503 the request needs more"));
    tokio::time::sleep(Duration::from_secs(10)).await;
    assert_eq!(write(2000).await, "204 ");
}

#[tokio::test(start_paused = true)]
async fn known_series_are_sent_by_id_unless_that_would_reorder_their_samples() {
    let cluster = cluster(&[Healthy]).await;
    let [a, b] = ["a", "b"].map(|name| move |at| series(&[("__name__", name)], &[(at, 1.0)]));
    assert_eq!(send(&cluster, PROTOBUF, &body(vec![a(0)])).await, "204 ");
    assert_eq!(
        send(&cluster, PROTOBUF, &body(vec![b(1), a(1), b(2), a(2)])).await,
        "204 "
    );
    let writes = cluster.writes.lock().unwrap();
    let counts = writes.iter().map(|write| {
        let n_by_id = write.by_id.as_ref().map_or(0, |by_id| by_id.values.len());
        (n_by_id, write.series.len())
    });
    // The double knows no IDs, so the second write is repeated with all labels.
    assert_eq!(counts.collect::<Vec<_>>(), [(0, 1), (2, 2), (0, 4)]);
}

#[tokio::test(start_paused = true)]
async fn a_body_of_the_other_version_is_no_success() {
    use remote::Version::{V1, V2};
    let cluster = cluster(&[Healthy]).await;
    for (sent, named) in [(V1, V2), (V2, V1)] {
        let labels = Labels::from_pairs([("__name__", "a")]);
        let sample = model::Sample {
            at: Default::default(),
            value: 1.0,
        };
        let mut encoder = remote::Encoder::new(sent);
        encoder.add_series(&model::Series::from_samples(labels, vec![sample]));
        let answer = send(
            &cluster,
            &format!("content-type: {}\r\n", named.content_type()),
            &encoder.take(),
        )
        .await;
        assert!(
            answer.starts_with("400 the header Content-Type"),
            "{answer}"
        );
    }
}
