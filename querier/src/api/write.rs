//! `POST /api/v1/write`: the receiver of remote write.
//!
//! Source: Prometheus, `storage/remote/write_handler.go`.
use std::{sync::Arc, time::Duration};

use axum::{
    body::Body,
    extract::State,
    http::{HeaderMap, StatusCode, header},
    response::{IntoResponse, Response},
};
use cluster::WriteError;
use model::Timestamp;
use remote::DecodeError;
use runtime::RequestMemory;
use tonic::Code;

use super::{
    Api,
    body::{self, BodyError},
};
use crate::{
    metrics::WriteMetrics,
    write::{self, SeriesCache, ValidatedRequest},
};

/// The maximum size of a compressed body. Prometheus sends far less than a megabyte.
const MAX_BODY_BYTES: usize = 32 << 20;
/// The maximum size of a decompressed body.
const MAX_DECODED_BYTES: usize = 128 << 20;
/// The number of requests that are stored at the same time; more requests wait.
const CONCURRENCY: usize = 32;
/// The cache of series may take one of this many parts of the memory.
const CACHE_PARTS: u64 = 8;
/// The timeout for ingesters. Prometheus' own timeout is 30 s by default.
const TIMEOUT: Duration = Duration::from_secs(25);
/// The seconds after which senders should retry if the cluster cannot store samples.
const RETRY_AFTER: &str = "5";
const CONTENT_TYPE: &str = "application/x-protobuf";
const V1: &str = "prometheus.WriteRequest";
const V2: &str = "io.prometheus.write.v2.Request";

/// The limits, cache and metrics of the receiver.
#[derive(Debug)]
pub(crate) struct Receiver {
    places: tokio::sync::Semaphore,
    cache: Arc<SeriesCache>,
    metrics: WriteMetrics,
}

impl Receiver {
    /// Returns a receiver that updates `metrics`, in a process with `memory` bytes.
    pub(crate) fn new(metrics: WriteMetrics, memory: u64) -> Self {
        let places = tokio::sync::Semaphore::const_new(CONCURRENCY);
        let cache = Arc::new(SeriesCache::new((memory / CACHE_PARTS) as usize));
        Self {
            places,
            cache,
            metrics,
        }
    }
}

/// Why a request, or a part of it, was rejected.
#[derive(Debug, thiserror::Error)]
enum WriteRejection {
    #[error("remote write receiver needs to be enabled with --web.enable-remote-write-receiver")]
    Disabled,
    #[error("{0}")]
    MediaType(String),
    #[error(transparent)]
    Body(#[from] BodyError),
    #[error(transparent)]
    Decode(#[from] DecodeError),
    #[error("{0}")]
    Samples(String),
    #[error("{0}")]
    Cluster(&'static str),
    #[error(transparent)]
    Write(#[from] WriteError),
}

impl WriteRejection {
    fn status(&self) -> StatusCode {
        match self {
            Self::Disabled => StatusCode::NOT_FOUND,
            Self::MediaType(_) => StatusCode::UNSUPPORTED_MEDIA_TYPE,
            Self::Body(BodyError::TooLarge(_) | BodyError::TooMuchMemory) => {
                StatusCode::PAYLOAD_TOO_LARGE
            }
            // A sender drops its samples after 400, but can repeat a body that stalled or broke off.
            Self::Body(BodyError::Busy | BodyError::Read(_)) => StatusCode::SERVICE_UNAVAILABLE,
            Self::Decode(_) | Self::Samples(_) => StatusCode::BAD_REQUEST,
            Self::Cluster(_) | Self::Write(WriteError::NoMap | WriteError::NoReplica { .. }) => {
                StatusCode::SERVICE_UNAVAILABLE
            }
            Self::Write(WriteError::Replica { code, .. }) => match code {
                Code::DataLoss
                | Code::InvalidArgument
                | Code::PermissionDenied
                | Code::Unimplemented => StatusCode::INTERNAL_SERVER_ERROR,
                _ => StatusCode::SERVICE_UNAVAILABLE,
            },
        }
    }
}

impl IntoResponse for WriteRejection {
    /// Responds like Go's `http.Error`.
    fn into_response(self) -> Response {
        let status = self.status();
        let headers = [
            (header::CONTENT_TYPE, "text/plain; charset=utf-8"),
            (header::X_CONTENT_TYPE_OPTIONS, "nosniff"),
        ];
        let mut response = (status, headers, format!("{self}\n")).into_response();
        if status == StatusCode::SERVICE_UNAVAILABLE {
            let after = header::HeaderValue::from_static(RETRY_AFTER);
            response.headers_mut().insert(header::RETRY_AFTER, after);
        }
        response
    }
}

/// `POST /api/v1/write`
pub(super) async fn write(State(api): State<Arc<Api>>, headers: HeaderMap, body: Body) -> Response {
    let result = receive(&api, &headers, body).await;
    let status = match &result {
        Ok(()) => StatusCode::NO_CONTENT,
        Err(error) => error.status(),
    };
    api.receiver.metrics.count_response(status);
    match result {
        Ok(()) => status.into_response(),
        Err(error) => {
            tracing::debug!(%status, %error, "remote write rejected");
            error.into_response()
        }
    }
}

async fn receive(api: &Api, headers: &HeaderMap, body: Body) -> Result<(), WriteRejection> {
    if !api.settings.enable_remote_write_receiver {
        return Err(WriteRejection::Disabled);
    }
    let text = |name| headers.get(name).map_or("", |v| v.to_str().unwrap_or("?"));
    check_content_type(text(header::CONTENT_TYPE))?;
    check_encoding(text(header::CONTENT_ENCODING))?;
    let memory = api.engine.new_request();
    let body = body::receive(body, MAX_BODY_BYTES, &memory).await?;
    // A client that stalls takes no place.
    let places = &api.receiver.places;
    let _place = places.acquire().await.expect("it is never closed");
    let now = api.engine.components.clock.now();
    let (decoding, cache) = (Arc::clone(&memory), Arc::clone(&api.receiver.cache));
    let work = move || decode(&body, &cache, now, &decoding);
    store(api, api.engine.components.offload.run(work).await?).await
}

/// Decompresses and validates a request that arrived at `now`.
fn decode(
    body: &[u8],
    cache: &SeriesCache,
    now: Timestamp,
    memory: &RequestMemory,
) -> Result<ValidatedRequest, WriteRejection> {
    let mut reserved = Ok(());
    let mut reserve = |n_bytes| {
        reserved = memory.reserve(n_bytes);
        reserved.is_ok()
    };
    let decoded = remote::decompress(body, MAX_DECODED_BYTES, &mut reserve)
        .and_then(|request| write::validate(request, cache, now, &mut reserve));
    reserved.map_err(BodyError::from)?;
    Ok(decoded?)
}

/// Writes a validated request. Rejected samples are an error, although the others are stored.
async fn store(api: &Api, request: ValidatedRequest) -> Result<(), WriteRejection> {
    let metrics = &api.receiver.metrics;
    metrics.invalid_labels.inc_by(request.n_invalid);
    if api.engine.cluster().is_err() {
        return Err(WriteRejection::Cluster("the cluster is not known yet"));
    }
    let components = &api.engine.components;
    let written = cluster::write(&request.push, &api.engine.view.cluster, components);
    let written = tokio::time::timeout(TIMEOUT, written).await;
    let written = written.map_err(|_| WriteRejection::Cluster("the ingesters took too long"))??;
    metrics
        .samples
        .inc_by(request.n_samples.saturating_sub(written.n_refused));
    metrics
        .refused_samples
        .inc_by(request.n_refused + written.n_refused);
    let later = (written.n_refused > 0).then_some(written.reason);
    match request.reason.or(later) {
        None => Ok(()),
        Some(reason) => Err(WriteRejection::Samples(reason)),
    }
}

/// Rejects messages other than those of remote write 1.0, which is also the default.
fn check_content_type(given: &str) -> Result<(), WriteRejection> {
    let given = given.trim();
    let unsupported = |text: String| Err(WriteRejection::MediaType(text));
    let mut parts = given.split(';');
    match parts.next() {
        Some("") if given.is_empty() => return Ok(()),
        Some(CONTENT_TYPE) => {}
        _ => {
            return unsupported(format!(
                "expected {CONTENT_TYPE} as the first (media) part, got {given} content-type"
            ));
        }
    }
    for part in parts {
        match part.split('=').collect::<Vec<_>>()[..] {
            ["proto", V1] => return Ok(()),
            ["proto", V2] => {
                return unsupported(format!(
                    "{V2} protobuf message is not accepted by this server; accepted [{V1}]"
                ));
            }
            ["proto", other] => {
                return unsupported(format!(
                    "got {given} content type; unknown type for remote write protobuf message {other}, \
                     supported: {V1}, {V2}"
                ));
            }
            [_, _] => {}
            _ => {
                return unsupported(format!(
                    "as per https://www.rfc-editor.org/rfc/rfc9110#parameter expected parameters to be \
                     key-values, got {part} in {given} content-type"
                ));
            }
        }
    }
    Ok(())
}

/// Rejects encodings other than snappy, which is also the default.
fn check_encoding(given: &str) -> Result<(), WriteRejection> {
    if given.is_empty() || given.eq_ignore_ascii_case("snappy") {
        Ok(())
    } else {
        Err(WriteRejection::MediaType(format!(
            "{given} encoding (compression) is not accepted by this server; only snappy is acceptable"
        )))
    }
}
