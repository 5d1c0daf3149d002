//! `pleiades check healthy`, `ready` and `members`.
//!
//! Source: `CheckServerStatus` in Prometheus, `cmd/promtool/main.go`.
use std::time::Duration;

use anyhow::{Context as _, bail};
use http::StatusCode;
use querier::answers::{Cluster, Member};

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

/// Returns what is wrong with `member`. An unhealthy querier does not count, since a replaced one stays listed for a while.
fn problems(member: &Member) -> Vec<String> {
    if member.aside.is_empty() && member.role != "querier" && member.state == "unhealthy" {
        return vec![format!(
            "{} has been unhealthy since {}",
            member.id, member.since
        )];
    }
    member
        .aside
        .iter()
        .map(|aside| aside.message.clone())
        .collect()
}

impl Server {
    /// Fails with a line for each problem of a member.
    pub(super) async fn members(&self) -> anyhow::Result<String> {
        #[derive(serde::Deserialize)]
        struct Answer {
            data: Cluster,
        }
        let body = self
            .ask("/api/v1/status/cluster")
            .await
            .context("cannot list the members, which needs a querier and a leading discoverer")?;
        let Answer { data } =
            serde_json::from_str(&body).context("--url does not lead to a querier of Pleiades")?;

        let problems = Vec::from_iter(data.members.iter().flat_map(problems));
        if !problems.is_empty() {
            bail!("{}", problems.join("\n       "));
        }
        Ok("No member is unhealthy or set aside.".to_owned())
    }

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
