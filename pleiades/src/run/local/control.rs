//! The control socket: other `pleiades local` commands send requests to the running `local up`.
//!
//! A connection carries one request and one reply, each a line of JSON.
use std::path::{Path, PathBuf};

use anyhow::{Context as _, bail};
use serde::{Deserialize, Serialize};
use tokio::{
    io::{AsyncBufReadExt as _, AsyncWriteExt as _, BufReader},
    net::{UnixListener, UnixStream},
    sync::{mpsc, oneshot},
};
use tracing::debug;

/// A request to the running cluster.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase", tag = "command")]
pub(super) enum Request {
    /// Kill a member.
    Kill { id: String },
    /// Stop a member gracefully.
    Stop { id: String },
    /// Freeze a member.
    Pause { id: String },
    /// Resume a frozen member.
    Resume { id: String },
    /// Start a member that is down.
    Start { id: String },
    /// Change the number of ingesters. Those to remove must have left the cluster.
    Scale { ingesters: usize },
}

/// The result of a request.
#[derive(Debug, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
enum Reply {
    Done(String),
    Failed(String),
}

/// A request that waits for its reply.
pub(super) struct PendingRequest {
    pub(super) request: Request,
    pub(super) reply: oneshot::Sender<anyhow::Result<String>>,
}

fn path(data_dir: &Path) -> PathBuf {
    data_dir.join("control.sock")
}

/// Sends `request` to the cluster in `data_dir` and returns its message for the user.
pub(super) async fn send(data_dir: &Path, request: &Request) -> anyhow::Result<String> {
    let path = path(data_dir);
    let stream = UnixStream::connect(&path).await.with_context(|| {
        format!(
            "no `pleiades local up` is running on {}",
            data_dir.display()
        )
    })?;
    let mut stream = BufReader::new(stream);
    let mut line = serde_json::to_string(request).context("write the request as JSON")?;
    line.push('\n');
    stream.write_all(line.as_bytes()).await?;
    let mut reply = String::new();
    stream.read_line(&mut reply).await?;
    match serde_json::from_str(&reply).context("the cluster stopped before it replied")? {
        Reply::Done(message) => Ok(message),
        Reply::Failed(error) => bail!(error),
    }
}

/// Opens the control socket of the cluster in `data_dir`.
///
/// Replaces the socket of a cluster that has ended. Fails if the cluster is running.
pub(super) async fn listen(data_dir: &Path) -> anyhow::Result<UnixListener> {
    let path = path(data_dir);
    if UnixStream::connect(&path).await.is_ok() {
        bail!(
            "another `pleiades local up` is running on {}",
            data_dir.display()
        );
    }
    // Nobody listens on this socket, if it exists at all.
    let _ = std::fs::remove_file(&path);
    UnixListener::bind(&path).with_context(|| format!("listen on {}", path.display()))
}

/// Passes requests to `requests` until that channel is closed.
pub(super) async fn serve(listener: UnixListener, requests: mpsc::Sender<PendingRequest>) {
    while let Ok((stream, _)) = listener.accept().await {
        if let Err(error) = serve_one(BufReader::new(stream), &requests).await {
            debug!(error = format!("{error:#}"), "control request failed");
        }
        if requests.is_closed() {
            return;
        }
    }
}

async fn serve_one(
    mut stream: BufReader<UnixStream>,
    requests: &mpsc::Sender<PendingRequest>,
) -> anyhow::Result<()> {
    let mut line = String::new();
    stream.read_line(&mut line).await?;
    let (reply, result) = oneshot::channel();
    let request = serde_json::from_str(&line).context("read a request")?;
    requests.send(PendingRequest { request, reply }).await?;
    // The command sends nothing more, so the read ends only if the command was interrupted.
    let result = tokio::select! {
        result = result => result?,
        _ = stream.read_line(&mut line) => bail!("the command was interrupted"),
    };
    let reply = match result {
        Ok(message) => Reply::Done(message),
        Err(error) => Reply::Failed(format!("{error:#}")),
    };
    let mut line = serde_json::to_string(&reply).context("write the reply as JSON")?;
    line.push('\n');
    stream.write_all(line.as_bytes()).await?;
    Ok(())
}
