//! Measures the costs of receiving OTLP: services with counters and explicit histograms, in the batches of a collector.
use std::{num::NonZeroUsize, path::Path};

use anyhow::ensure;
use futures::future::try_join_all;
use http::Method;
use opentelemetry_proto::tonic::{
    collector::metrics::v1::ExportMetricsServiceRequest,
    common::v1::{AnyValue, KeyValue, any_value},
    metrics::v1::{self, metric::Data},
    resource::v1::Resource,
};
use prost::Message as _;

use super::{
    SystemArgs, measure_each,
    system::{Installation, System},
    system_table,
};
use crate::{
    now, print_line,
    table::{Costs, with_ratios},
    usage::Usage,
};

const INTERVAL_SECONDS: u64 = 15;
const N_COUNTERS: u64 = 15;
const N_ROUTES: u64 = 20;
/// The default of the SDKs for durations of requests.
const BOUNDS: [f64; 14] = [
    0.005, 0.01, 0.025, 0.05, 0.075, 0.1, 0.25, 0.5, 0.75, 1.0, 2.5, 5.0, 7.5, 10.0,
];
const SERIES_PER_SERVICE: u64 = N_ROUTES * (N_COUNTERS + BOUNDS.len() as u64 + 3) + 1;

/// Arguments of `bench otlp`.
#[derive(Clone, Debug, clap::Args)]
pub struct Args {
    /// The number of services. Each has 320 data points, which give 641 series.
    #[arg(long, default_value_t = 100)]
    services: u64,
    /// The number of services in one request.
    #[arg(long, default_value = "25")]
    batch: NonZeroUsize,
    /// How often each service sends.
    #[arg(long, default_value_t = 120)]
    rounds: u64,
    #[command(flatten)]
    systems: SystemArgs,
}

pub(super) async fn run(mut args: Args) -> anyhow::Result<()> {
    // VictoriaMetrics translates by other rules.
    args.systems
        .systems
        .retain(|system| *system != System::VictoriaMetrics);
    let (work, all) = (args.systems.work_dir()?, args.systems.find().await?);
    let measured = measure_each(&all, async |one| measure(one, &args, work.path()).await).await?;
    print_line(&system_table(&all, &measured, |one| with_ratios(one, &measured[0])).to_string());
    Ok(())
}

async fn measure(installed: &Installation, args: &Args, work: &Path) -> anyhow::Result<Costs> {
    let server = installed.command(&installed.prepare(work, "")?);
    let (process, client) = server.flags(["--web.enable-otlp-receiver"]).start().await?;
    let send = async |resource_metrics| {
        let body = ExportMetricsServiceRequest { resource_metrics }.encode_to_vec();
        let headers = [("content-type", "application/x-protobuf")];
        let path = "/api/v1/otlp/v1/metrics";
        client.call(Method::POST, path, &headers, body.into()).await
    };
    let (end, before, services) = (
        now().as_seconds() as u64,
        Usage::of(process.pid())?,
        Vec::from_iter(0..args.services),
    );
    for round in 0..args.rounds {
        let nanos = (end - (args.rounds - round) * INTERVAL_SECONDS) * 1_000_000_000;
        let batches = services.chunks(args.batch.get());
        try_join_all(batches.map(|batch| {
            send(
                batch
                    .iter()
                    .map(|number| service(*number, round, nanos))
                    .collect(),
            )
        }))
        .await?;
    }
    let (after, n_series) = (
        Usage::of(process.pid())?,
        (args.services * SERIES_PER_SERVICE) as f64,
    );
    let found = client
        .find_value(r#"count({job="shop"})"#, end as f64)
        .await?;
    ensure!(
        found == Some(n_series),
        "{found:?} of {n_series} series were stored"
    );
    process.stop().await?;
    Ok(vec![
        (
            "CPU s / million samples",
            (after.cpu_seconds - before.cpu_seconds) / n_series / args.rounds as f64 * 1e6,
        ),
        (
            "peak RSS, MiB",
            after.peak_rss_bytes as f64 / f64::from(1 << 20),
        ),
    ])
}

fn attributes<const N: usize>(pairs: [(&str, &str); N]) -> Vec<KeyValue> {
    let text = |value: &str| {
        Some(AnyValue {
            value: Some(any_value::Value::StringValue(value.to_owned())),
        })
    };
    pairs
        .map(|(key, value)| KeyValue {
            key: key.to_owned(),
            value: text(value),
            ..KeyValue::default()
        })
        .into()
}

fn service(number: u64, round: u64, time_unix_nano: u64) -> v1::ResourceMetrics {
    let of_route = |route| {
        attributes([
            ("http.route", &format!("/api/items/{route}")),
            ("http.request.method", "GET"),
            ("http.response.status_code", "200"),
            ("url.scheme", "https"),
        ])
    };
    let metric = |name, unit: &str, data| v1::Metric {
        name,
        unit: unit.to_owned(),
        data: Some(data),
        ..v1::Metric::default()
    };
    let counter = |route| v1::NumberDataPoint {
        attributes: of_route(route),
        time_unix_nano,
        value: Some(v1::number_data_point::Value::AsInt(
            (round * (route + number)) as i64,
        )),
        ..Default::default()
    };
    let histogram = |route| v1::HistogramDataPoint {
        attributes: of_route(route),
        time_unix_nano,
        count: round * route * (BOUNDS.len() as u64 + 1),
        sum: Some((round * route) as f64 * 0.37),
        bucket_counts: vec![round * route; BOUNDS.len() + 1],
        explicit_bounds: BOUNDS.into(),
        ..Default::default()
    };
    let aggregation_temporality = v1::AggregationTemporality::Cumulative.into();
    let sum = || {
        Data::Sum(v1::Sum {
            data_points: (0..N_ROUTES).map(counter).collect(),
            aggregation_temporality,
            is_monotonic: true,
        })
    };
    let mut metrics = Vec::from_iter(
        (0..N_COUNTERS).map(|i| metric(format!("shop.operation{i}.size"), "By", sum())),
    );
    let durations = v1::Histogram {
        data_points: (0..N_ROUTES).map(histogram).collect(),
        aggregation_temporality,
    };
    metrics.push(metric(
        "http.server.request.duration".to_owned(),
        "s",
        Data::Histogram(durations),
    ));
    let attributes = attributes([
        ("service.name", "shop"),
        ("service.instance.id", &format!("pod-{number}")),
        ("telemetry.sdk.language", "go"),
    ]);
    v1::ResourceMetrics {
        resource: Some(Resource {
            attributes,
            ..Resource::default()
        }),
        scope_metrics: vec![v1::ScopeMetrics {
            metrics,
            ..Default::default()
        }],
        ..Default::default()
    }
}
