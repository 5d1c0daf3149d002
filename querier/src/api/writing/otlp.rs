//! The receiver of OTLP, over HTTP and gRPC.
//!
//! gRPC is framed here and not by tonic, so that its messages pass the same limits of memory and time.
use std::{convert::Infallible, io::Read as _, sync::Arc};

use axum::{
    body::{Body, Bytes},
    extract::State,
    http::{HeaderMap, HeaderName, StatusCode, header},
    response::{IntoResponse as _, Response},
};
use http_body_util::{BodyExt as _, Full};
use otlp::Encoding;
use remote::{Budget, DecodeError, Reserve};
use tonic::{Code, Status};

use super::push::{self, MAX_DECODED_BYTES, WriteRejection, header_text};
use crate::api::Api;

pub(crate) const GRPC_PATH: &str =
    "/opentelemetry.proto.collector.metrics.v1.MetricsService/Export";
/// A compressed body grows in steps of this many bytes.
const STEP_BYTES: usize = 256 << 10;

/// `POST /api/v1/otlp/v1/metrics`
pub(crate) async fn http(
    State(api): State<Arc<Api>>,
    headers: HeaderMap,
    body: Body,
) -> Result<Response, WriteRejection> {
    let is_gzip = admit(&api, header_text(&headers, header::CONTENT_ENCODING))?;
    let given = header_text(&headers, header::CONTENT_TYPE);
    let encoding = [Encoding::Json, Encoding::Protobuf]
        .into_iter()
        .find(|one| given.split(';').next() == Some(one.content_type()));
    let encoding = encoding.ok_or_else(|| invalid(format!("unsupported content type: {given}, supported: [application/json, application/x-protobuf]")))?;
    let message = receive(&api, body, encoding, move |body| Ok((is_gzip, body))).await?;
    Ok(([(header::CONTENT_TYPE, encoding.content_type())], message).into_response())
}

/// `MetricsService.Export`
pub(crate) async fn grpc(State(api): State<Arc<Api>>, headers: HeaderMap, body: Body) -> Response {
    let received = async {
        admit(&api, header_text(&headers, "grpc-encoding"))?;
        receive(&api, body, Encoding::Protobuf, unframe).await
    };
    let message = match received.await {
        Ok(message) => message,
        Err(error) => {
            let code = match error.status() {
                StatusCode::NOT_FOUND => Code::Unimplemented,
                StatusCode::BAD_REQUEST => Code::InvalidArgument,
                StatusCode::PAYLOAD_TOO_LARGE => Code::ResourceExhausted,
                StatusCode::SERVICE_UNAVAILABLE => Code::Unavailable,
                _ => Code::Internal,
            };
            return Status::new(code, String::from_iter(error.to_string().chars().take(512)))
                .into_http();
        }
    };
    let frame = Bytes::from([&[0][..], &(message.len() as u32).to_be_bytes(), &message].concat());
    let trailers = HeaderMap::from_iter([(HeaderName::from_static("grpc-status"), 0.into())]);
    let body = Full::new(frame).with_trailers(async { Some(Ok::<_, Infallible>(trailers)) });
    (
        [(header::CONTENT_TYPE, "application/grpc")],
        Body::new(body),
    )
        .into_response()
}

fn invalid(text: impl ToString) -> DecodeError {
    DecodeError::Invalid(text.to_string())
}

/// Fails unless the receiver is enabled and knows `compression`. Returns true for gzip.
fn admit(api: &Api, compression: &str) -> Result<bool, WriteRejection> {
    match compression {
        _ if !api.settings.push.enable_otlp => Err(WriteRejection::Disabled("otlp", "otlp")),
        "" | "identity" | "gzip" => Ok(compression == "gzip"),
        other => Err(invalid(format!(
            r#"unsupported compression: {other}. Only "gzip" or no compression supported"#
        ))
        .into()),
    }
}

/// Returns whether the message of a call is compressed, and its bytes.
fn unframe(body: &[u8]) -> Result<(bool, &[u8]), DecodeError> {
    match body.split_first_chunk::<5>() {
        Some(([flag @ 0..=1, length @ ..], message))
            if u32::from_be_bytes(*length) as usize == message.len() =>
        {
            Ok((*flag == 1, message))
        }
        _ => Err(invalid("the body is not one gRPC message")),
    }
}

/// Stores the message that `open` finds in `body`, and returns that of the response.
async fn receive(
    api: &Arc<Api>,
    body: Body,
    encoding: Encoding,
    open: impl FnOnce(&[u8]) -> Result<(bool, &[u8]), DecodeError> + Send + 'static,
) -> Result<Vec<u8>, WriteRejection> {
    // With other settings, the series would get other names.
    let section = api
        .engine
        .configuration()
        .otlp
        .clone()
        .ok_or(WriteRejection::Cluster(
            "the configuration is not known yet",
        ))?;
    let settings = otlp::Settings {
        section,
        deltas: api.settings.push.deltas,
        has_metadata_labels: api.settings.push.has_metadata_labels,
        lookback_delta: api.settings.query.lookback_delta,
    };
    let stored = push::receive(api, body, move |validator, body, reserve| {
        match open(&body)? {
            (true, message) => {
                validator.otlp(&gunzip(message, reserve)?, encoding, &settings, reserve)
            }
            (false, message) => validator.otlp(message, encoding, &settings, reserve),
        }
    })
    .await?;
    match stored.reason {
        Some(reason) if stored.n_floats + stored.n_histograms + stored.n_exemplars == 0 => {
            Err(WriteRejection::Samples(reason))
        }
        reason => Ok(encoding.response(stored.n_refused, reason)),
    }
}

fn gunzip(body: &[u8], reserve: &mut Reserve<'_>) -> Result<Vec<u8>, DecodeError> {
    let (mut decoder, mut message, mut budget) = (
        flate2::bufread::MultiGzDecoder::new(body),
        Vec::new(),
        Budget::new(reserve),
    );
    while message.len() <= MAX_DECODED_BYTES {
        budget.take(2 * STEP_BYTES)?;
        if decoder
            .by_ref()
            .take(STEP_BYTES as u64)
            .read_to_end(&mut message)
            .map_err(|error| invalid(format!("gzip: {error}")))?
            < STEP_BYTES
        {
            return Ok(message);
        }
    }
    Err(invalid(format!(
        "the decompressed body is larger than {MAX_DECODED_BYTES} bytes; send smaller batches"
    )))
}
