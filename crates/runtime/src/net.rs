//! Listeners and connections, over TCP or a simulated network.
use std::{
    collections::VecDeque,
    io,
    net::{IpAddr, Ipv6Addr, SocketAddr},
    path::PathBuf,
    pin::Pin,
    sync::Arc,
    task::{Context, Poll},
    time::Duration,
};

use futures::{StreamExt as _, future::BoxFuture, stream::FuturesUnordered};
use socket2::{SockRef, TcpKeepalive};
use tokio::{
    io::{AsyncRead, AsyncWrite, ReadBuf},
    net::{TcpSocket, TcpStream},
};

use crate::Peer;

/// How long an address of a host has before the next one is tried as well, as in Go.
const FALLBACK_DELAY: Duration = Duration::from_millis(300);
/// An idle connection is probed after this time, so that firewalls do not forget it between two scrapes.
const KEEP_ALIVE: Duration = Duration::from_secs(45);

/// A bidirectional byte stream.
pub trait Io: AsyncRead + AsyncWrite + Send + Unpin {}

impl<T: AsyncRead + AsyncWrite + Send + Unpin> Io for T {}

/// One connection of a [`Network`].
pub struct Connection {
    io: Box<dyn Io>,
    peer: Peer,
}

impl Connection {
    /// Returns a connection over `io`, whose other end is unknown.
    pub fn new(io: impl Io + 'static) -> Self {
        Self::with_peer(io, Peer::default())
    }

    /// Returns a connection over `io` with `peer`.
    pub fn with_peer(io: impl Io + 'static, peer: Peer) -> Self {
        Self {
            io: Box::new(io),
            peer,
        }
    }

    /// Returns what is known about the other end.
    pub fn peer(&self) -> &Peer {
        &self.peer
    }
}

impl AsyncRead for Connection {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buf: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        Pin::new(&mut self.io).poll_read(cx, buf)
    }
}

impl AsyncWrite for Connection {
    fn poll_write(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buf: &[u8],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.io).poll_write(cx, buf)
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.io).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.io).poll_shutdown(cx)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bufs: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.io).poll_write_vectored(cx, bufs)
    }

    fn is_write_vectored(&self) -> bool {
        self.io.is_write_vectored()
    }
}

/// Accepts connections on one address.
pub trait Listener: Send {
    /// Returns the next connection. Errors of single connections are skipped. Cancel safe.
    fn accept(&mut self) -> BoxFuture<'_, Connection>;

    /// Returns the address that is listened on, with the real port in place of port 0.
    fn local_addr(&self) -> SocketAddr;
}

/// Two listeners as one, with the address of the first.
impl Listener for (Box<dyn Listener>, Box<dyn Listener>) {
    fn accept(&mut self) -> BoxFuture<'_, Connection> {
        let either = futures::future::select(self.0.accept(), self.1.accept());
        Box::pin(async { either.await.factor_first().0 })
    }

    fn local_addr(&self) -> SocketAddr {
        self.0.local_addr()
    }
}

/// Opens listeners and connections. Addresses are `host:port`.
pub trait Network: Send + Sync {
    /// Listens on `address`.
    fn listen(&self, address: String) -> BoxFuture<'static, io::Result<Box<dyn Listener>>>;

    /// Connects to `address`.
    fn connect(&self, address: String) -> BoxFuture<'static, io::Result<Connection>>;

    /// Returns the address as Go's network errors print it: `tcp a:80`.
    fn display_address(&self, address: &str) -> String {
        format!("tcp {address}")
    }

    /// Returns true if the network is simulated, so that its traffic must not depend on the machine's clock.
    fn has_virtual_time(&self) -> bool {
        false
    }
}

/// The machine's TCP.
#[derive(Clone, Copy, Debug, Default)]
pub struct Tcp;

impl Network for Tcp {
    fn listen(&self, address: String) -> BoxFuture<'static, io::Result<Box<dyn Listener>>> {
        Box::pin(async move {
            // Like Prometheus, `:9090` listens on every interface.
            let address = match address.strip_prefix(':') {
                Some(port) => format!("0.0.0.0:{port}"),
                None => address,
            };
            let mut listener = Err(io::ErrorKind::AddrNotAvailable.into());
            for address in tokio::net::lookup_host(address).await? {
                listener = listener.or_else(|_| bind(address));
            }
            Ok(Box::new(listener?) as Box<dyn Listener>)
        })
    }

    fn connect(&self, address: String) -> BoxFuture<'static, io::Result<Connection>> {
        Box::pin(async move {
            let addresses = tokio::net::lookup_host(address).await?;
            let attempts = addresses.map(connect_tcp).collect();
            let stream = connect_any::<TcpStream>(attempts).await?;
            stream.set_nodelay(true)?;
            SockRef::from(&stream).set_tcp_keepalive(&TcpKeepalive::new().with_time(KEEP_ALIVE))?;
            Ok(Connection::new(stream))
        })
    }
}

type Connecting<T> = BoxFuture<'static, io::Result<T>>;

fn connect_tcp(address: SocketAddr) -> Connecting<TcpStream> {
    Box::pin(TcpStream::connect(address))
}

/// Returns the connection of the first of `waiting` that succeeds. The next one begins when one fails, or is silent for a moment.
async fn connect_any<T>(mut waiting: VecDeque<Connecting<T>>) -> io::Result<T> {
    let mut attempts = FuturesUnordered::new();
    let mut first_error = None;
    loop {
        attempts.extend(waiting.pop_front());
        tokio::select! {
            attempt = attempts.next() => match attempt {
                Some(Ok(stream)) => return Ok(stream),
                Some(Err(error)) => first_error = first_error.or(Some(error)),
                None => return Err(first_error.unwrap_or_else(|| io::ErrorKind::AddrNotAvailable.into())),
            },
            () = tokio::time::sleep(FALLBACK_DELAY), if !waiting.is_empty() => {}
        }
    }
}

/// Listens on `address`. As in Go, `0.0.0.0` and `[::]` both stand for all addresses of IPv4 and IPv6.
fn bind(address: SocketAddr) -> io::Result<tokio::net::TcpListener> {
    let dual_stack = || {
        let socket = TcpSocket::new_v6()?;
        SockRef::from(&socket).set_only_v6(false)?;
        Ok::<_, io::Error>(socket)
    };
    let (socket, address) = match address.ip().is_unspecified().then(dual_stack) {
        Some(Ok(socket)) => (socket, (Ipv6Addr::UNSPECIFIED, address.port()).into()),
        _ if address.is_ipv4() => (TcpSocket::new_v4()?, address),
        _ => (TcpSocket::new_v6()?, address),
    };
    socket.set_reuseaddr(true)?;
    socket.bind(address)?;
    // With the default backlog of 128, a burst of connections delays others by a second.
    socket.listen(4096)
}

/// Puts the host of `host:port` in brackets if it is an IPv6 address, as manifests cannot do with the address of a pod.
pub fn with_brackets(address: &str) -> String {
    match address.rsplit_once(':') {
        Some((host, port)) if host.parse::<Ipv6Addr>().is_ok() => format!("[{host}]:{port}"),
        _ => address.to_owned(),
    }
}

/// A network whose connections all lead to one Unix socket, whatever their address.
#[derive(Clone, Debug)]
pub struct UnixSocket(PathBuf);

impl UnixSocket {
    /// Returns the network of the socket at `path`.
    pub fn new(path: impl Into<PathBuf>) -> Self {
        Self(path.into())
    }
}

impl Network for UnixSocket {
    fn listen(&self, _: String) -> BoxFuture<'static, io::Result<Box<dyn Listener>>> {
        let refused = io::Error::new(io::ErrorKind::Unsupported, "cannot listen on a Unix socket");
        Box::pin(async { Err(refused) })
    }

    fn connect(&self, _: String) -> BoxFuture<'static, io::Result<Connection>> {
        let path = self.0.clone();
        Box::pin(async move {
            let stream = tokio::net::UnixStream::connect(path).await?;
            Ok(Connection::new(stream))
        })
    }

    fn display_address(&self, _: &str) -> String {
        format!("unix {}", self.0.display())
    }
}

impl Listener for tokio::net::TcpListener {
    fn accept(&mut self) -> BoxFuture<'_, Connection> {
        Box::pin(async move {
            loop {
                match Self::accept(self).await {
                    Ok((stream, address)) => {
                        // Without TCP_NODELAY, small answers wait for the peer's acknowledgement. If setting it
                        // fails, the socket is closed already and the first read fails.
                        let _ = stream.set_nodelay(true);
                        let address = SocketAddr::new(address.ip().to_canonical(), address.port());
                        return Connection::with_peer(stream, Peer::at(address));
                    }
                    Err(error) => {
                        tracing::warn!(%error, "accept failed");
                        // Out of file descriptors: wait until other connections close.
                        tokio::time::sleep(Duration::from_millis(100)).await;
                    }
                }
            }
        })
    }

    fn local_addr(&self) -> SocketAddr {
        Self::local_addr(self).expect("a bound listener has an address")
    }
}

/// Which address of a member is tried first, if it has both.
#[derive(Clone, Copy)]
pub(crate) enum FirstAttempt {
    Ip,
    Name,
}

impl FirstAttempt {
    pub(crate) const fn other(self) -> Self {
        match self {
            Self::Ip => Self::Name,
            Self::Name => Self::Ip,
        }
    }
}

/// Connects tonic clients through `network`, to `ip` or to the host of `uri`.
pub(crate) async fn connect(
    network: Arc<dyn Network>,
    uri: http::Uri,
    ip: Option<IpAddr>,
    first_attempt: FirstAttempt,
) -> io::Result<hyper_util::rt::TokioIo<Connection>> {
    let authority = uri.authority().map(ToString::to_string).unwrap_or_default();
    let by_name = network.connect(authority);
    let connection = match ip.zip(uri.port_u16()) {
        Some(address) => {
            let by_ip = network.connect(SocketAddr::from(address).to_string());
            let attempts = match first_attempt {
                FirstAttempt::Ip => [by_ip, by_name],
                FirstAttempt::Name => [by_name, by_ip],
            };
            connect_any(attempts.into()).await?
        }
        None => by_name.await?,
    };
    Ok(hyper_util::rt::TokioIo::new(connection))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_host_is_reached_by_any_of_its_addresses() {
        let listener = bind("127.0.0.1:0".parse().unwrap()).unwrap();
        let open = listener.local_addr().unwrap();
        let closed = SocketAddr::from(([127, 0, 0, 2], open.port()));
        let attempts = [closed, open].map(connect_tcp);
        let stream = connect_any(VecDeque::from(attempts)).await.unwrap();
        assert_eq!(stream.peer_addr().unwrap(), open);
        let attempts = [closed].map(connect_tcp);
        let error = connect_any(VecDeque::from(attempts)).await.unwrap_err();
        assert_eq!(error.kind(), io::ErrorKind::ConnectionRefused);
    }

    #[test]
    fn an_address_of_ipv6_gets_brackets() {
        assert_eq!(with_brackets("fd00::1:9095"), "[fd00::1]:9095");
        for address in ["[fd00::1]:9095", "10.0.0.1:1", "a:1", ":1"] {
            assert_eq!(with_brackets(address), address);
        }
    }
}
