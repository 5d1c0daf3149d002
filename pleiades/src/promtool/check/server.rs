//! `pleiades check healthy` and `pleiades check ready`.
//!
//! Source: `CheckServerStatus` in Prometheus, `cmd/promtool/main.go`.
use std::time::Duration;

use anyhow::bail;
use http::StatusCode;

use crate::client::{ClientArgs, with_scheme};

/// The timeout of the request.
const TIMEOUT: Duration = Duration::from_secs(10);

/// The server to check.
#[derive(Debug, clap::Args)]
pub(crate) struct Server {
    /// Where the server listens.
    #[arg(long, default_value = "http://localhost:9090")]
    url: String,
    #[command(flatten)]
    client: ClientArgs,
}

impl Server {
    /// Returns the body of the response at `path`. Fails unless the status is 200.
    pub(super) async fn ask(&self, path: &str) -> anyhow::Result<String> {
        let (client, request) = self.client.open(&self.url, path, TIMEOUT)?;
        let response = client.call(&request, None).await?;
        if response.status != StatusCode::OK {
            let server = with_scheme(&self.url);
            let status = response.status.as_u16();
            bail!("check failed: URL={server}, status={status}");
        }
        Ok(String::from_utf8_lossy(&response.body).into_owned())
    }
}

#[cfg(test)]
mod tests {
    use axum::{Router, routing::get};

    use super::*;

    #[tokio::test]
    async fn a_server_that_is_not_ready_fails_the_check() {
        let router = Router::new()
            .route("/-/healthy", get(async || "Healthy.\n"))
            .route("/-/ready", get(async || StatusCode::SERVICE_UNAVAILABLE));
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap();
        let serving = tokio::spawn(async { axum::serve(listener, router).await });
        let server = Server {
            client: ClientArgs::default(),
            url: format!("{address}/"),
        };
        assert_eq!(server.ask("/-/healthy").await.unwrap(), "Healthy.\n");
        let refused = server.ask("/-/ready").await.unwrap_err();
        assert_eq!(
            refused.to_string(),
            format!("check failed: URL=http://{address}/, status=503")
        );
        serving.abort();
    }
}
