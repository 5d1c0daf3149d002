//! gRPC channels: one per address, connected at the first call and reconnected when broken.
use std::{collections::BTreeMap, net::IpAddr, sync::Arc, time::Duration};

use parking_lot::Mutex;
use tonic::{
    service::interceptor::InterceptedService,
    transport::{Channel, Endpoint},
};

use crate::{Network, net, trace::Inject};

/// How long connecting may take.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(2);
/// How often an open connection is probed, so that a dead peer is noticed.
const KEEP_ALIVE: Duration = Duration::from_secs(2);
/// How long a peer may take to answer a probe.
const KEEP_ALIVE_TIMEOUT: Duration = Duration::from_secs(3);
/// The number of concurrent calls to one peer; more calls wait.
const CONCURRENCY: usize = 1024;

/// A channel whose calls carry the trace context of the current span.
pub type TracedChannel = InterceptedService<Channel, Inject>;

/// The gRPC channels of one process. Clones share them.
#[derive(Clone)]
pub struct Channels {
    network: Arc<dyn Network>,
    /// Sorted, so that a simulated process closes them in the same order in every run.
    open: Arc<Mutex<BTreeMap<String, Channel>>>,
    /// See [`Self::set_ips`].
    ips: Arc<Mutex<BTreeMap<String, IpAddr>>>,
}

impl Channels {
    /// Returns an empty set of channels that connect through `network`.
    pub fn new(network: Arc<dyn Network>) -> Self {
        Self {
            network,
            open: Arc::default(),
            ips: Arc::default(),
        }
    }

    /// Sets the IP addresses that are tried before DNS is asked, by `host:port`.
    ///
    /// An address whose IP changes gets a new channel, since another process may listen at the old IP by now.
    pub fn set_ips(&self, ips: BTreeMap<String, IpAddr>) {
        let (mut open, mut known) = (self.open.lock(), self.ips.lock());
        open.retain(|address, _| known.get(address) == ips.get(address));
        *known = ips;
    }

    /// Returns the channel to `address` (`host:port`). It connects at the first call.
    ///
    /// # Errors
    /// If `address` is not a valid address.
    pub fn to(&self, address: &str) -> Result<TracedChannel, tonic::Status> {
        let mut open = self.open.lock();
        if let Some(channel) = open.get(address) {
            return Ok(InterceptedService::new(channel.clone(), Inject));
        }
        let mut endpoint = Endpoint::from_shared(format!("http://{address}"))
            .map_err(|e| tonic::Status::invalid_argument(format!("address {address:?}: {e}")))?
            .connect_timeout(CONNECT_TIMEOUT)
            .http2_keep_alive_interval(KEEP_ALIVE)
            .keep_alive_timeout(KEEP_ALIVE_TIMEOUT)
            .keep_alive_while_idle(true)
            .concurrency_limit(CONCURRENCY)
            .max_frame_size(256 << 10)
            .initial_stream_window_size(4 << 20)
            .initial_connection_window_size(16 << 20);
        if self.network.has_virtual_time() {
            // `h2` forgets a cancelled call by the machine's clock, and then answers its late frames in place of ignoring them.
            endpoint = endpoint
                .http2_reset_stream_duration(Duration::MAX)
                .http2_max_concurrent_reset_streams(usize::MAX);
        }
        let (network, ips) = (Arc::clone(&self.network), Arc::clone(&self.ips));
        let name = address.to_owned();
        let channel = endpoint.connect_with_connector_lazy(tower::service_fn(move |uri| {
            let ip = ips.lock().get(&name).copied();
            net::connect(Arc::clone(&network), uri, ip)
        }));
        open.insert(address.to_owned(), channel.clone());
        Ok(InterceptedService::new(channel, Inject))
    }
}
