//! The `tracing` section: export of this process' traces.
//!
//! Source: `TracingConfig` in Prometheus, `config/config.go`.
use std::collections::BTreeMap;

use model::Millis;

use crate::{
    Error, TlsConfig,
    decode::{Decode, Fields, StringMap},
    http::is_reserved,
    yaml::Node,
};

/// The `tracing` section.
#[derive(Clone, Debug, PartialEq)]
pub struct Tracing {
    /// The protocol of the export.
    pub client: TracingClient,
    /// The address of the receiver.
    pub endpoint: String,
    /// The fraction of traces that are exported.
    pub sampling_fraction: f64,
    /// Whether TLS is disabled.
    pub insecure: bool,
    /// The TLS settings.
    pub tls: TlsConfig,
    /// Additional headers.
    pub headers: BTreeMap<String, String>,
    /// Whether requests are compressed.
    pub gzip: bool,
    /// The timeout of a request; zero for the default of the client.
    pub timeout: Millis,
}

/// The protocol of the export.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum TracingClient {
    /// OTLP over gRPC.
    #[default]
    Grpc,
    /// OTLP over HTTP.
    Http,
}

impl Decode for TracingClient {
    fn decode(node: &Node) -> Result<Self, Error> {
        match String::decode(node)?.as_str() {
            "grpc" => Ok(Self::Grpc),
            "http" => Ok(Self::Http),
            other => Err(node.invalid(format!(
                "expected tracing client type to be to be http or grpc, but got {other}"
            ))),
        }
    }
}

impl Decode for Tracing {
    fn decode(node: &Node) -> Result<Self, Error> {
        let mut fields = Fields::new(node, "config.plain")?;
        let compression: String = fields.or_default("compression")?;
        let tracing = Self {
            client: fields.or_default("client_type")?,
            endpoint: fields.or_default("endpoint")?,
            sampling_fraction: fields.or_default("sampling_fraction")?,
            insecure: fields.or_default("insecure")?,
            tls: fields.or_default("tls_config")?,
            headers: fields.or_default::<StringMap>("headers")?,
            gzip: compression == "gzip",
            timeout: fields.or_default("timeout")?,
        };
        fields.finish()?;
        match tracing.headers.keys().find(|name| is_reserved(name)) {
            Some(name) if name.eq_ignore_ascii_case("authorization") => {
                let message = "custom authorization header configuration is not yet supported";
                return Err(fields.invalid(message));
            }
            Some(name) => {
                let message = format!("{name} is a reserved header. It must not be changed");
                return Err(fields.invalid(message));
            }
            None => {}
        }
        if tracing.endpoint.is_empty() {
            return Err(fields.invalid("tracing endpoint must be set"));
        }
        if !compression.is_empty() && !tracing.gzip {
            return Err(fields.invalid(format!(
                "invalid compression type {compression} provided, valid options: gzip"
            )));
        }
        Ok(tracing)
    }
}
