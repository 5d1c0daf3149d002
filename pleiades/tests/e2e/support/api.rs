//! A client of the HTTP API.
use std::time::Duration;

use bytes::Bytes;
use http::{Method, Request, request::Builder};
use http_body_util::{BodyExt as _, Full};
use hyper_util::{
    client::legacy::{Client, connect::HttpConnector},
    rt::TokioExecutor,
};
use serde_json::Value;
use url::form_urlencoded::Serializer;

/// The timeout of a request.
const LIMIT: Duration = Duration::from_secs(30);

/// The HTTP API of a server.
#[derive(Clone)]
pub(crate) struct Api {
    base: String,
    client: Client<HttpConnector, Full<Bytes>>,
}

/// A series of a query result: the labels, and the samples as time in seconds and value as text.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Series {
    pub(crate) labels: Value,
    pub(crate) samples: Vec<(f64, String)>,
}

impl Api {
    /// The API of the server at `address`.
    pub(crate) fn new(address: &str) -> Self {
        Self {
            base: format!("http://{address}"),
            client: Client::builder(TokioExecutor::new()).build_http(),
        }
    }

    /// Returns the URL of the server.
    pub(crate) fn url(&self) -> &str {
        &self.base
    }

    /// Returns the status and the body of the response.
    pub(crate) async fn send(&self, method: Method, path: &str) -> Result<(u16, String), String> {
        self.send_form(method, path, "").await
    }

    /// Like [`Self::send`], with a form as the body of the request.
    pub(crate) async fn send_form(
        &self,
        method: Method,
        path: &str,
        form: &str,
    ) -> Result<(u16, String), String> {
        let mut request = Request::builder()
            .method(method)
            .uri(format!("{}{path}", self.base));
        if !form.is_empty() {
            request = request.header("Content-Type", "application/x-www-form-urlencoded");
        }
        self.exchange(request, form.to_owned().into()).await
    }

    /// Sends a remote write request, and returns the status and the body of the response.
    pub(crate) async fn write(&self, body: Bytes) -> Result<(u16, String), String> {
        let request = Request::post(format!("{}/api/v1/write", self.base))
            .header("Content-Type", "application/x-protobuf")
            .header("Content-Encoding", "snappy");
        self.exchange(request, body).await
    }

    async fn exchange(&self, request: Builder, body: Bytes) -> Result<(u16, String), String> {
        let request = request.body(Full::new(body)).expect("the path is a path");
        let uri = request.uri().clone();
        let exchange = async {
            let answer = self
                .client
                .request(request)
                .await
                .map_err(|e| e.to_string())?;
            let status = answer.status().as_u16();
            let body = answer.into_body().collect().await;
            let body = body.map_err(|e| e.to_string())?.to_bytes();
            Ok((status, String::from_utf8_lossy(&body).into_owned()))
        };
        let result = tokio::time::timeout(LIMIT, exchange).await;
        result.unwrap_or_else(|_| Err(format!("{uri}: no response within {LIMIT:?}")))
    }

    /// Returns the status and the JSON at `path`.
    pub(crate) async fn get(&self, path: &str) -> Result<(u16, Value), String> {
        let (status, body) = self.send(Method::GET, path).await?;
        let json = serde_json::from_str(&body);
        Ok((
            status,
            json.map_err(|_| format!("{status} {path}: {body:?}"))?,
        ))
    }

    /// Returns the `data` of the response at `path`, which must be a success without warnings.
    pub(crate) async fn data(&self, path: &str) -> Result<Value, String> {
        let (status, mut answer) = self.get(path).await?;
        let is_complete = answer["status"] == "success" && answer["warnings"].is_null();
        if is_complete && status == 200 {
            Ok(answer["data"].take())
        } else {
            Err(format!("{status} {path}: {answer}"))
        }
    }

    /// Returns the value of the server's own `metric`, which has no labels.
    pub(crate) async fn metric(&self, metric: &str) -> Result<u64, String> {
        let (_, page) = self.send(Method::GET, "/metrics").await?;
        let value = |line: &str| line.strip_prefix(metric)?.trim().parse().ok();
        let value = page.lines().find_map(value);
        value.ok_or_else(|| format!("{} has no metric {metric}", self.base))
    }

    /// Returns the result of `expr` at `time`, by default now.
    pub(crate) async fn query(&self, expr: &str, time: Option<f64>) -> Result<Vec<Series>, String> {
        let mut form = Serializer::new(String::new());
        form.append_pair("query", expr);
        if let Some(time) = time {
            form.append_pair("time", &time.to_string());
        }
        let data = self
            .data(&format!("/api/v1/query?{}", form.finish()))
            .await?;
        let result = data["result"].as_array();
        result
            .ok_or_else(|| format!("{expr}: no list in {data}"))?
            .iter()
            .map(|series| Series::of(series).ok_or_else(|| format!("{expr}: {series}")))
            .collect()
    }

    /// Returns the value of `expr` now, which must have a single series.
    pub(crate) async fn value(&self, expr: &str) -> Result<f64, String> {
        let series = self.query(expr, None).await?;
        match series.as_slice() {
            [one] => one.samples[0]
                .1
                .parse()
                .map_err(|_| format!("{expr}: {one:?}")),
            other => Err(format!("{expr}: {} series", other.len())),
        }
    }
}

impl Series {
    fn of(series: &Value) -> Option<Self> {
        // Histograms are compared as JSON.
        let text = |value: &Value| match value {
            Value::String(text) => Some(text.clone()),
            Value::Object(_) => Some(value.to_string()),
            _ => None,
        };
        let sample = |pair: &Value| Some((pair[0].as_f64()?, text(&pair[1])?));
        let lists = ["values", "histograms"].map(|key| series[key].as_array());
        let samples = match lists {
            [None, None] => {
                let one = series.get("value").or_else(|| series.get("histogram"));
                vec![sample(one?)?]
            }
            lists => {
                let all = lists.into_iter().flatten().flatten();
                all.map(sample).collect::<Option<_>>()?
            }
        };
        Some(Self {
            labels: series["metric"].clone(),
            samples,
        })
    }

    /// Returns the number of missing samples between the first and the last one, at one sample per `interval` seconds.
    ///
    /// A sample may be late by less than half an interval.
    pub(crate) fn n_missing(&self, interval: f64) -> usize {
        let (Some(first), Some(last)) = (self.samples.first(), self.samples.last()) else {
            return 0;
        };
        let n_slots = ((last.0 - first.0) / interval).round() as usize + 1;
        n_slots.saturating_sub(self.samples.len())
    }
}
