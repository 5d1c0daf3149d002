//! A group whose members are far apart.
use std::io;

use futures::future::BoxFuture;
use runtime::{Connection, Listener};
use tokio::{
    io::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _, split},
    sync::mpsc,
    time::{Instant, sleep_until, timeout},
};

use super::*;

/// Half of a round trip.
const DELAY: Duration = Duration::from_millis(60);

#[derive(Default)]
struct SlowNetwork(InProcess);

impl Network for SlowNetwork {
    fn listen(&self, address: String) -> BoxFuture<'static, io::Result<Box<dyn Listener>>> {
        self.0.listen(address)
    }

    fn connect(&self, address: String) -> BoxFuture<'static, io::Result<Connection>> {
        let connected = self.0.connect(address);
        Box::pin(async move {
            let (from_server, to_server) = split(connected.await?);
            let (client, relay) = tokio::io::duplex(1 << 20);
            let (from_client, to_client) = split(relay);
            tokio::spawn(delay(from_client, to_server));
            tokio::spawn(delay(from_server, to_client));
            Ok(Connection::new(client))
        })
    }
}

async fn delay(mut from: impl AsyncRead + Unpin, mut to: impl AsyncWrite + Unpin) {
    let (sender, mut receiver) = mpsc::unbounded_channel();
    let read = async move {
        let mut buffer = [0; 4096];
        while let Ok(len @ 1..) = from.read(&mut buffer).await {
            let _ = sender.send((Instant::now() + DELAY, buffer[..len].to_vec()));
        }
    };
    let write = async move {
        while let Some((due, bytes)) = receiver.recv().await {
            sleep_until(due).await;
            to.write_all(&bytes).await?;
        }
        to.shutdown().await
    };
    let _ = tokio::join!(read, write);
}

#[tokio::test(start_paused = true)]
async fn commands_are_committed_over_a_round_trip_of_120_ms() {
    let cluster = Cluster::on(Arc::new(SlowNetwork::default()), 3).await;
    let committed = async {
        let leader = cluster.leader().await;
        for copies in 1..=5 {
            let started = Instant::now();
            assert_eq!(
                cluster.write(leader, &factor(copies)).await,
                Outcome::Changed
            );
            assert!(started.elapsed() >= 2 * DELAY);
        }
    };
    assert!(timeout(Duration::from_secs(30), committed).await.is_ok());
}
