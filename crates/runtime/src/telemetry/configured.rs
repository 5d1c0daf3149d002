//! Traces whose receiver is named in the configuration, and may change while the process runs.
use opentelemetry::{
    Context, KeyValue,
    trace::{Link, SpanKind, TraceId},
};
use opentelemetry_proto::{
    tonic::collector::trace::v1::ExportTraceServiceRequest,
    transform::trace::tonic::group_spans_by_resource_and_scope,
};
use opentelemetry_sdk::{
    Resource,
    error::OTelSdkResult,
    trace::{Sampler, SamplingResult, SdkTracerProvider, ShouldSample, SpanData, SpanExporter},
};
use parking_lot::RwLock;
use prost::Message as _;
use tokio::sync::mpsc;

/// Where traces go.
#[derive(Debug)]
pub struct TraceSink {
    /// The share of new traces that is recorded.
    pub fraction: f64,
    /// Receives encoded requests of OTLP. They are dropped while it is full.
    pub requests: mpsc::Sender<Vec<u8>>,
}

/// A process has one subscriber, and so one sink.
static SINK: RwLock<Option<TraceSink>> = RwLock::new(None);

/// Replaces the sink of this process. Without one, spans cost nothing.
pub fn set_trace_sink(sink: Option<TraceSink>) {
    *SINK.write() = sink;
    tracing::callsite::rebuild_interest_cache();
}

pub(super) fn is_enabled() -> bool {
    SINK.read().is_some()
}

pub(super) fn provider(resource: Resource) -> SdkTracerProvider {
    let sampler = Sampler::ParentBased(Box::new(Fraction));
    SdkTracerProvider::builder()
        .with_sampler(sampler)
        .with_batch_exporter(Exporter(resource))
        .build()
}

#[derive(Clone, Debug)]
struct Fraction;

impl ShouldSample for Fraction {
    fn should_sample(
        &self,
        parent: Option<&Context>,
        id: TraceId,
        name: &str,
        kind: &SpanKind,
        attributes: &[KeyValue],
        links: &[Link],
    ) -> SamplingResult {
        let fraction = SINK.read().as_ref().map_or(0.0, |sink| sink.fraction);
        Sampler::TraceIdRatioBased(fraction)
            .should_sample(parent, id, name, kind, attributes, links)
    }
}

#[derive(Debug)]
struct Exporter(Resource);

impl SpanExporter for Exporter {
    async fn export(&self, batch: Vec<SpanData>) -> OTelSdkResult {
        let request = ExportTraceServiceRequest {
            resource_spans: group_spans_by_resource_and_scope(batch, &(&self.0).into()),
        };
        if let Some(sink) = &*SINK.read() {
            let _ = sink.requests.try_send(request.encode_to_vec());
        }
        Ok(())
    }
}
