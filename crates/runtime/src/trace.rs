//! Passes the trace context with gRPC calls, as W3C headers in their metadata.
use opentelemetry::{
    propagation::{Extractor, Injector},
    trace::TraceContextExt as _,
};
use tonic::{
    Request, Status,
    metadata::{MetadataKey, MetadataMap},
    service::Interceptor,
};
use tracing_opentelemetry::OpenTelemetrySpanExt as _;

/// Adds the context of the current span to each call.
#[derive(Clone, Copy, Debug)]
pub struct Inject;

impl Interceptor for Inject {
    fn call(&mut self, mut request: Request<()>) -> Result<Request<()>, Status> {
        let context = tracing::Span::current().context();
        opentelemetry::global::get_text_map_propagator(|propagator| {
            propagator.inject_context(&context, &mut Metadata(request.metadata_mut()));
        });
        Ok(request)
    }
}

/// Returns true if the current span is part of a trace that is recorded.
pub fn is_traced() -> bool {
    let context = tracing::Span::current().context();
    context.span().span_context().is_sampled()
}

/// Makes `span` a child of the span in `headers`, if they have one.
pub fn parent_of(span: &tracing::Span, headers: &http::HeaderMap) {
    let parent = opentelemetry::global::get_text_map_propagator(|propagator| {
        propagator.extract(&Headers(headers))
    });
    // Fails if tracing is disabled, and then nothing needs the parent.
    let _ = span.set_parent(parent);
}

struct Metadata<'a>(&'a mut MetadataMap);

impl Injector for Metadata<'_> {
    fn set(&mut self, key: &str, value: String) {
        if let (Ok(key), Ok(value)) = (MetadataKey::from_bytes(key.as_bytes()), value.parse()) {
            self.0.insert(key, value);
        }
    }
}

struct Headers<'a>(&'a http::HeaderMap);

impl Extractor for Headers<'_> {
    fn get(&self, key: &str) -> Option<&str> {
        self.0.get(key).and_then(|value| value.to_str().ok())
    }

    fn keys(&self) -> Vec<&str> {
        self.0.keys().map(http::HeaderName::as_str).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn injected_context_is_read_from_headers() {
        let mut map = MetadataMap::new();
        Metadata(&mut map).set("traceparent", "00-1-2-01".to_owned());

        let headers = map.into_headers();
        assert_eq!(Headers(&headers).get("traceparent"), Some("00-1-2-01"));
    }
}
