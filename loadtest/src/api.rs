//! Calls of the Prometheus API of a system.
use std::net::SocketAddr;

use anyhow::{Context as _, bail};

use crate::compare::{Client, Query};

/// Returns a client of the API at `address`.
pub(super) fn client(address: SocketAddr) -> anyhow::Result<Client> {
    Ok(Client::new(format!("http://{address}").parse()?))
}

/// Evaluates an instant query at the Unix time `at`. Returns the value of the only series, or `None` if there is none.
pub(super) async fn query_number(
    client: &Client,
    text: &str,
    at: f64,
) -> anyhow::Result<Option<f64>> {
    let query = Query::instant(text, at);
    // VictoriaMetrics would otherwise return a cached result.
    let path = format!("{}&nocache=1", query.path_and_query());
    let answer = client.get(&path).await?;
    if answer["status"] != "success" {
        bail!("{text} failed: {answer}");
    }
    let series = answer["data"]["result"].as_array();
    let series = series.with_context(|| format!("{text} did not return a vector: {answer}"))?;
    match series.as_slice() {
        [] => Ok(None),
        [one] => {
            let value = one["value"][1].as_str().and_then(|v| v.parse().ok());
            Ok(Some(value.with_context(|| {
                format!("{text} did not return a number: {answer}")
            })?))
        }
        several => bail!("{text} returned {} series", several.len()),
    }
}
