//! Sends the traces of this process to the receiver in the `tracing` section.
use std::{io::Read as _, time::Duration};

use config::{HttpClient, Tracing, TracingClient};
use flate2::{Compression, read::GzEncoder};
use parking_lot::Mutex;
use runtime::{Components, TraceSink, set_trace_sink};
use tokio::sync::mpsc;
use tracing::warn;

use crate::{Client, Request};

const DEFAULT_TIMEOUT: Duration = Duration::from_secs(10);
/// The most requests that wait for a slow receiver.
const MAX_WAITING: usize = 8;

/// Applies the section. Each role of a process calls this with each configuration.
pub fn export_traces(section: Option<&Tracing>, components: &Components) {
    static APPLIED: Mutex<Option<Tracing>> = Mutex::new(None);
    let mut applied = APPLIED.lock();
    if applied.as_ref() != section {
        *applied = section.cloned();
        set_trace_sink(section.map(|section| {
            let (requests, waiting) = mpsc::channel(MAX_WAITING);
            let client = Client::new(
                HttpClient {
                    tls: section.tls.clone(),
                    ..HttpClient::default()
                },
                components,
            );
            // It ends when the sink is replaced.
            tokio::spawn(send(section.clone(), client, waiting));
            TraceSink {
                fraction: section.sampling_fraction,
                requests,
            }
        }));
    }
}

async fn send(section: Tracing, client: Client, mut waiting: mpsc::Receiver<Vec<u8>>) {
    let (client, path, content_type, encoding) = match section.client {
        TracingClient::Grpc => (
            client.http2_only(),
            "opentelemetry.proto.collector.trace.v1.TraceService/Export",
            "application/grpc",
            "grpc-encoding",
        ),
        TracingClient::Http => (
            client,
            "v1/traces",
            "application/x-protobuf",
            "content-encoding",
        ),
    };
    let url = format!(
        "{}://{}/{path}",
        if section.insecure { "http" } else { "https" },
        section.endpoint
    );
    let timeout = Some(section.timeout.to_std())
        .filter(|timeout| !timeout.is_zero())
        .unwrap_or(DEFAULT_TIMEOUT);
    let request = Request::new(url, timeout)
        .with_headers([("te", "trailers")])
        .with_headers(section.gzip.then_some((encoding, "gzip")))
        .with_headers(&section.headers);
    let mut last_error = None;
    while let Some(mut body) = waiting.recv().await {
        if section.gzip {
            let plain = std::mem::take(&mut body);
            GzEncoder::new(&plain[..], Compression::fast())
                .read_to_end(&mut body)
                .expect("memory is readable");
        }
        if section.client == TracingClient::Grpc {
            body = [
                &[section.gzip.into()][..],
                &(body.len() as u32).to_be_bytes(),
                &body,
            ]
            .concat();
        }
        let error = match client.submit(&request, content_type, body.into()).await {
            Ok(response) if response.status.is_success() => response
                .header("grpc-status")
                .filter(|code| *code != "0")
                .map(|code| format!("gRPC status {code}")),
            Ok(response) => Some(response.error()),
            Err(error) => Some(error.to_string()),
        };
        if error.is_some() && error != last_error {
            warn!(error, "sending traces failed");
        }
        last_error = error;
    }
}
