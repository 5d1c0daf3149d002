//! A client of Prometheus' HTTP API.
use std::{net::SocketAddr, time::Duration};

use anyhow::{Context as _, bail, ensure};
use bytes::Bytes;
use http::{Method, Request};
use http_body_util::{BodyExt as _, Full};
use hyper_util::{
    client::legacy::{Client, connect::HttpConnector},
    rt::TokioExecutor,
};
use model::{Labels, Sample, Timestamp};
use remote::{Encoder, Version};
use serde_json::Value;

use crate::{Query, Series, TIMEOUT, query::instant_path};

/// A client of one server. Its clones share their connections.
#[derive(Clone, Debug)]
pub struct Api {
    url: String,
    client: Client<HttpConnector, Full<Bytes>>,
    timeout: Duration,
    /// The headers that it sends with every request.
    headers: Vec<(String, String)>,
}

impl Api {
    /// Returns a client of the server at `address`.
    pub fn new(address: SocketAddr) -> Self {
        Self::from_url(&format!("http://{address}"))
    }

    /// Returns a client of the server at `url`, which may have a path prefix.
    pub fn from_url(url: &str) -> Self {
        Self {
            url: url.trim_end_matches('/').to_owned(),
            // Pleiades closes a connection that is idle for a minute, which a request at that moment would not survive.
            client: Client::builder(TokioExecutor::new())
                .pool_idle_timeout(Duration::from_secs(20))
                .build_http(),
            timeout: TIMEOUT,
            headers: Vec::new(),
        }
    }

    /// Sets how long a request may take, which is [`TIMEOUT`] by default.
    #[must_use]
    pub fn with_timeout(self, timeout: Duration) -> Self {
        Self { timeout, ..self }
    }

    /// Returns a client that also sends this header with every request.
    #[must_use]
    pub fn with_header(&self, name: &str, value: &str) -> Self {
        let mut own = self.clone();
        own.headers.push((name.to_owned(), value.to_owned()));
        own
    }

    /// Returns the URL of the server, without a trailing slash.
    pub fn url(&self) -> &str {
        &self.url
    }

    /// Sends a request. Returns the status and the body of the response, even if the status is an error.
    pub async fn exchange(
        &self,
        method: Method,
        path: &str,
        headers: &[(&str, &str)],
        body: Bytes,
    ) -> anyhow::Result<(u16, Bytes)> {
        let url = format!("{}{path}", self.url);
        let mut request = Request::builder().method(&method).uri(&url);
        let own = self.headers.iter().map(|(name, value)| (&**name, &**value));
        for (name, value) in own.chain(headers.iter().copied()) {
            request = request.header(name, value);
        }
        let exchange = async {
            let response = self.client.request(request.body(Full::new(body))?).await?;
            let status = response.status().as_u16();
            Ok((status, response.into_body().collect().await?.to_bytes()))
        };
        tokio::time::timeout(self.timeout, exchange)
            .await
            .with_context(|| format!("no response within {:?}", self.timeout))
            .flatten()
            .with_context(|| format!("{method} {url}"))
    }

    /// Like [`Self::exchange`], but fails unless the status is a success.
    pub async fn call(
        &self,
        method: Method,
        path: &str,
        headers: &[(&str, &str)],
        body: Bytes,
    ) -> anyhow::Result<(u16, Bytes)> {
        let (status, body) = self.exchange(method, path, headers, body).await?;
        if !(200..300).contains(&status) {
            let text = String::from_utf8_lossy(&body);
            bail!("{status} from {}{path}: {text}", self.url);
        }
        Ok((status, body))
    }

    /// Sends a request without a body. Returns any status, and the response as text.
    pub async fn send(&self, method: Method, path: &str) -> anyhow::Result<(u16, String)> {
        let (status, body) = self.exchange(method, path, &[], Bytes::new()).await?;
        Ok((status, String::from_utf8_lossy(&body).into_owned()))
    }

    /// Returns the body of a successful GET request.
    pub async fn body(&self, path: &str) -> anyhow::Result<Bytes> {
        Ok(self.call(Method::GET, path, &[], Bytes::new()).await?.1)
    }

    /// Returns the body of a successful POST request.
    pub async fn post(&self, path: &str) -> anyhow::Result<Bytes> {
        Ok(self.call(Method::POST, path, &[], Bytes::new()).await?.1)
    }

    /// Sends a [`write_request`], which must succeed, and returns the status.
    pub async fn write(&self, request: Bytes) -> anyhow::Result<u16> {
        let mut headers = vec![("content-type", Version::V1.content_type())];
        headers.extend(Version::V1.headers());
        let response = self.call(Method::POST, "/api/v1/write", &headers, request);
        Ok(response.await?.0)
    }

    /// Returns the JSON at `path`, which may report an error or warnings.
    pub async fn get(&self, path: &str) -> anyhow::Result<Value> {
        let (status, body) = self.send(Method::GET, path).await?;
        serde_json::from_str(&body).with_context(|| format!("{status} {path}: {body:.400}"))
    }

    /// Returns the JSON for `query`, which may report an error or warnings.
    pub async fn answer(&self, query: &Query) -> anyhow::Result<Value> {
        self.get(&query.path_and_query()).await
    }

    /// Returns the `data` of the response at `path`, which must be a success without warnings.
    pub async fn data(&self, path: &str) -> anyhow::Result<Value> {
        let mut answer: Value = serde_json::from_slice(&self.body(path).await?)?;
        let warnings = &answer["warnings"];
        ensure!(answer["status"] == "success", "{path}: {answer}");
        ensure!(warnings.is_null(), "{path} has the warnings {warnings}");
        Ok(answer["data"].take())
    }

    /// Returns the result of `expr` at the Unix time `time`, by default the server's current time. A warning is an error.
    pub async fn query(&self, expr: &str, time: Option<f64>) -> anyhow::Result<Vec<Series>> {
        Series::parse_all(&self.data(&instant_path(expr, time)).await?)
    }

    /// Returns the current value of `expr`, which must have one series and no warning.
    pub async fn value(&self, expr: &str) -> anyhow::Result<f64> {
        let value = only_value(expr, &self.query(expr, None).await?)?;
        value.with_context(|| format!("{expr} returns no series"))
    }

    /// Returns the value of the only series of `expr` at the Unix time `time`, if there is one. Warnings are ignored.
    pub async fn find_value(&self, expr: &str, time: f64) -> anyhow::Result<Option<f64>> {
        // VictoriaMetrics would otherwise return a cached result.
        let path = instant_path(expr, Some(time)) + "&nocache=1";
        let answer: Value = serde_json::from_slice(&self.body(&path).await?)?;
        only_value(expr, &Series::parse_all(&answer["data"])?)
    }

    /// Returns the value of `series` on the server's own metrics page, where it must be.
    pub async fn metric(&self, series: &str) -> anyhow::Result<u64> {
        let value = self.find_metric(series).await?;
        value.with_context(|| format!("{} has no metric {series}", self.url))
    }

    /// Returns the value of `series`, spelled as on the server's own metrics page, if it is there.
    pub async fn find_metric(&self, series: &str) -> anyhow::Result<Option<u64>> {
        let page = self.body("/metrics").await?;
        let mut lines = str::from_utf8(&page)?.lines();
        let value = lines.find_map(|line| line.strip_prefix(series)?.strip_prefix(' '));
        Ok(value.map(str::parse).transpose()?)
    }

    /// Returns the sum of all series of the metric `name` on the server's own metrics page, which must have one.
    pub async fn metric_sum(&self, name: &str) -> anyhow::Result<f64> {
        let sum = self.find_metric_sum(name).await?;
        sum.with_context(|| format!("{} has no metric {name}", self.url))
    }

    /// Like [`Self::metric_sum`], but returns `None` if the page has no such series.
    pub async fn find_metric_sum(&self, name: &str) -> anyhow::Result<Option<f64>> {
        let page = self.body("/metrics").await?;
        let lines = str::from_utf8(&page)?.lines();
        let mut sum: Option<f64> = None;
        for (series, value) in lines.filter_map(|line| line.rsplit_once(' ')) {
            if series.split('{').next() == Some(name) {
                *sum.get_or_insert(0.0) += value.parse::<f64>()?;
            }
        }
        Ok(sum)
    }
}

fn only_value(expr: &str, result: &[Series]) -> anyhow::Result<Option<f64>> {
    match result {
        [] => Ok(None),
        [Series { samples, .. }] if samples.len() == 1 => Ok(Some(samples[0].1.parse()?)),
        _ => bail!("{expr} returns several samples in {} series", result.len()),
    }
}

/// Returns the body of a remote write 1.0 request. A sample is a Unix time in milliseconds and a value.
pub fn write_request<Samples: IntoIterator<Item = (i64, f64)>>(
    series: impl IntoIterator<Item = (Labels, Samples)>,
) -> Bytes {
    let mut encoder = Encoder::new(Version::V1);
    for (labels, samples) in series {
        let samples = samples.into_iter().map(|(millis, value)| Sample {
            at: Timestamp::from_millis(millis),
            value,
        });
        encoder.add_series(&model::Series::from_samples(labels, samples.collect()));
    }
    encoder.take().into()
}
