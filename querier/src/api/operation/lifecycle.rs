//! `/-/reload`: the leading discoverer reloads the configuration. `/-/quit` stops this process.
use std::{sync::Arc, time::Duration};

use axum::{
    extract::State,
    http::StatusCode,
    response::{IntoResponse as _, Response},
};

use crate::api::Api;

const DISABLED: (StatusCode, &str) = (StatusCode::FORBIDDEN, "Lifecycle API is not enabled.");
/// How long a reload waits until the committed configuration has arrived.
const MAX_DELAY: Duration = Duration::from_secs(1);

/// `POST /-/reload`
pub(crate) async fn reload(State(api): State<Arc<Api>>) -> Response {
    if !api.settings.enable_lifecycle {
        return DISABLED.into_response();
    }
    match api.discoverers.reload().await {
        Ok(version) => {
            // The next request to this querier sees the new configuration.
            let mut cluster = api.engine.view.cluster.clone();
            let arrived =
                cluster.wait_for(|c| c.config.as_ref().is_some_and(|c| c.version >= version));
            let _ = tokio::time::timeout(MAX_DELAY, arrived).await;
            StatusCode::OK.into_response()
        }
        Err(status) => {
            let message = format!("failed to reload config: {}\n", status.message());
            (StatusCode::INTERNAL_SERVER_ERROR, message).into_response()
        }
    }
}

/// `GET /-/reload`
pub(crate) async fn wrong_method() -> (StatusCode, &'static str) {
    (
        StatusCode::METHOD_NOT_ALLOWED,
        "Only POST or PUT requests allowed",
    )
}

/// `/-/quit`
pub(crate) async fn quit(State(api): State<Arc<Api>>) -> (StatusCode, &'static str) {
    if !api.settings.enable_lifecycle {
        return DISABLED;
    }
    api.shutdown.cancel();
    (StatusCode::OK, "Requesting termination... Goodbye!")
}
