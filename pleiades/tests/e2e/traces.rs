//! Traces: a query through several processes is one trace, sent to a collector by OTLP.
use std::{
    collections::BTreeSet,
    fs,
    sync::{Arc, Mutex},
};

use anyhow::bail;
use harness::{equal, until};
use http::Method;
use opentelemetry_proto::tonic::{
    collector::trace::v1::{
        ExportTraceServiceRequest, ExportTraceServiceResponse,
        trace_service_server::{TraceService, TraceServiceServer},
    },
    common::v1::{KeyValue, any_value::Value},
    trace::v1::{ResourceSpans, Span},
};
use tokio::net::TcpListener;
use tokio_stream::wrappers::TcpListenerStream;
use tonic::{Request, Response, Status, transport::Server};

use crate::support::{start_all, start_cluster};

/// An OTLP collector that stores spans with the names of their services.
#[derive(Clone, Default)]
struct Collector {
    spans: Arc<Mutex<Vec<(String, Span)>>>,
}

#[tonic::async_trait]
impl TraceService for Collector {
    async fn export(
        &self,
        request: Request<ExportTraceServiceRequest>,
    ) -> Result<Response<ExportTraceServiceResponse>, Status> {
        for resource in request.into_inner().resource_spans {
            let service = service(&resource);
            let spans = resource
                .scope_spans
                .into_iter()
                .flat_map(|scope| scope.spans);
            let mut stored = self.spans.lock().unwrap();
            stored.extend(spans.map(|span| (service.clone(), span)));
        }
        Ok(Response::new(ExportTraceServiceResponse::default()))
    }
}

fn service(resource: &ResourceSpans) -> String {
    let attributes = resource.resource.as_ref().map(|r| r.attributes.as_slice());
    text_of(attributes.unwrap_or_default(), "service.name")
}

fn attribute(span: &Span, key: &str) -> String {
    text_of(&span.attributes, key)
}

/// Returns the string value of the attribute `key`, or an empty string.
fn text_of(attributes: &[KeyValue], key: &str) -> String {
    let found = attributes.iter().find(|attribute| attribute.key == key);
    let value = found.and_then(|attribute| attribute.value.clone()?.value);
    match value {
        Some(Value::StringValue(text)) => text,
        _ => String::new(),
    }
}

impl Collector {
    /// Starts a collector on a free port and returns its endpoint.
    async fn start() -> (Self, String) {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap();
        let collector = Self::default();
        let service = TraceServiceServer::new(collector.clone());
        let server = Server::builder().add_service(service);
        tokio::spawn(server.serve_with_incoming(TcpListenerStream::new(listener)));
        (collector, format!("http://{address}"))
    }

    /// Returns the spans named `name` of `service`.
    fn spans(&self, service: &str, name: &str) -> Vec<Span> {
        let spans = self.spans.lock().unwrap();
        let of_service = spans.iter().filter(|(by, _)| by == service);
        let named = of_service.filter(|(_, span)| span.name == name);
        named.map(|(_, span)| span.clone()).collect()
    }

    /// Returns the parent of `span`, if it is a span named `name` of `service`.
    fn parent(&self, span: &Span, service: &str, name: &str) -> Option<Span> {
        let spans = self.spans(service, name).into_iter();
        let mut above =
            spans.filter(|s| s.trace_id == span.trace_id && s.span_id == span.parent_span_id);
        above.next()
    }

    /// Returns the pairs of service and span name received so far.
    fn names(&self) -> BTreeSet<(String, String)> {
        let spans = self.spans.lock().unwrap();
        let names = spans
            .iter()
            .map(|(service, span)| (service.clone(), span.name.clone()));
        names.collect()
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_query_is_one_trace_through_querier_and_ingester() {
    let (collector, endpoint) = Collector::start().await;
    let dir = tempfile::tempdir().unwrap();
    // A scrape is traced even if it fails.
    let config = "scrape_configs:\n- job_name: nobody\n  scrape_interval: 1s\n  scrape_timeout: 1s\n  \
                  static_configs: [{targets: ['127.0.0.1:1']}]\n";
    fs::write(dir.path().join("prometheus.yml"), config).unwrap();
    let endpoint = format!("--tracing.otlp-endpoint={endpoint}");
    let small = [
        "--discoverers=1",
        "--ingesters=1",
        "--rulers=0",
        "--replication-factor=1",
        &endpoint,
    ];
    let cluster = start_cluster(dir.path(), &small).await;
    // The first queries may run before the shard map has an ingester.
    until("a query is one trace", async || {
        cluster.api().query("up", None).await?;
        let has_all = collector
            .spans("pleiades-ingester", "rpc")
            .iter()
            .any(|rpc| {
                let method = "/pleiades.v1.Pushdown/Summarize";
                let ask = collector.parent(rpc, "pleiades-querier", "ask");
                let attempt =
                    ask.and_then(|ask| collector.parent(&ask, "pleiades-querier", "attempt"));
                let query =
                    attempt.and_then(|span| collector.parent(&span, "pleiades-querier", "query"));
                attribute(rpc, "method") == method && query.is_some()
            });
        if has_all {
            Ok(())
        } else {
            bail!("{:?}", collector.names())
        }
    })
    .await;
    until("scrapes are traced", async || {
        if collector.spans("pleiades-ingester", "scrape").is_empty() {
            bail!("{:?}", collector.names())
        } else {
            Ok(())
        }
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_reload_turns_on_traces_and_the_query_log_and_its_failure_is_a_notification() {
    let ((collector, endpoint), dir) = (Collector::start().await, tempfile::tempdir().unwrap());
    let config = dir.path().join("prometheus.yml");
    fs::write(&config, "").unwrap();
    let (process, api) = start_all(
        &config,
        &dir.path().join("data"),
        &["--web.enable-lifecycle"],
    )
    .await;
    let valid = format!(
        "global: {{query_log_file: log}}\ntracing: {{endpoint: '{}', insecure: true, sampling_fraction: 1}}",
        &endpoint["http://".len()..]
    );
    for (text, status, notice) in [
        ("a: b", 500, Some("Configuration reload has failed.")),
        (&valid, 200, None),
    ] {
        fs::write(&config, text).unwrap();
        assert_eq!(api.send(Method::POST, "/-/reload").await.unwrap().0, status);
        until("the notice follows", async || {
            equal(
                api.data("/api/v1/notifications").await?[0]["text"].as_str(),
                notice,
            )
        })
        .await;
        let reason = notice.map(|_| {
            format!(
                "{}: line 1: field a not found in type config.plain",
                config.display()
            )
        });
        let status = api.data("/api/v1/status/config").await.unwrap();
        assert_eq!(status["reloadError"].as_str(), reason.as_deref());
    }
    until("a query is traced", async || {
        api.value("vector(7)").await?;
        equal(collector.spans("pleiades", "query").is_empty(), false)
    })
    .await;
    let log = fs::read_to_string(dir.path().join("log")).unwrap();
    let entry: serde_json::Value = serde_json::from_str(log.lines().next().unwrap()).unwrap();
    assert_eq!(entry["params"]["query"], "vector(7)");
    assert_eq!(api.send(Method::POST, "/-/quit").await.unwrap().0, 200);
    process.ended().await.unwrap();
}
