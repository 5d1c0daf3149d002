//! Attacks by single requests. Each must get an error that contains the text `expected`.
use std::{net::SocketAddr, sync::LazyLock};

use anyhow::ensure;
use futures::future::try_join_all;
use prost::encoding;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};

use super::{connections::connect, victim::Victim};

pub(super) static EMPTY_LABELS: LazyLock<Vec<u8>> = LazyLock::new(|| empty_fields(1));
pub(super) static EMPTY_HISTOGRAMS: LazyLock<Vec<u8>> = LazyLock::new(|| empty_fields(4));

/// Returns a remote write request whose only series has 60 million empty fields with this `number`.
fn empty_fields(number: u32) -> Vec<u8> {
    let (mut field, mut request) = (Vec::new(), Vec::new());
    encoding::bytes::encode(number, &Vec::new(), &mut field);
    encoding::bytes::encode(1, &field.repeat(60_000_000), &mut request);
    remote::compress(&request)
}

/// Sends an instant query.
pub(super) async fn query(cluster: &Victim, text: &str, expected: &str) -> anyhow::Result<String> {
    form(cluster, "query", &format!("query={text}"), expected).await
}

/// Sends `form` to an endpoint of the API.
pub(super) async fn form(
    cluster: &Victim,
    endpoint: &str,
    form: &str,
    expected: &str,
) -> anyhow::Result<String> {
    let head = format!(
        "POST /api/v1/{endpoint} HTTP/1.0\r\nContent-Type: application/x-www-form-urlencoded"
    );
    send(cluster.querier, &head, form.as_bytes(), expected).await
}

/// Sends a remote write request.
pub(super) async fn write(cluster: &Victim, body: &[u8], expected: &str) -> anyhow::Result<String> {
    send(
        cluster.querier,
        "POST /api/v1/write HTTP/1.0",
        body,
        expected,
    )
    .await
}

/// Logs in to a discoverer several times at once as `admin:admin`.
pub(super) async fn guess_passwords(cluster: &Victim) -> anyhow::Result<String> {
    let address = cluster.member("discoverer-0")?.http;
    let head = "GET /status HTTP/1.0\r\nAuthorization: Basic YWRtaW46YWRtaW4=";
    let logins = (0..16).map(|_| send(address, head, &[], "Unauthorized"));
    Ok(try_join_all(logins).await?.remove(0))
}

async fn send(
    address: SocketAddr,
    head: &str,
    body: &[u8],
    expected: &str,
) -> anyhow::Result<String> {
    let head = format!("{head}\r\nContent-Length: {}\r\n\r\n", body.len());
    let mut stream = connect(address, &head).await?;
    stream.write_all(body).await?;
    let mut response = String::new();
    stream.take(4096).read_to_string(&mut response).await?;
    let status = response.split(' ').nth(1).unwrap_or_default();
    ensure!(
        status.starts_with('4') && response.contains(expected),
        "the response is {response:.400}"
    );
    Ok(format!("{status} `{expected}`"))
}
