//! Mechanisms that request the complete set of targets periodically.
//!
//! Source: `discovery/refresh/refresh.go` in Prometheus.
use std::time::Duration;

use config::TargetGroup;
use model::quote::quote;
use runtime::Chain;
use tokio::time::{Instant, MissedTickBehavior, interval};
use tracing::error;

use super::{Publisher, api_client::ApiError};

/// Why a refresh failed.
#[derive(Debug, thiserror::Error)]
pub(crate) enum RefreshError {
    #[error(transparent)]
    Response(#[from] ApiError),
    #[error("{attempt}")]
    Api {
        /// The message of Prometheus.
        attempt: &'static str,
        source: ApiError,
    },
    #[error("unsupported content type {}", quote(.0))]
    ContentType(String),
}

/// Calls `source` every `pause`, starting at once, and publishes its groups. After a failure the last groups are kept.
pub(crate) async fn run<F: Future<Output = Result<Vec<TargetGroup>, RefreshError>>>(
    mechanism: &'static str,
    source: impl Fn() -> F,
    pause: Duration,
    publisher: Publisher,
) {
    let mut timer = interval(pause.max(Duration::from_millis(1)));
    timer.set_missed_tick_behavior(MissedTickBehavior::Delay);
    let mut _failure;
    loop {
        timer.tick().await;
        let began = Instant::now();
        let found = source().await;
        let failed = found.is_err();
        publisher
            .metrics()
            .refreshed(mechanism, began.elapsed(), failed);
        _failure = (found.as_ref().err()).map(|failed| publisher.failure(mechanism, Chain(failed)));
        match found {
            Ok(groups) => publisher.publish(groups),
            Err(failed) => {
                error!(mechanism, error = %Chain(&failed), "Unable to refresh target groups");
            }
        }
    }
}
