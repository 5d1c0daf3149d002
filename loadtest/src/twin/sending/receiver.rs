//! A Prometheus that receives remote write, with a record of the requests that it has refused.
use std::{
    fs::{self, File},
    io::read_to_string,
    path::Path,
};

use axum::{
    http::{HeaderMap, Method, StatusCode, header},
    response::{IntoResponse as _, Response},
};
use bytes::Bytes;
use harness::{Api, Process, ServerCommand};
use tokio::{process::Command, sync::Mutex};

/// A running receiver. It is killed on drop.
pub(super) struct Receiver {
    pub(super) api: Api,
    /// Its log, read up to the last refusal. A request holds the lock, so that new lines are about that request.
    log: Mutex<File>,
    traffic: Mutex<Traffic>,
    _process: Process,
}

/// The requests that have reached a receiver.
#[derive(Clone, Debug, Default)]
pub(super) struct Traffic {
    pub(super) n_requests: usize,
    pub(super) refusals: Vec<Refusal>,
}

/// An answer with a status from 400 to 499.
#[derive(Clone, Debug)]
pub(super) struct Refusal {
    /// The Unix time of the answer in milliseconds.
    pub(super) at: i64,
    /// The status and the body.
    pub(super) text: String,
    /// The series and the timestamp of the sample that caused it, if the receiver has logged them.
    pub(super) sample: Option<String>,
}

impl Receiver {
    /// Starts Prometheus in the new directory `dir`.
    pub(super) async fn start(binary: &Path, dir: &Path) -> anyhow::Result<Self> {
        let config = dir.join("prometheus.yml");
        fs::create_dir(dir)?;
        fs::write(&config, "")?;
        let (process, api) =
            ServerCommand::prometheus(Command::new(binary), &config, &dir.join("data"))
                .flags(["--web.enable-remote-write-receiver"])
                .start()
                .await?;
        Ok(Self {
            api,
            log: Mutex::new(File::open(process.log())?),
            traffic: Mutex::default(),
            _process: process,
        })
    }

    /// Passes a request on, and returns the answer.
    pub(super) async fn forward(
        &self,
        headers: &HeaderMap,
        body: Bytes,
    ) -> anyhow::Result<Response> {
        let headers: Vec<_> = headers
            .iter()
            .filter(|(name, _)| **name != header::HOST)
            .filter_map(|(name, value)| Some((name.as_str(), value.to_str().ok()?)))
            .collect();
        let log = self.log.lock().await;
        let (status, answer) = self
            .api
            .exchange(Method::POST, "/api/v1/write", &headers, body)
            .await?;
        let status = StatusCode::from_u16(status)?;
        let mut traffic = self.traffic.lock().await;
        traffic.n_requests += 1;
        if status.is_client_error() {
            traffic.refusals.push(Refusal {
                at: crate::now().as_millis(),
                text: format!(
                    "{}: {}",
                    status.as_u16(),
                    String::from_utf8_lossy(&answer).trim()
                ),
                sample: refused_sample(&read_to_string(&*log)?),
            });
        }
        Ok((status, answer).into_response())
    }

    pub(super) async fn traffic(&self) -> Traffic {
        self.traffic.lock().await.clone()
    }
}

/// Returns the last sample that `log` names. The answer to a request of version 1.0 names none.
fn refused_sample(log: &str) -> Option<String> {
    let (_, rest) = log.rsplit_once(" series=")?;
    Some(rest.lines().next()?.replace("\\\"", "\""))
}
