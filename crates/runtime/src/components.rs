//! What a role needs from outside besides its settings.
use std::sync::Arc;

use crate::{
    Channels, Clock, Exposed, Health, Listener, LocalServices, Network, Offload, ProcessMemory,
    ProcessUsage, SystemClock, Tcp,
};

/// The clock, network and threads of one process, which a simulation replaces.
#[derive(Clone)]
pub struct Components {
    /// Returns the time of day.
    pub clock: Arc<dyn Clock>,
    /// Opens listeners and connections, except those for gRPC within the cluster.
    pub network: Arc<dyn Network>,
    /// Opens the gRPC listeners and connections of the cluster.
    pub cluster_network: Arc<dyn Network>,
    /// Runs work that blocks or computes.
    pub offload: Offload,
    /// gRPC channels to other processes.
    pub channels: Channels,
    /// Services that roles of this process offer each other without a connection.
    pub local: LocalServices,
    /// The metrics of this process.
    pub exposed: Exposed,
    /// Whether all roles of this process work.
    pub health: Health,
    /// The memory of this process.
    pub memory: Arc<ProcessMemory>,
    /// Measures the CPU time and memory of this process, for heartbeats.
    pub usage: fn() -> Option<ProcessUsage>,
}

/// Listening on an address failed.
#[derive(Debug, thiserror::Error)]
#[error("listen on {address}")]
pub struct ListenError {
    /// The address.
    pub address: String,
    /// The cause.
    pub source: std::io::Error,
}

impl Components {
    /// Listens on `address` for HTTP.
    ///
    /// # Errors
    /// [`ListenError`]
    pub async fn listen_http(&self, address: &str) -> Result<Box<dyn Listener>, ListenError> {
        listen(&*self.network, address).await
    }

    /// Listens on `address` for gRPC calls from the cluster.
    ///
    /// # Errors
    /// [`ListenError`]
    pub async fn listen_grpc(&self, address: &str) -> Result<Box<dyn Listener>, ListenError> {
        listen(&*self.cluster_network, address).await
    }

    /// Returns the machine's clock, TCP, and threads.
    pub fn system() -> Self {
        Self::new(Arc::new(SystemClock), Arc::new(Tcp), Offload::Threads)
    }

    /// Returns these components with `network` for gRPC within the cluster.
    #[must_use]
    pub fn with_cluster_network(self, network: Arc<dyn Network>) -> Self {
        Self {
            channels: Channels::new(Arc::clone(&network)),
            cluster_network: network,
            ..self
        }
    }

    /// Returns components of the given parts, with one network for everything.
    pub fn new(clock: Arc<dyn Clock>, network: Arc<dyn Network>, offload: Offload) -> Self {
        Self {
            clock,
            channels: Channels::new(Arc::clone(&network)),
            local: LocalServices::default(),
            exposed: Exposed::default(),
            health: Health::default(),
            memory: Arc::default(),
            usage: ProcessUsage::read,
            cluster_network: Arc::clone(&network),
            network,
            offload,
        }
    }
}

async fn listen(network: &dyn Network, address: &str) -> Result<Box<dyn Listener>, ListenError> {
    let listening = network.listen(address.to_owned()).await;
    listening.map_err(|source| ListenError {
        address: address.to_owned(),
        source,
    })
}
