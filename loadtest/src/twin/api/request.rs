//! Draws a request. Most of its parts are usual, so that each odd one shows its own effect.
use std::{fmt, io::Write as _};

use fastrand::Rng;
use flate2::{Compression, write::GzEncoder};
use model::{Labels, Matcher, Millis, Sample, Series, TimeRange, Timestamp};
use remote::{
    Encoder, Version,
    query::{Query, ReadRequest},
};
use serde_json::json;

use super::routes::{Route, supported};

const FORM: &str = "application/x-www-form-urlencoded";
/// Lines that clients and proxies add.
const HEADERS: [&str; 11] = [
    "Accept: */*",
    "Accept: application/json",
    "Accept: text/html,application/xhtml+xml;q=0.9",
    "Accept-Encoding: gzip",
    "Accept-Encoding: gzip, deflate, br, zstd",
    "Accept-Encoding: identity",
    "Authorization: Bearer token",
    "Origin: http://grafana.invalid",
    "X-Scope-OrgID: fake",
    "X-Grafana-User: Jürgen",
    "Expect: 100-continue",
];

type Pairs = Vec<(&'static str, String)>;

#[derive(Clone)]
pub(super) struct Request {
    pub(super) route: Route,
    pub(super) method: &'static str,
    /// The path and the query.
    pub(super) target: String,
    version: &'static str,
    headers: Vec<String>,
    pub(super) body: Vec<u8>,
    is_chunked: bool,
    /// The parameters of a multipart body, URL-encoded.
    plain_form: Option<String>,
}

fn pick<T: Copy>(rng: &mut Rng, all: &[T]) -> T {
    all[rng.usize(..all.len())]
}

/// Returns true about once in `n` times.
fn one_in(rng: &mut Rng, n: u8) -> bool {
    rng.u8(..n) == 0
}

impl Request {
    pub(super) fn draw(seed: u64, now: Timestamp, is_old: bool) -> Self {
        let rng = &mut Rng::with_seed(seed);
        let route = Route::draw(rng, is_old);
        let mut method = pick(rng, &Vec::from_iter(route.methods.split(' ')));
        if one_in(rng, 15) && route.path != "/-/quit" {
            method = pick(rng, &["GET", "POST", "PUT", "HEAD", "OPTIONS", "PATCH"]);
        }
        let target = match rng.u8(..50) {
            0 | 1 => format!("/{}", route.path),
            2 => format!("/graph/..{}", route.path),
            3 => route.path.replace("/v1/", "/v1//"),
            4 => format!("{}/", route.path),
            _ => route.path.to_owned(),
        };
        let version = if one_in(rng, 20) { "1.0" } else { "1.1" };
        let is_chunked = version == "1.1" && one_in(rng, 6);
        let mut headers = Vec::from_iter((0..rng.u8(..3)).map(|_| pick(rng, &HEADERS).to_owned()));
        match rng.u8(..30) {
            0 => headers.extend((0..120).map(|i| format!("X-Hop-{i}: {i}"))),
            1 => headers.push(format!("Cookie: session={}", "c".repeat(30_000))),
            _ => {}
        }
        let mut request = Self {
            route,
            method,
            target,
            version,
            headers,
            body: Vec::new(),
            is_chunked,
            plain_form: None,
        };
        if route.methods == "POST" {
            request.add_message(rng, seed, now, is_old);
        } else {
            let pairs = parameters(rng, route, now, is_old);
            request.add_parameters(rng, &pairs);
        }
        request
    }

    /// Returns the same request with a URL-encoded form, if it has a multipart form.
    pub(super) fn with_plain_form(&self) -> Option<Self> {
        let mut plain = self.clone();
        plain.body = plain.plain_form.take()?.into();
        plain
            .headers
            .retain(|line| !line.starts_with("Content-Type"));
        plain.headers.push(format!("Content-Type: {FORM}"));
        Some(plain)
    }

    fn add_parameters(&mut self, rng: &mut Rng, pairs: &[(&str, String)]) {
        let has_body = matches!(self.method, "POST" | "PUT") && !one_in(rng, 5);
        let n_in_url = match has_body {
            true if one_in(rng, 4) => rng.usize(..=pairs.len()),
            true => 0,
            false => pairs.len(),
        };
        let (in_url, in_body) = pairs.split_at(n_in_url);
        if !in_url.is_empty() {
            self.target += &format!("?{}", encode(rng, in_url));
        }
        if has_body && one_in(rng, 6) {
            let part = |(name, value): &(&str, String)| {
                format!(
                    "--cut\r\nContent-Disposition: form-data; name=\"{name}\"\r\n\r\n{value}\r\n"
                )
            };
            let mut plain = form_urlencoded::Serializer::new(String::new());
            self.plain_form = Some(plain.extend_pairs(in_body).finish());
            self.body = (String::from_iter(in_body.iter().map(part)) + "--cut--\r\n").into();
            self.headers
                .push("Content-Type: multipart/form-data; boundary=cut".to_owned());
        } else if has_body {
            self.body = encode(rng, in_body).into();
            let (with_charset, capitals) = (format!("{FORM}; charset=UTF-8"), FORM.to_uppercase());
            let kind = pick(
                rng,
                &[
                    FORM,
                    FORM,
                    FORM,
                    FORM,
                    FORM,
                    &with_charset,
                    &capitals,
                    "application/json",
                ],
            );
            self.headers.push(format!("Content-Type: {kind}"));
        }
    }

    /// Adds a request of remote read, remote write or OTLP.
    fn add_message(&mut self, rng: &mut Rng, seed: u64, now: Timestamp, is_old: bool) {
        let (mut kind, mut encoding) = (Version::V1.content_type(), "snappy");
        if self.route.path.ends_with("read") {
            let matchers = vec![Matcher::equal("__name__", pick(rng, &["up", "none"]))];
            let range = TimeRange::between(now - Millis::from_seconds(60), now);
            let message = ReadRequest {
                queries: vec![Query { matchers, range }],
                wants_chunks: rng.bool(),
            };
            self.body = remote::compress(&message.encode());
        } else if self.route.path.ends_with("write") {
            let name = if !is_old && one_in(rng, 10) {
                ""
            } else {
                "pushed"
            };
            let labels = Labels::from_pairs([("__name__", name), ("seed", &seed.to_string())]);
            let mut encoder = Encoder::new(Version::V1);
            encoder.add_series(&Series::from_samples(
                labels,
                vec![Sample {
                    at: now,
                    value: 1.0,
                }],
            ));
            self.body = encoder.take();
        } else {
            let point = json!({"asDouble": 1, "timeUnixNano": format!("{}000000", now.as_millis()), "attributes": [{"key": "seed", "value": {"intValue": seed}}]});
            let metrics = json!([{"name": "exported", "gauge": {"dataPoints": [point]}}]);
            self.body = json!({"resourceMetrics": [{"scopeMetrics": [{"metrics": metrics}]}]})
                .to_string()
                .into();
            (kind, encoding) = ("application/json", pick(rng, &["", "gzip"]));
            if encoding == "gzip" {
                let mut encoder = GzEncoder::new(Vec::new(), Compression::fast());
                let compressed = encoder
                    .write_all(&self.body)
                    .and_then(|()| encoder.finish());
                self.body = compressed.expect("writing to memory does not fail");
            }
        }
        match rng.u8(..12) {
            0 => self.body.truncate(self.body.len() / 2),
            1 => self.body.clear(),
            2 if !is_old => kind = pick(rng, &["", "text/plain", FORM]),
            3 if !is_old => encoding = pick(rng, &["", "zstd", "deflate"]),
            _ => {}
        }
        let headers = [("Content-Type", kind), ("Content-Encoding", encoding)].into_iter();
        self.headers.extend(
            headers
                .filter(|(_, value)| !value.is_empty())
                .map(|(name, value)| format!("{name}: {value}")),
        );
    }

    /// Returns the bytes that a client sends.
    pub(super) fn to_bytes(&self) -> Vec<u8> {
        let Self {
            method,
            target,
            version,
            body,
            ..
        } = self;
        let mut head =
            format!("{method} {target} HTTP/{version}\r\nHost: twin\r\nConnection: close\r\n");
        head.extend(self.headers.iter().flat_map(|line| [line, "\r\n"]));
        let (before, after) = match body.len() {
            0 => ("\r\n".to_owned(), ""),
            n if self.is_chunked => (
                format!("Transfer-Encoding: chunked\r\n\r\n{n:x}\r\n"),
                "\r\n0\r\n\r\n",
            ),
            n => (format!("Content-Length: {n}\r\n\r\n"), ""),
        };
        [head.as_bytes(), before.as_bytes(), body, after.as_bytes()].concat()
    }
}

/// Returns parameters of `route`, of which some are odd, missing, repeated or unknown.
fn parameters(rng: &mut Rng, route: Route, now: Timestamp, is_old: bool) -> Pairs {
    let mut pairs = Pairs::new();
    for name in route
        .parameters
        .split_whitespace()
        .filter_map(|name| supported(name, is_old))
    {
        let is_given = if name.ends_with('!') {
            !one_in(rng, 20)
        } else {
            one_in(rng, 4)
        };
        let name = name.trim_end_matches('!');
        let (usual, odd) = route.values(name);
        for _ in 0..usize::from(is_given) * (1 + usize::from(one_in(rng, 10))) {
            let values = if one_in(rng, 7) { odd } else { usual };
            pairs.extend(
                supported(pick(rng, values), is_old).map(|value| (name, expand(value, now))),
            );
        }
    }
    pairs.extend(one_in(rng, 10).then(|| ("dedup", "true".to_owned())));
    rng.shuffle(&mut pairs);
    pairs
}

/// Replaces the capitals in a value of [`Route::values`].
fn expand(value: &str, now: Timestamp) -> String {
    let end = now.as_millis() / 1000 + 1;
    let date = |seconds| {
        chrono::DateTime::from_timestamp(seconds, 0)
            .unwrap_or_default()
            .to_rfc3339()
    };
    let pods = |n| Vec::from_iter((0..n).map(|i| format!("checkout-7d9c6b5f4d-{i:05}"))).join("|");
    match value {
        "NOW_DATE" => date(end),
        "BEFORE_DATE" => date(end - 60),
        _ if value.contains("MANY_PODS") => value.replace("MANY_PODS", &pods(2600)),
        _ if value.contains("PODS") => value.replace("PODS", &pods(200)),
        _ => value
            .replace("NOW", &end.to_string())
            .replace("BEFORE", &(end - 60).to_string()),
    }
}

/// Encodes `pairs` as a library does, or as a person does for `curl -g`.
fn encode(rng: &mut Rng, pairs: &[(&str, String)]) -> String {
    if one_in(rng, 8) {
        let typed = |value: &str| {
            value
                .replace(' ', "%20")
                .replace('#', "%23")
                .replace('\n', "%0A")
        };
        return Vec::from_iter(
            pairs
                .iter()
                .map(|(name, value)| format!("{name}={}", typed(value))),
        )
        .join("&");
    }
    let encoded = form_urlencoded::Serializer::new(String::new())
        .extend_pairs(pairs)
        .finish();
    if rng.bool() {
        encoded.replace('+', "%20")
    } else {
        encoded
    }
}

impl fmt::Display for Request {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self {
            method,
            target,
            version,
            ..
        } = self;
        let (headers, body) = (
            self.headers.join(", "),
            self.body.escape_ascii().to_string(),
        );
        write!(
            f,
            "{method} {target:.200} HTTP/{version} [{headers:.120}] {body:.200}"
        )
    }
}
