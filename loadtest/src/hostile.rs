//! Targets that misbehave. A scraper must report the error of such a target and stay unaffected otherwise.
mod bomb;

use std::{convert::Infallible, io::Write as _, net::SocketAddr, time::Duration};

use anyhow::Context as _;
use axum::{
    Json, Router,
    body::Body,
    extract::{Path, Query},
    response::{IntoResponse, Redirect, Response},
    routing::get,
};
use bytes::Bytes;
use fastrand::Rng;
use futures::{StreamExt as _, stream};
use http::{StatusCode, header};
use serde_json::json;
use tokio::net::TcpListener;

use crate::{print_line, shutdown_signal};

const TEXT: &str = "text/plain; version=0.0.4; charset=utf-8";
/// The size of "endless" bodies.
const ENDLESS_BYTES: usize = 10 << 30;

/// Arguments of `hostile`.
#[derive(Clone, Debug, clap::Args)]
pub struct Args {
    /// Address to listen on; port 0 selects a free port. The path / lists all targets.
    #[arg(long, default_value = "127.0.0.1:9500")]
    pub listen: SocketAddr,
}

/// Serves the targets until SIGTERM or Ctrl-C.
///
/// # Errors
/// If the server cannot listen on the address.
pub async fn run(args: Args) -> anyhow::Result<()> {
    let listener = TcpListener::bind(args.listen)
        .await
        .with_context(|| format!("listen on {}", args.listen))?;
    print_line(&format!("listening on {}", listener.local_addr()?));
    tokio::select! {
        result = async { axum::serve(listener, router()).await } => result.context("serve"),
        result = shutdown_signal() => result.context("wait for signals"),
    }
}

/// The text at `/`.
const PATHS: &str = "\
/good            a small valid page
/never           accepts the request and never responds
/slow            a valid page, one line every ?millis=1000
/endless         a valid page of 10 GB
/gzip-bomb       a valid page of 10 GB, compressed to a few MB
/many-series     a valid page of ?series=1000000 different series
/many-targets    for http_sd_configs: 10,000 targets that share a label of 1 MB
/broken          a valid page that ends with a broken connection
/garbage         ?bytes=1048576 random bytes
/huge-labels     a series with ?labels=4 label values of ?bytes=1048576
/bad-line        valid lines followed by an invalid one
/duplicate       a series twice, with different values
/duplicate-label a label name twice in one series
/no-type         a valid page without Content-Type
/wrong-type      an HTML page
/redirect        redirects to /good
/redirect-loop   redirects to itself
/status/CODE     a valid page with the status CODE
";

/// Returns the routes of all targets.
pub fn router() -> Router {
    let text = |page: &'static str| get(async move || ([(header::CONTENT_TYPE, TEXT)], page));
    Router::new()
        .route("/", get(async || PATHS))
        .route("/good", text(GOOD))
        .route("/never", get(std::future::pending::<()>))
        .route("/slow", get(slow))
        .route("/endless", get(async || streamed(endless())))
        .route("/gzip-bomb", get(gzip_bomb))
        .route("/many-series", get(many_series))
        .route("/many-targets", get(many_targets))
        .route("/broken", get(broken))
        .route("/garbage", get(garbage))
        .route("/huge-labels", get(huge_labels))
        .route("/bad-line", text("a 1\nb 2\nc{d=\"e\" 3\n"))
        .route("/duplicate", text("a{b=\"c\"} 1\na{b=\"c\"} 2\n"))
        .route("/duplicate-label", text("a{b=\"c\",b=\"d\"} 1\n"))
        .route("/no-type", get(async || Body::from(GOOD).into_response()))
        .route(
            "/wrong-type",
            get(async || axum::response::Html("<html>metrics</html>")),
        )
        .route("/redirect", get(async || Redirect::temporary("/good")))
        .route(
            "/redirect-loop",
            get(async || Redirect::temporary("/redirect-loop")),
        )
        .route("/status/{code}", get(status))
}

const GOOD: &str = "# TYPE good_total counter\ngood_total{a=\"b\"} 1\ngood_total{a=\"c\"} 2\n";

/// Returns a response in the text format whose body is a stream.
fn streamed(
    chunks: impl stream::Stream<Item = Result<Bytes, std::io::Error>> + Send + 'static,
) -> Response {
    ([(header::CONTENT_TYPE, TEXT)], Body::from_stream(chunks)).into_response()
}

/// Repeats a chunk of valid lines. A scraper sees the duplicate series only after it has read them.
fn endless() -> impl stream::Stream<Item = Result<Bytes, std::io::Error>> {
    let lines: String = (0..1024)
        .map(|i| format!("endless{{series=\"{i}\",filler=\"{:0>64}\"}} {i}\n", i))
        .collect();
    let chunk = Bytes::from(lines);
    let n_chunks = ENDLESS_BYTES / chunk.len();
    stream::repeat(chunk).take(n_chunks).map(Ok)
}

async fn gzip_bomb() -> Response {
    let headers = [
        (header::CONTENT_TYPE, TEXT),
        (header::CONTENT_ENCODING, "gzip"),
    ];
    let chunks = stream::iter(bomb::gzip(ENDLESS_BYTES).map(Ok::<_, Infallible>));
    (headers, Body::from_stream(chunks)).into_response()
}

async fn many_series(Query(query): Query<Size>) -> Response {
    const PER_CHUNK: usize = 10_000;
    let chunk = move |first: usize| {
        let mut lines = Vec::new();
        for i in first..query.series.min(first + PER_CHUNK) {
            writeln!(lines, "m{i:x} 1")?;
        }
        Ok(lines.into())
    };
    streamed(stream::iter(
        (0..query.series).step_by(PER_CHUNK).map(chunk),
    ))
}

async fn many_targets() -> impl IntoResponse {
    let targets: Vec<_> = (0..10_000).map(|i| format!("{i}.invalid")).collect();
    Json(json!([{"targets": targets, "labels": {"filler": "x".repeat(1 << 20)}}]))
}

async fn slow(Query(query): Query<Millis>) -> Response {
    let lines = stream::unfold(0, move |i| async move {
        tokio::time::sleep(Duration::from_millis(query.millis)).await;
        Some((
            Ok(Bytes::from(format!("slow{{line=\"{i}\"}} {i}\n"))),
            i + 1,
        ))
    });
    streamed(lines)
}

async fn broken() -> Response {
    let good = stream::repeat(Bytes::from_static(GOOD.as_bytes()))
        .take(100)
        .map(Ok);
    let end = stream::once(async { Err(std::io::Error::other("this page ends here")) });
    streamed(good.chain(end))
}

async fn garbage(Query(query): Query<Size>) -> impl IntoResponse {
    let mut bytes = vec![0; query.bytes];
    Rng::with_seed(0).fill(&mut bytes);
    ([(header::CONTENT_TYPE, TEXT)], bytes)
}

async fn huge_labels(Query(query): Query<Size>) -> impl IntoResponse {
    let mut page = "huge{".to_owned();
    for i in 0..query.labels {
        page += &format!("l{i}=\"");
        page.extend(std::iter::repeat_n('x', query.bytes));
        page += "\",";
    }
    page += "} 1\n";
    ([(header::CONTENT_TYPE, TEXT)], page)
}

async fn status(Path(code): Path<u16>) -> Response {
    match StatusCode::from_u16(code) {
        Ok(code) => (code, [(header::CONTENT_TYPE, TEXT)], GOOD).into_response(),
        Err(_) => StatusCode::NOT_FOUND.into_response(),
    }
}

#[derive(serde::Deserialize)]
#[serde(default, deny_unknown_fields)]
struct Millis {
    millis: u64,
}

impl Default for Millis {
    fn default() -> Self {
        Self { millis: 1000 }
    }
}

#[derive(serde::Deserialize)]
#[serde(default, deny_unknown_fields)]
struct Size {
    bytes: usize,
    labels: usize,
    series: usize,
}

impl Default for Size {
    fn default() -> Self {
        Self {
            bytes: 1 << 20,
            labels: 4,
            series: 1_000_000,
        }
    }
}
