//! Connections to servers, with TLS and through a proxy where configured.
use std::{
    io,
    pin::Pin,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering::Relaxed},
    },
    task::{Context, Poll},
};

use futures::future::BoxFuture;
use http::Uri;
use hyper::rt::ReadBufCursor;
use hyper_util::{
    client::legacy::connect::{self, Connected},
    rt::TokioIo,
};
use runtime::{Connection, Network};

use super::{
    proxy::{Proxies, is_socks, port},
    tls::Tls,
    tunnel,
};

/// A connection to a server.
pub(crate) struct Stream {
    io: TokioIo<Connection>,
    /// Whether the connection leads to a proxy, so that requests must contain the absolute URL.
    is_proxied: bool,
    is_http2: bool,
    usage: Usage,
}

/// Whether a connection has delivered a response. Responses and errors have it among their extensions.
#[derive(Clone, Default)]
pub(crate) struct Usage(Arc<AtomicBool>);

impl Usage {
    pub(crate) fn record(&self) {
        self.0.store(true, Relaxed);
    }

    pub(crate) fn is_recorded(&self) -> bool {
        self.0.load(Relaxed)
    }
}

/// The reason why a connection failed, with Go's message.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub(crate) struct ConnectError(String);

/// Opens connections for `hyper`.
#[derive(Clone)]
pub(crate) struct Connector {
    pub(crate) network: Arc<dyn Network>,
    pub(crate) tls: Arc<Tls>,
    pub(crate) proxies: Arc<Proxies>,
}

impl Connector {
    async fn connect(self, uri: Uri) -> Result<Stream, String> {
        if self.proxies.is_invalid {
            return Err("proxy_url is not a valid URL: write it like http://proxy:3128".to_owned());
        }
        let (is_secure, proxy) = (uri.scheme_str() == Some("https"), self.proxies.of(&uri));
        let mut connection = match proxy {
            None => self.dial(&uri).await?,
            Some(proxy) => {
                let connection = self.through(proxy, &uri).await;
                connection.map_err(|reason| format!("proxyconnect tcp: {reason}"))?
            }
        };
        let mut is_http2 = false;
        if is_secure {
            let stream = self.tls.handshake(host(&uri), false, connection).await;
            let stream = stream.map_err(|error| error.to_string())?;
            is_http2 = stream.get_ref().1.alpn_protocol() == Some(b"h2");
            connection = Connection::new(stream);
        }
        Ok(Stream {
            io: TokioIo::new(connection),
            is_proxied: !is_secure && proxy.is_some_and(|proxy| !is_socks(proxy)),
            is_http2,
            usage: Usage::default(),
        })
    }

    async fn dial(&self, uri: &Uri) -> Result<Connection, String> {
        let address = address(uri);
        let connection = self.network.connect(address.clone()).await;
        connection
            .map_err(|error| dial_error(&self.network.display_address(&address), &address, &error))
    }

    /// Returns a tunnel to the server of `uri`, or a connection to a proxy that accepts its requests.
    async fn through(&self, proxy: &Uri, uri: &Uri) -> Result<Connection, String> {
        let mut connection = self.dial(proxy).await?;
        if is_socks(proxy) {
            let tunnel = tunnel::socks(connection, proxy, &address(uri)).await;
            return tunnel.map_err(|error| error.to_string());
        }
        if proxy.scheme_str() == Some("https") {
            let stream = self.tls.handshake(host(proxy), true, connection).await;
            connection = Connection::new(stream.map_err(|error| error.to_string())?);
        }
        if uri.scheme_str() == Some("https") {
            let (address, headers) = (address(uri), &self.proxies.connect_headers);
            let opened = tunnel::connect(&mut connection, proxy, &address, headers).await;
            opened.map_err(|error| error.to_string())?;
        }
        Ok(connection)
    }
}

fn host(uri: &Uri) -> &str {
    uri.host().unwrap_or_default()
}

fn address(uri: &Uri) -> String {
    format!("{}:{}", host(uri), port(uri))
}

/// Returns Go's message for a failed connection.
fn dial_error(display: &str, address: &str, error: &io::Error) -> String {
    use io::ErrorKind as K;
    let reason = match error.kind() {
        K::ConnectionRefused => "connect: connection refused",
        K::ConnectionReset => "connect: connection reset by peer",
        K::HostUnreachable => "connect: no route to host",
        K::NetworkUnreachable => "connect: network is unreachable",
        K::TimedOut => "i/o timeout",
        K::NotFound => "connect: no such file or directory",
        K::PermissionDenied => "connect: permission denied",
        _ if error.to_string().contains("failed to lookup") => {
            let host = address.rsplit_once(':').map_or(address, |(host, _)| host);
            return format!("dial tcp: lookup {host}: no such host");
        }
        _ => return format!("dial {display}: {error}"),
    };
    format!("dial {display}: {reason}")
}

impl tower::Service<Uri> for Connector {
    type Response = Stream;
    type Error = ConnectError;
    type Future = BoxFuture<'static, Result<Stream, ConnectError>>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), ConnectError>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, uri: Uri) -> Self::Future {
        let connector = self.clone();
        Box::pin(async { connector.connect(uri).await.map_err(ConnectError) })
    }
}

impl connect::Connection for Stream {
    fn connected(&self) -> Connected {
        let connected = Connected::new()
            .proxy(self.is_proxied)
            .extra(self.usage.clone());
        if self.is_http2 {
            connected.negotiated_h2()
        } else {
            connected
        }
    }
}

impl hyper::rt::Read for Stream {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buf: ReadBufCursor<'_>,
    ) -> Poll<io::Result<()>> {
        // Many servers end a body by closing the connection without telling TLS, which Go accepts.
        Pin::new(&mut self.io)
            .poll_read(cx, buf)
            .map(|read| match read {
                Err(error) if error.kind() == io::ErrorKind::UnexpectedEof => Ok(()),
                read => read,
            })
    }
}

impl hyper::rt::Write for Stream {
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
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn errors_have_the_messages_of_go() {
        let text =
            |kind: io::ErrorKind| dial_error("tcp 10.0.0.1:9100", "10.0.0.1:9100", &kind.into());
        assert_eq!(
            text(io::ErrorKind::ConnectionRefused),
            "dial tcp 10.0.0.1:9100: connect: connection refused"
        );
        let lookup = io::Error::other("failed to lookup address information: Name not known");
        assert_eq!(
            dial_error("tcp no.such:80", "no.such:80", &lookup),
            "dial tcp: lookup no.such: no such host"
        );
    }
}
