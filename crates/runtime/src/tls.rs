//! Mutual TLS between the processes of a cluster.
//!
//! ```text
//! files ──read at each handshake──> Certificates ──> server: requires a certificate of the authority
//!                                                └─> client: presents its own, expects one of the authority
//! ```
//!
//! Both ends must present a certificate of the configured authority with the DNS name [`CLUSTER_NAME`]. Renewed files apply
//! to new connections; open ones continue.
mod args;
mod certificates;
#[cfg(test)]
mod tests;

use std::{collections::VecDeque, io, net::SocketAddr, sync::Arc, time::Duration};

use futures::{
    FutureExt as _, StreamExt as _,
    future::{AbortHandle, Abortable, BoxFuture, abortable},
    stream::FuturesUnordered,
};
use rustls::pki_types::ServerName;
use tokio_rustls::{TlsAcceptor, TlsConnector};

use self::certificates::Certificates;
pub use self::{
    args::{ClusterTlsArgs, TlsArgsError},
    certificates::{CertificateError, CertificateFiles},
};
use crate::{CLUSTER_NAME, Connection, Listener, Network};

/// How long a handshake may take.
const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(5);
/// How often the files are read without a handshake, so that the metric of their expiry shows a renewal.
const RELOAD_INTERVAL: Duration = Duration::from_secs(60);
/// A handshake is aborted when this many newer ones have begun, so that silent connections keep no member out.
const MAX_HANDSHAKES: usize = 256;

/// Encrypts the connections of another network and authenticates both ends.
pub struct MutualTls {
    network: Arc<dyn Network>,
    certificates: Arc<Certificates>,
}

impl MutualTls {
    /// Returns a network that secures the connections of `network` with the certificates in `files`.
    ///
    /// # Errors
    /// [`CertificateError`]
    pub fn new(
        network: Arc<dyn Network>,
        files: CertificateFiles,
    ) -> Result<Self, CertificateError> {
        let certificates = Arc::new(Certificates::load(files)?);
        Ok(Self {
            network,
            certificates,
        })
    }
}

impl Network for MutualTls {
    fn listen(&self, address: String) -> BoxFuture<'static, io::Result<Box<dyn Listener>>> {
        let (listening, certificates) = (self.network.listen(address), self.certificates.clone());
        Box::pin(async move {
            Ok(Box::new(TlsListener {
                listener: listening.await?,
                certificates,
                handshakes: FuturesUnordered::new(),
                newest: VecDeque::new(),
                reloads: tokio::time::interval(RELOAD_INTERVAL),
            }) as Box<dyn Listener>)
        })
    }

    fn connect(&self, address: String) -> BoxFuture<'static, io::Result<Connection>> {
        let (connecting, certificates) = (
            self.network.connect(address.clone()),
            self.certificates.clone(),
        );
        Box::pin(async move {
            let connection = connecting.await?;
            let connector = TlsConnector::from(certificates.current().await.client);
            let name = ServerName::try_from(CLUSTER_NAME).expect("it is a DNS name");
            match connector.connect(name, connection).await {
                Ok(stream) => Ok(Connection::new(stream)),
                Err(error) => Err(certificates.report(&address, error)),
            }
        })
    }

    fn display_address(&self, address: &str) -> String {
        self.network.display_address(address)
    }
}

struct TlsListener {
    listener: Box<dyn Listener>,
    certificates: Arc<Certificates>,
    /// Handshakes run concurrently, so that a slow peer delays nobody else.
    handshakes: FuturesUnordered<Abortable<BoxFuture<'static, Option<Connection>>>>,
    /// The handles of the last handshakes that have begun, oldest first.
    newest: VecDeque<AbortHandle>,
    reloads: tokio::time::Interval,
}

impl TlsListener {
    fn begin_handshake(&mut self, connection: Connection) {
        if self.newest.len() == MAX_HANDSHAKES
            && let Some(oldest) = self.newest.pop_front()
        {
            oldest.abort();
        }
        let certificates = Arc::clone(&self.certificates);
        let (running, handle) = abortable(handshake(connection, certificates).boxed());
        self.handshakes.push(running);
        self.newest.push_back(handle);
    }
}

impl Listener for TlsListener {
    fn accept(&mut self) -> BoxFuture<'_, Connection> {
        Box::pin(async move {
            loop {
                tokio::select! {
                    connection = self.listener.accept() => self.begin_handshake(connection),
                    _ = self.reloads.tick() => drop(self.certificates.current().await),
                    Some(done) = self.handshakes.next() => if let Ok(Some(connection)) = done {
                        return connection;
                    },
                }
            }
        })
    }

    fn local_addr(&self) -> SocketAddr {
        self.listener.local_addr()
    }
}

/// Returns the encrypted connection, or `None` if the peer was refused, which is logged.
async fn handshake(connection: Connection, certificates: Arc<Certificates>) -> Option<Connection> {
    let peer = connection.peer().clone();
    let address = peer.address().map(|address| address.to_string());
    let accepting = async {
        let acceptor = TlsAcceptor::from(certificates.current().await.server);
        let stream = acceptor.accept(connection).await?;
        let presented = stream.get_ref().1.peer_certificates().unwrap_or_default();
        let certificate = presented.first().cloned();
        let certificate = certificate.ok_or(rustls::Error::NoCertificatesPresented);
        let peer = peer.with_certificate(certificate.map_err(io::Error::other)?);
        if !peer.may_claim(CLUSTER_NAME) {
            let reason = format!("the certificate of the peer lacks the DNS name {CLUSTER_NAME}");
            return Err(io::Error::other(reason));
        }
        Ok(Connection::with_peer(stream, peer))
    };
    let accepted = tokio::time::timeout(HANDSHAKE_TIMEOUT, accepting).await;
    match accepted.unwrap_or_else(|_| Err(io::ErrorKind::TimedOut.into())) {
        Ok(connection) => Some(connection),
        Err(error) => {
            certificates.report(&address.unwrap_or_default(), error);
            None
        }
    }
}
