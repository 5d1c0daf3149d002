//! Waits until a process is ready.
use std::time::Duration;

use fetch::{Client, Request};

/// The pause between two probes grows with the wait, since a hundred members may start together.
const MIN_POLL: Duration = Duration::from_millis(50);
const MAX_POLL: Duration = Duration::from_secs(1);
/// The timeout of a request.
const TIMEOUT: Duration = Duration::from_secs(2);

/// Returns once `/-/ready` at the address `http` responds with 200.
pub(super) async fn wait_until_ready(client: &Client, http: &str) {
    let request = Request::new(format!("http://{http}/-/ready"), TIMEOUT);
    let is_ready = |response: fetch::Response| response.status.is_success();
    let began = tokio::time::Instant::now();
    while !client.call(&request, None).await.is_ok_and(is_ready) {
        tokio::time::sleep((began.elapsed() / 20).clamp(MIN_POLL, MAX_POLL)).await;
    }
}
