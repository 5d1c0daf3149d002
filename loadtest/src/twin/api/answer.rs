//! Receives an answer, and reduces it to what must be equal.
use std::{collections::BTreeSet, fmt, io::Read as _};

use anyhow::Context as _;
use harness::{Api, TIMEOUT};
use serde_json::Value;
use tokio::{
    io::{AsyncBufReadExt as _, AsyncReadExt as _, AsyncWriteExt as _, BufReader},
    net::TcpStream,
    time::timeout,
};

use super::request::Request;

#[derive(Default)]
pub(super) struct Answer {
    pub(super) status: u16,
    /// The content type without its parameters.
    pub(super) media_type: String,
    /// The path and the type of each value in JSON.
    shape: BTreeSet<String>,
    pub(super) text: String,
}

impl Answer {
    /// Writes the bytes of `request` itself, since a library would correct or refuse many of them.
    pub(super) async fn of(api: &Api, request: &Request) -> anyhow::Result<Self> {
        let mut stream = TcpStream::connect(api.url().trim_start_matches("http://")).await?;
        // A server may answer and close before it has read everything.
        let _ = stream.write_all(&request.to_bytes()).await;
        let answer = timeout(TIMEOUT, Self::read(BufReader::new(stream), request)).await?;
        answer.with_context(|| format!("read the answer of {}", api.url()))
    }

    async fn read(mut stream: BufReader<TcpStream>, request: &Request) -> anyhow::Result<Self> {
        let mut head = String::new();
        while head.is_empty() || head.contains(" 100 Continue") {
            head.clear();
            while !head.ends_with("\r\n\r\n") {
                anyhow::ensure!(stream.read_line(&mut head).await? > 0, "it has no header");
            }
        }
        let head = head.to_lowercase();
        let header = |name: &str| {
            let value = head
                .lines()
                .find_map(|line| line.strip_prefix(name)?.strip_prefix(": "));
            value
                .and_then(|value| value.split(';').next())
                .unwrap_or_default()
        };
        let mut body = Vec::new();
        if request.method != "HEAD" && header("content-type") != "text/event-stream" {
            // A reset follows the answer if a part of the request is unread.
            let _ = stream.read_to_end(&mut body).await;
            if header("transfer-encoding") == "chunked" {
                body = join_chunks(&body).context("its chunks are cut off")?;
            }
            if header("content-encoding") == "gzip" && !body.is_empty() {
                flate2::read::GzDecoder::new(&std::mem::take(&mut body)[..])
                    .read_to_end(&mut body)?;
            }
        }
        let mut shape = BTreeSet::new();
        if let Ok(json) = serde_json::from_slice(&body) {
            describe("$", &json, &mut shape);
        }
        Ok(Self {
            status: head.split(' ').nth(1).unwrap_or_default().parse()?,
            media_type: header("content-type").to_owned(),
            shape,
            text: String::from_utf8_lossy(&body).into_owned(),
        })
    }

    /// Iterates over the parts of this shape that `other` lacks. Pleiades may add fields.
    pub(super) fn beyond<'a>(&'a self, other: &'a Self) -> impl Iterator<Item = &'a str> {
        self.shape.difference(&other.shape).map(String::as_str)
    }

    /// Describes how `ours` differs from this answer of Prometheus.
    pub(super) fn difference(&self, ours: &Self, is_old: bool) -> Option<String> {
        // Prometheus 2.42 redirects paths such as `//api` with status 301, and 3.12 with 307.
        if self.status != ours.status && !(is_old && (self.status, ours.status) == (301, 307)) {
            return Some(format!(
                "status {} in place of {}",
                ours.status, self.status
            ));
        }
        if self.media_type != ours.media_type {
            return Some(format!(
                "the type {:?} in place of {:?}",
                ours.media_type, self.media_type
            ));
        }
        let lacking = Vec::from_iter(self.beyond(ours).take(4));
        (!lacking.is_empty()).then(|| format!("no {}", lacking.join(", ")))
    }
}

fn join_chunks(mut rest: &[u8]) -> Option<Vec<u8>> {
    let mut body = Vec::new();
    loop {
        let (line, after) = rest.split_at(rest.iter().position(|byte| *byte == b'\n')? + 1);
        let n_bytes = usize::from_str_radix(str::from_utf8(line).ok()?.trim(), 16).ok()?;
        if n_bytes == 0 {
            return Some(body);
        }
        body.extend(after.get(..n_bytes)?);
        rest = after.get(n_bytes + 2..)?;
    }
}

fn describe(path: &str, value: &Value, shape: &mut BTreeSet<String>) {
    let kind = match value {
        Value::Null => "null",
        Value::Bool(_) => "boolean",
        Value::Number(_) => "number",
        Value::String(text) if path == "$.status" || path.ends_with("Type") => text,
        Value::String(_) => "string",
        Value::Array(items) if items.is_empty() => "empty",
        Value::Array(items) => {
            return items
                .iter()
                .for_each(|item| describe(&format!("{path}[]"), item, shape));
        }
        Value::Object(fields) => {
            fields
                .iter()
                .for_each(|(name, field)| describe(&format!("{path}.{name}"), field, shape));
            "object"
        }
    };
    shape.insert(format!("{path} {kind}"));
}

impl fmt::Display for Answer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let text = self.text.replace(char::is_control, " ");
        write!(f, "{} {} {text:.200}", self.status, self.media_type)
    }
}
