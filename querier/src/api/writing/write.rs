//! `POST /api/v1/write`: the receiver of remote write.
//!
//! Source: Prometheus, `storage/remote/write_handler.go`.
use std::sync::Arc;

use axum::{
    body::Body,
    extract::State,
    http::{HeaderMap, StatusCode, header},
    response::{IntoResponse as _, Response},
};
use remote::{Version, WRITTEN_HEADERS};

use super::push::{self, MAX_DECODED_BYTES, Stored, WriteRejection, header_text};
use crate::api::Api;

const CONTENT_TYPE: &str = Version::V1.content_type();

/// `POST /api/v1/write`. Rejected samples are an error, although the others are stored.
pub(crate) async fn write(State(api): State<Arc<Api>>, headers: HeaderMap, body: Body) -> Response {
    let (error, stored) = match receive(&api, &headers, body).await {
        Ok(mut stored) => (stored.reason.take().map(WriteRejection::Samples), stored),
        Err(error) => (Some(error), Stored::default()),
    };
    let error = error.inspect(
        |error| tracing::debug!(status = %error.status(), %error, "remote write rejected"),
    );
    let response = match (error, &stored.standby) {
        (Some(error), _) => error.into_response(),
        (None, Some(text)) => push::plain(StatusCode::ACCEPTED, text),
        (None, None) => StatusCode::NO_CONTENT.into_response(),
    };
    api.receiver.metrics.count_response(response.status());
    let [floats, histograms, exemplars] = WRITTEN_HEADERS;
    let written = [
        (floats, stored.n_floats),
        (histograms, stored.n_histograms),
        (exemplars, stored.n_exemplars),
    ];
    (written, response).into_response()
}

async fn receive(
    api: &Arc<Api>,
    headers: &HeaderMap,
    body: Body,
) -> Result<Stored, WriteRejection> {
    if !api.settings.enable_remote_write_receiver {
        return Err(WriteRejection::Disabled("remote", "remote-write"));
    }
    let (version, settings) = (
        version(header_text(headers, header::CONTENT_TYPE))?,
        &api.settings.push,
    );
    if !settings.versions.contains(&version) {
        let accepted = Vec::from_iter(settings.versions.iter().map(Version::to_string)).join(" ");
        return Err(WriteRejection::MediaType(format!(
            "{version} protobuf message is not accepted by this server; accepted [{accepted}]"
        )));
    }
    check_encoding(header_text(headers, header::CONTENT_ENCODING))?;
    push::receive(api, body, move |validator, body, reserve| {
        validator.remote_write(
            remote::decompress(&body, MAX_DECODED_BYTES, reserve)?,
            version,
            reserve,
        )
    })
    .await
}

/// Returns the version that a content type names. The default is 1.0.
fn version(given: &str) -> Result<Version, WriteRejection> {
    let given = given.trim();
    let unsupported = |text: String| Err(WriteRejection::MediaType(text));
    let mut parts = given.split(';');
    match parts.next() {
        Some("") if given.is_empty() => return Ok(Version::V1),
        Some(CONTENT_TYPE) => {}
        _ => {
            return unsupported(format!(
                "expected {CONTENT_TYPE} as the first (media) part, got {given} content-type"
            ));
        }
    }
    for part in parts {
        match part.trim().split('=').collect::<Vec<_>>()[..] {
            ["proto", name] => {
                return name
                    .parse()
                    .or_else(|error| unsupported(format!("got {given} content type; {error}")));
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
    Ok(Version::V1)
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
