//! The IP addresses of hosts, and when each host learns them from DNS.
use std::{
    collections::BTreeMap,
    io,
    net::{IpAddr, Ipv4Addr},
    time::Duration,
};

use fastrand::Rng;

use crate::host::Host;

/// How long CoreDNS caches an answer, in seconds.
const LONGEST_DELAY: u64 = 30;
/// The addresses begin after `10.0.0.0`.
const SUBNET: u32 = 10 << 24;

/// The names and addresses of all hosts. A host that was never renumbered has only a name, which always resolves.
#[derive(Default)]
pub(super) struct Dns {
    /// The minimum number of seconds until a host resolves a new address; the maximum is [`LONGEST_DELAY`]. `None` means no delay.
    pub(super) shortest_delay: Option<u64>,
    records: BTreeMap<Host, Record>,
    n_addresses: u32,
}

/// The current address of a host.
struct Record {
    ip: IpAddr,
    since: Duration,
    /// Whether the host had another address before, which late caches still return.
    has_predecessor: bool,
    shortest_delay: Option<u64>,
    /// The delay of each host that has asked.
    delays: BTreeMap<Host, Duration>,
}

impl Dns {
    /// Gives `host` a new address at the time `now`.
    pub(super) fn renumber(&mut self, host: Host, now: Duration) -> IpAddr {
        self.n_addresses += 1;
        let ip = IpAddr::V4(Ipv4Addr::from(SUBNET + self.n_addresses));
        let record = Record {
            ip,
            since: now,
            has_predecessor: self.records.contains_key(&host),
            shortest_delay: self.shortest_delay,
            delays: BTreeMap::new(),
        };
        self.records.insert(host, record);
        ip
    }

    /// Returns the host to which a name or an IP address leads `asker`; `None` if it leads to an address that nobody has.
    ///
    /// # Errors
    /// If the name does not resolve.
    pub(super) fn find(
        &mut self,
        asker: Host,
        name: &str,
        now: Duration,
        rng: &mut Rng,
    ) -> io::Result<Option<Host>> {
        if let Ok(ip) = name.parse::<IpAddr>() {
            let found = self.records.iter().find(|(_, record)| record.ip == ip);
            return Ok(found.map(|(host, _)| *host));
        }
        let host: Host = name.parse()?;
        // The user probes readiness as a kubelet does, which needs no DNS.
        let Some(record) = self.records.get_mut(&host).filter(|_| asker != Host::User) else {
            return Ok(Some(host));
        };
        let delay = record.shortest_delay.map_or(Duration::ZERO, |shortest| {
            let draw = || Duration::from_secs(rng.u64(shortest..=LONGEST_DELAY));
            *record.delays.entry(asker).or_insert_with(draw)
        });
        if now >= record.since + delay {
            Ok(Some(host))
        } else if record.has_predecessor {
            Ok(None)
        } else {
            let text = format!("failed to lookup address information of {name}");
            Err(io::Error::new(io::ErrorKind::NotFound, text))
        }
    }
}
