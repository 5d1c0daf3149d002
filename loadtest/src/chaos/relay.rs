//! Relays between the members of a cluster, which can cut one of them off from all others. Targets are not behind a relay.
use std::net::SocketAddr;

use anyhow::Context as _;
use harness::Member;
use tokio::{
    io::copy_bidirectional,
    net::{TcpListener, TcpStream},
    sync::watch,
    task::JoinSet,
};

use super::sockets;

/// The relays of all members. They end on drop.
#[derive(Debug)]
pub(super) struct Relays {
    isolated: watch::Sender<Option<Isolated>>,
    _tasks: JoinSet<()>,
}

/// A member that is cut off.
#[derive(Clone, Copy, Debug)]
struct Isolated {
    grpc: SocketAddr,
    pid: u32,
}

/// A connection from a member through a relay to another one.
#[derive(Clone, Copy, Debug)]
struct Connection {
    client: SocketAddr,
    relay: SocketAddr,
    server: SocketAddr,
}

impl Isolated {
    fn has(self, connection: Connection) -> bool {
        let (client, relay) = (connection.client.port(), connection.relay.port());
        self.grpc == connection.server || sockets::is_owner(self.pid, client, relay)
    }
}

impl Relays {
    /// Starts a relay for each member and sets its address.
    pub(super) async fn start(members: &mut [Member]) -> anyhow::Result<Self> {
        let (isolated, receiver) = watch::channel(None);
        let mut tasks = JoinSet::new();
        for member in members {
            let listener = TcpListener::bind(("127.0.0.1", 0)).await;
            let listener = listener.context("listen for a relay")?;
            let relay = listener.local_addr()?;
            member.advertise = Some(relay);
            tasks.spawn(serve(listener, relay, member.grpc, receiver.clone()));
        }
        Ok(Self {
            isolated,
            _tasks: tasks,
        })
    }

    /// Cuts a member off from all others, in both directions.
    pub(super) fn isolate(&self, member: &Member) {
        self.isolated.send_replace(Some(Isolated {
            grpc: member.grpc,
            pid: member.pid,
        }));
    }

    /// Connects all members again.
    pub(super) fn reconnect(&self) {
        self.isolated.send_replace(None);
    }
}

async fn serve(
    listener: TcpListener,
    relay: SocketAddr,
    server: SocketAddr,
    isolated: watch::Receiver<Option<Isolated>>,
) {
    let mut copying = JoinSet::new();
    loop {
        tokio::select! {
            Ok((stream, client)) = listener.accept() => {
                let connection = Connection { client, relay, server };
                copying.spawn(copy(stream, connection, isolated.clone()));
            }
            Some(_) = copying.join_next() => {}
        }
    }
}

/// Copies bytes between `stream` and the server, except while one side is isolated: the bytes then wait and the connection
/// stays open, as if packets were lost.
async fn copy(
    mut stream: TcpStream,
    connection: Connection,
    mut isolated: watch::Receiver<Option<Isolated>>,
) {
    let copying = async {
        let mut server = TcpStream::connect(connection.server).await?;
        stream.set_nodelay(true)?;
        server.set_nodelay(true)?;
        copy_bidirectional(&mut stream, &mut server).await
    };
    tokio::pin!(copying);
    loop {
        let member = *isolated.borrow_and_update();
        let is_cut = member.is_some_and(|member| member.has(connection));
        tokio::select! {
            changed = isolated.changed() => if changed.is_err() { return },
            // After an error, both sides see a closed connection.
            _ = &mut copying, if !is_cut => return,
        }
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use tokio::{
        io::{AsyncReadExt as _, AsyncWriteExt as _},
        time::timeout,
    };

    use super::*;

    #[tokio::test]
    async fn bytes_of_an_isolated_member_wait_until_it_is_connected_again() {
        let server = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = server.local_addr().unwrap();
        // This process is the client.
        let member = |grpc, pid| Member {
            role: "ingester".to_owned(),
            id: "ingester-0".to_owned(),
            pid,
            http: address,
            grpc,
            advertise: None,
            state: "running".to_owned(),
        };
        let mut members = [member(address, 0)];
        let relays = Relays::start(&mut members).await.unwrap();
        let mut client = TcpStream::connect(members[0].advertise.unwrap())
            .await
            .unwrap();
        let (mut accepted, _) = server.accept().await.unwrap();

        let elsewhere = SocketAddr::from(([127, 0, 0, 1], 1));
        let (as_server, as_client) = (member(address, 0), member(elsewhere, std::process::id()));
        let another = member(elsewhere, 0);
        for (isolated, passes) in [(another, true), (as_server, false), (as_client, false)] {
            relays.isolate(&isolated);
            // The relay notices the change at its next turn.
            tokio::time::sleep(Duration::from_millis(50)).await;
            client.write_all(b"x").await.unwrap();
            let wait = if passes {
                harness::TIMEOUT
            } else {
                Duration::from_millis(200)
            };
            let read = timeout(wait, accepted.read_u8()).await;
            assert_eq!(read.is_ok(), passes, "{isolated:?}");
            if !passes {
                relays.reconnect();
                assert_eq!(accepted.read_u8().await.unwrap(), b'x');
            }
        }
    }
}
