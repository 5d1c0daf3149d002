//! `round_robin_dns`: spreads connections over the addresses of a name.
use std::{
    io,
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering},
    },
};

use futures::future::BoxFuture;
use runtime::{Connection, Listener, Network};

/// A network on which each connection goes to the next address of its host.
pub struct RoundRobin {
    network: Arc<dyn Network>,
    n_connections: AtomicUsize,
}

impl RoundRobin {
    /// Wraps `network`.
    pub fn new(network: Arc<dyn Network>) -> Self {
        Self {
            network,
            n_connections: AtomicUsize::new(0),
        }
    }
}

impl Network for RoundRobin {
    fn listen(&self, address: String) -> BoxFuture<'static, io::Result<Box<dyn Listener>>> {
        self.network.listen(address)
    }

    fn connect(&self, address: String) -> BoxFuture<'static, io::Result<Connection>> {
        let (network, turn) = (
            Arc::clone(&self.network),
            self.n_connections.fetch_add(1, Ordering::Relaxed),
        );
        Box::pin(async move {
            let mut all = Vec::from_iter(tokio::net::lookup_host(address.clone()).await?);
            all.sort_unstable();
            network
                .connect(
                    all.get(turn % all.len().max(1))
                        .map_or(address, ToString::to_string),
                )
                .await
        })
    }
}
