//! Attacks by connections that stay open.
use std::{io, net::SocketAddr, time::Duration};

use anyhow::{Context as _, ensure};
use futures::{StreamExt as _, stream::FuturesUnordered};
use harness::Query;
use model::Millis;
use rustix::process::{Resource, getrlimit, setrlimit};
use tokio::{
    io::{AsyncReadExt as _, AsyncWriteExt as _, copy, sink},
    net::{TcpSocket, TcpStream},
    time::sleep,
};

use super::{users::HISTORY, victim::Victim};
use crate::now;

const N_CONNECTIONS: usize = 1024;
/// The attacker has another address than the users.
const ATTACKER: [u8; 4] = [127, 0, 0, 2];
/// How long a response is read slowly: longer than a server waits.
const SLOW_SECONDS: usize = 36;

/// Allows this process as many connections as the system does.
pub(super) fn raise_file_limit() -> anyhow::Result<()> {
    let mut limit = getrlimit(Resource::Nofile);
    limit.current = limit.maximum;
    setrlimit(Resource::Nofile, limit).context("raise the limit of open files")
}

/// Connects to `address` and sends `text`.
pub(super) async fn connect(address: SocketAddr, text: &str) -> io::Result<TcpStream> {
    let socket = TcpSocket::new_v4()?;
    socket.bind((ATTACKER, 0).into())?;
    let mut stream = socket.connect(address).await?;
    stream.write_all(text.as_bytes()).await?;
    Ok(stream)
}

/// Sends `text` on many connections. Returns futures that end when the server closes them.
async fn connect_many(
    address: SocketAddr,
    text: &str,
) -> io::Result<FuturesUnordered<impl Future>> {
    let closing = FuturesUnordered::new();
    for _ in 0..N_CONNECTIONS {
        let mut stream = connect(address, text).await?;
        closing.push(async move { copy(&mut stream, &mut sink()).await });
    }
    Ok(closing)
}

/// Sends `text` on many connections and waits until the server has closed all of them.
pub(super) async fn stall(address: SocketAddr, text: &str) -> anyhow::Result<String> {
    let n_closed = connect_many(address, text).await?.count().await;
    Ok(format!("all {n_closed} closed"))
}

/// Keeps many connections open for some seconds. The server must close those above its limit.
pub(super) async fn idle(address: SocketAddr) -> anyhow::Result<String> {
    let closing = connect_many(address, "").await?;
    let n_closed = closing
        .take_until(sleep(Duration::from_secs(4)))
        .count()
        .await;
    ensure!(n_closed > 0, "no connection was closed");
    Ok(format!("{n_closed} of {N_CONNECTIONS} closed"))
}

/// Reads a large result at one byte per second, and then the rest of it, which must be incomplete.
pub(super) async fn read_slowly(cluster: &Victim) -> anyhow::Result<String> {
    let query = Query {
        text: HISTORY.to_owned(),
        end: now().as_seconds(),
        range: Some((Millis::from_seconds(3000), Millis::from_seconds(3))),
    };
    let request = format!("GET {} HTTP/1.0\r\n\r\n", query.path_and_query());
    let mut stream = connect(cluster.querier, &request).await?;
    let mut response = Vec::new();
    for _ in 0..SLOW_SECONDS {
        response.push(stream.read_u8().await?);
        sleep(Duration::from_secs(1)).await;
    }
    ensure!(response.starts_with(b"HTTP/1.0 200"), "the query failed");
    let is_complete = stream.read_to_end(&mut response).await.is_ok() && response.ends_with(b"]}}");
    ensure!(!is_complete, "the whole result arrived");
    Ok("closed".to_owned())
}
