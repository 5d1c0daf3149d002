//! A client of a Prometheus API.
use anyhow::{Context as _, ensure};
use bytes::Bytes;
use http::{Request, StatusCode, Uri};
use http_body_util::{BodyExt as _, Full};
use hyper_util::{
    client::legacy::{self, connect::HttpConnector},
    rt::TokioExecutor,
};
use serde_json::Value;

use super::Query;

/// A client of one server.
#[derive(Clone, Debug)]
pub struct Client {
    base: Uri,
    http: legacy::Client<HttpConnector, Full<Bytes>>,
}

impl Client {
    /// Creates a client of the server at `base`.
    pub fn new(base: Uri) -> Self {
        Self {
            base,
            http: legacy::Client::builder(TokioExecutor::new()).build_http(),
        }
    }

    /// Returns the JSON response to `query`, which may report an error.
    ///
    /// # Errors
    /// If there is no response, or it is not JSON.
    pub async fn query(&self, query: &Query) -> anyhow::Result<Value> {
        self.get(&query.path_and_query())
            .await
            .with_context(|| format!("query {}: {query}", self.base))
    }

    /// Returns the JSON at `path`.
    ///
    /// # Errors
    /// If there is no response, or it is not JSON.
    pub async fn get(&self, path: &str) -> anyhow::Result<Value> {
        let (status, body) = self.response(path).await?;
        serde_json::from_slice(&body)
            .with_context(|| format!("the response with status {status} is not JSON"))
    }

    /// Returns the body at `path`.
    ///
    /// # Errors
    /// If there is no response, or its status is an error.
    pub async fn body(&self, path: &str) -> anyhow::Result<Bytes> {
        let (status, body) = self.response(path).await?;
        ensure!(status.is_success(), "{status} from {}", self.base);
        Ok(body)
    }

    /// Returns the status and the body at `path`.
    pub(crate) async fn response(&self, path: &str) -> anyhow::Result<(StatusCode, Bytes)> {
        self.exchange(Request::get(self.uri(path)?), Bytes::new())
            .await
    }

    /// Sends a remote write request to `path`.
    ///
    /// # Errors
    /// If there is no response, or its status is an error.
    pub async fn write(&self, path: &str, body: Bytes) -> anyhow::Result<()> {
        let request = Request::post(self.uri(path)?)
            .header("content-type", "application/x-protobuf")
            .header("content-encoding", "snappy")
            .header("x-prometheus-remote-write-version", "0.1.0");
        self.send(request, body).await.map(drop)
    }

    /// Sends a protobuf message to `path`.
    ///
    /// # Errors
    /// If there is no response, or its status is an error.
    pub async fn send_message(
        &self,
        path: &str,
        message: &impl prost::Message,
    ) -> anyhow::Result<()> {
        let request =
            Request::post(self.uri(path)?).header("content-type", "application/x-protobuf");
        self.send(request, message.encode_to_vec().into())
            .await
            .map(drop)
    }

    /// Sends a POST request without a body to `path` and returns the body of the response.
    ///
    /// # Errors
    /// If there is no response, or its status is an error.
    pub async fn post(&self, path: &str) -> anyhow::Result<Bytes> {
        self.send(Request::post(self.uri(path)?), Bytes::new())
            .await
    }

    /// Sends `text` to `path`.
    ///
    /// # Errors
    /// If there is no response, or its status is an error.
    pub async fn send_text(
        &self,
        method: http::Method,
        path: &str,
        text: String,
    ) -> anyhow::Result<()> {
        let request = Request::builder().method(method).uri(self.uri(path)?);
        self.send(request, text.into()).await.map(drop)
    }

    /// Sends a request and returns the body of a successful response.
    async fn send(&self, request: http::request::Builder, body: Bytes) -> anyhow::Result<Bytes> {
        let (status, body) = self.exchange(request, body).await?;
        let text = String::from_utf8_lossy(&body);
        ensure!(status.is_success(), "{status} from {}: {text}", self.base);
        Ok(body)
    }

    pub(crate) fn uri(&self, path: &str) -> anyhow::Result<Uri> {
        let base = self.base.to_string();
        Ok(format!("{}{path}", base.trim_end_matches('/')).parse()?)
    }

    async fn exchange(
        &self,
        request: http::request::Builder,
        body: Bytes,
    ) -> anyhow::Result<(StatusCode, Bytes)> {
        let response = self.http.request(request.body(Full::new(body))?).await?;
        let status = response.status();
        Ok((status, response.into_body().collect().await?.to_bytes()))
    }
}
