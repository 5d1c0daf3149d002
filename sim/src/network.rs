//! A simulated network with latencies, partitions and broken connections.
//!
//! It behaves like TCP between machines. Bytes arrive in order, and a partition only delays them. What was sent to a paused
//! process waits in its buffers. The connections of a host without power end when it is back.
mod dns;
mod impairment;
mod pipe;

use std::{
    collections::BTreeMap,
    io,
    net::{IpAddr, Ipv4Addr, SocketAddr},
    sync::Arc,
    task::Waker,
    time::Duration,
};

use fastrand::Rng;
use futures::future::BoxFuture;
use parking_lot::Mutex;
use runtime::{Connection, Listener};
use tokio::sync::mpsc;

pub(crate) use self::impairment::{Effect, Impairment, Paths};
use self::{
    dns::Dns,
    impairment::Ends,
    pipe::{End, Pipe, PipeId},
};
use crate::{host::Host, trace::Trace};

/// The range of the time that a message takes, in milliseconds.
const LATENCY: (u64, u64) = (1, 20);
/// The time after which a lost request for a connection is repeated.
const RETRANSMISSION: Duration = Duration::from_secs(1);
/// The number of connections that wait to be accepted.
const BACKLOG: usize = 1024;

/// The hosts that another one does not reach.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Scope {
    /// All ingesters.
    Ingesters,
    /// All discoverers.
    Discoverers,
    /// All rulers.
    Rulers,
    /// All members of the cluster, but not the targets.
    Members,
    /// The targets.
    Targets,
    /// All hosts.
    Everybody,
}

impl Scope {
    fn contains(self, host: Host) -> bool {
        match self {
            Self::Ingesters => matches!(host, Host::Ingester(_)),
            Self::Discoverers => matches!(host, Host::Discoverer(_)),
            Self::Rulers => matches!(host, Host::Ruler(_)),
            Self::Members => host != Host::Exporter,
            Self::Targets => host == Host::Exporter,
            Self::Everybody => true,
        }
    }
}

/// A partition between a host and others.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Partition {
    pub(crate) host: Host,
    pub(crate) scope: Scope,
}

impl Partition {
    fn is_between(self, a: Host, b: Host) -> bool {
        (self.host == a && self.scope.contains(b)) || (self.host == b && self.scope.contains(a))
    }
}

/// The network of all hosts. Clones share their state.
#[derive(Clone)]
pub(crate) struct Network(Arc<Mutex<State>>);

struct State {
    /// The time since the start of the run.
    now: Duration,
    rng: Rng,
    trace: Trace,
    partitions: Vec<Partition>,
    impairments: Vec<Impairment>,
    /// Two hosts between which connections fail at once.
    refusal: Option<[Host; 2]>,
    /// A host to which others cannot connect.
    hidden: Option<Host>,
    dns: Dns,
    listeners: BTreeMap<(Host, u16), mpsc::Sender<(Host, End)>>,
    pipes: BTreeMap<PipeId, Pipe>,
    last_pipe: PipeId,
}

/// The result of an attempt to connect.
enum Attempt {
    Connected(End),
    Refused,
    /// Nobody answered.
    Lost,
}

impl Network {
    /// Creates a network whose latencies depend on `seed`.
    pub(crate) fn new(seed: u64, trace: Trace) -> Self {
        Self(Arc::new(Mutex::new(State {
            now: Duration::ZERO,
            rng: Rng::with_seed(seed),
            trace,
            partitions: Vec::new(),
            impairments: Vec::new(),
            refusal: None,
            hidden: None,
            dns: Dns::default(),
            listeners: BTreeMap::new(),
            pipes: BTreeMap::new(),
            last_pipe: 0,
        })))
    }

    /// Returns the network as `host` sees it.
    pub(crate) fn of(&self, host: Host) -> HostNetwork {
        HostNetwork {
            network: self.clone(),
            host,
        }
    }

    /// Delivers all messages that arrive up to `now`, the time since the start of the run.
    pub(crate) fn deliver(&self, now: Duration) {
        let mut state = self.0.lock();
        let State {
            pipes, partitions, ..
        } = &mut *state;
        let is_open = |pipe: &&mut Pipe| !is_partitioned(partitions, pipe.from, pipe.to);
        let readers = pipes.values_mut().filter(is_open);
        let readers: Vec<Waker> = readers.filter_map(|pipe| pipe.deliver(now)).collect();
        state.now = now;
        drop(state);
        readers.into_iter().for_each(Waker::wake);
    }

    /// Starts a partition.
    pub(crate) fn partition(&self, partition: Partition) {
        self.0.lock().partitions.push(partition);
    }

    /// Ends a partition.
    pub(crate) fn heal(&self, partition: Partition) {
        let partitions = &mut self.0.lock().partitions;
        let found = partitions.iter().position(|other| *other == partition);
        found.map(|index| partitions.swap_remove(index));
    }

    /// Breaks the connections between two hosts, which are refused from now on. `None` ends that. A caller notices it at
    /// once, unlike a partition.
    pub(crate) fn refuse(&self, between: Option<[Host; 2]>) {
        let mut state = self.0.lock();
        state.refusal = between;
        let hosts = between.into_iter().flat_map(|[a, b]| [(a, b), (b, a)]);
        let mut wakers = Vec::new();
        for (from, to) in hosts {
            let pipes = state.pipes.values_mut();
            let broken = pipes.filter(|pipe| (pipe.from, pipe.to) == (from, to));
            wakers.extend(broken.flat_map(Pipe::reset));
        }
        drop(state);
        wakers.into_iter().for_each(Waker::wake);
    }

    /// Starts an impairment, which ends by itself.
    pub(crate) fn impair(&self, impairment: Impairment) {
        let mut state = self.0.lock();
        state.impairments.push(impairment);
        let is_reset = |pipe: &&mut Pipe| {
            impairment.effect == Effect::Refused && impairment.affects(pipe.ends)
        };
        let wakers = Vec::from_iter(
            state
                .pipes
                .values_mut()
                .filter(is_reset)
                .flat_map(Pipe::reset),
        );
        drop(state);
        wakers.into_iter().for_each(Waker::wake);
    }

    /// Refuses new connections to `host`, which can still open its own. `None` ends that.
    pub(crate) fn hide(&self, host: Option<Host>) {
        self.0.lock().hidden = host;
    }

    /// Gives `host` another IP address, as a new pod gets one. It may be that of a `stopped` host.
    pub(crate) fn renumber(&self, host: Host, stopped: &[Host]) -> IpAddr {
        let mut state = self.0.lock();
        let now = state.now;
        state.dns.renumber(host, stopped, now)
    }

    /// See [`Dns::freeze`].
    pub(crate) fn freeze_name(&self, host: Host, is_frozen: bool) {
        self.0.lock().dns.freeze(host, is_frozen);
    }

    /// Makes DNS learn later addresses after `shortest` to 30 seconds. `None` ends that.
    pub(crate) fn delay_names(&self, shortest: Option<u64>) {
        self.0.lock().dns.shortest_delay = shortest;
    }

    /// See [`Dns::find`].
    fn find(&self, asker: Host, name: &str) -> io::Result<Option<Host>> {
        let State { dns, rng, now, .. } = &mut *self.0.lock();
        dns.find(asker, name, *now, rng)
    }

    /// Tries to connect two hosts.
    fn open(&self, from: Host, to: Host, port: u16) -> Attempt {
        let mut state = self.0.lock();
        if is_partitioned(&state.partitions, from, to) {
            return Attempt::Lost;
        }
        let ends = Ends {
            client: from,
            server: to,
            port,
        };
        match state.impairment(ends).map(|impairment| impairment.effect) {
            Some(Effect::Refused) => return Attempt::Refused,
            Some(Effect::Delayed(_)) => {}
            _ if !state.delay(ends, 0).is_zero() => return Attempt::Lost,
            _ => {}
        }
        let listener = state.listeners.get(&(to, port)).cloned();
        let is_refused =
            state.refusal == Some([from, to]) || (state.hidden == Some(to) && from != to);
        let Some(listener) = listener.filter(|_| !is_refused) else {
            return Attempt::Refused;
        };
        let [there, back] = [(from, to), (to, from)].map(|(from, to)| {
            state.last_pipe += 1;
            let id = state.last_pipe;
            state.pipes.insert(id, Pipe::new(from, to, ends));
            id
        });
        drop(state);
        let end = |incoming, outgoing| End::new(self.clone(), incoming, outgoing);
        let (here, remote) = (end(back, there), end(there, back));
        match listener.try_send((from, remote)) {
            Ok(()) => Attempt::Connected(here),
            Err(_) => Attempt::Refused,
        }
    }

    fn latency(&self) -> Duration {
        self.0.lock().latency()
    }
}

impl State {
    fn impairment(&self, ends: Ends) -> Option<Impairment> {
        let mut all = self.impairments.iter().copied();
        all.find(|impairment| self.now < impairment.until && impairment.affects(ends))
    }

    /// Returns what an impairment adds to the latency of a message.
    fn delay(&mut self, ends: Ends, n_bytes: usize) -> Duration {
        let impairment = self.impairment(ends);
        impairment.map_or(Duration::ZERO, |one| {
            one.delay(n_bytes, self.now, &mut self.rng)
        })
    }

    /// Returns when a message of `n_bytes` arrives that is sent into `pipe` now.
    fn arrival(&mut self, pipe: PipeId, n_bytes: usize) -> Duration {
        let burst = self
            .pipes
            .get_mut(&pipe)
            .map(|pipe| (pipe.ends, pipe.add_to_burst(n_bytes, self.now)));
        let delay = burst.map_or(Duration::ZERO, |(ends, n_bytes)| self.delay(ends, n_bytes));
        self.now + self.latency() + delay
    }

    fn latency(&mut self) -> Duration {
        Duration::from_millis(self.rng.u64(LATENCY.0..=LATENCY.1))
    }
}

fn is_partitioned(partitions: &[Partition], a: Host, b: Host) -> bool {
    partitions
        .iter()
        .any(|partition| partition.is_between(a, b))
}

/// The network as one host sees it. Other hosts are addressed by name or IP address.
#[derive(Clone)]
pub(crate) struct HostNetwork {
    network: Network,
    host: Host,
}

impl HostNetwork {
    /// Listens on `port`.
    pub(crate) fn bind(&self, port: u16) -> HostListener {
        let (to, incoming) = mpsc::channel(BACKLOG);
        let key = (self.host, port);
        self.network.0.lock().listeners.insert(key, to);
        HostListener {
            network: self.network.clone(),
            key,
            incoming,
        }
    }
}

impl runtime::Network for HostNetwork {
    fn listen(&self, address: String) -> BoxFuture<'static, io::Result<Box<dyn Listener>>> {
        let listener = port(&address).map(|(_, port)| self.bind(port));
        Box::pin(async move { Ok(Box::new(listener?) as Box<dyn Listener>) })
    }

    fn connect(&self, address: String) -> BoxFuture<'static, io::Result<Connection>> {
        let Self { network, host } = self.clone();
        Box::pin(async move {
            let (name, port) = port(&address)?;
            let Some(to) = network.find(host, name)? else {
                return std::future::pending().await;
            };
            loop {
                tokio::time::sleep(network.latency() + network.latency()).await;
                match network.open(host, to, port) {
                    Attempt::Connected(end) => return Ok(Connection::new(end)),
                    Attempt::Refused => {
                        return Err(io::Error::new(io::ErrorKind::ConnectionRefused, address));
                    }
                    Attempt::Lost => tokio::time::sleep(RETRANSMISSION).await,
                }
            }
        })
    }

    fn has_virtual_time(&self) -> bool {
        true
    }
}

/// Splits `host:port`.
fn port(address: &str) -> io::Result<(&str, u16)> {
    let invalid = || io::Error::new(io::ErrorKind::InvalidInput, address);
    let (host, port) = address.rsplit_once(':').ok_or_else(invalid)?;
    Ok((host, port.parse().map_err(|_| invalid())?))
}

/// Accepts connections on one port of a host.
pub(crate) struct HostListener {
    network: Network,
    key: (Host, u16),
    incoming: mpsc::Receiver<(Host, End)>,
}

impl HostListener {
    /// Returns the next connection and the host that opened it. Cancel safe.
    pub(crate) async fn next(&mut self) -> (Host, Connection) {
        match self.incoming.recv().await {
            Some((from, end)) => (from, Connection::new(end)),
            // Another process of this host listens now.
            None => std::future::pending().await,
        }
    }
}

impl Listener for HostListener {
    fn accept(&mut self) -> BoxFuture<'_, Connection> {
        Box::pin(async { self.next().await.1 })
    }

    fn local_addr(&self) -> SocketAddr {
        SocketAddr::from((Ipv4Addr::UNSPECIFIED, self.key.1))
    }
}

impl Drop for HostListener {
    fn drop(&mut self) {
        self.network.0.lock().listeners.remove(&self.key);
    }
}

#[cfg(test)]
mod tests;
