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
    /// The answers that DNS gives, whatever the records say.
    frozen: BTreeMap<Host, IpAddr>,
    owners: BTreeMap<IpAddr, Host>,
    /// The addresses that nobody has any more, the latest last.
    released: Vec<IpAddr>,
    n_addresses: u32,
}

/// The address that a host has got last.
struct Record {
    ip: IpAddr,
    since: Duration,
    /// The address before, which late caches still return.
    previous: Option<IpAddr>,
    shortest_delay: Option<u64>,
    /// The delay of each host that has asked.
    delays: BTreeMap<Host, Duration>,
}

impl Dns {
    /// Gives `host` another address at the time `now`: that of a `stopped` host, or else a released one, or else a new one.
    pub(super) fn renumber(&mut self, host: Host, stopped: &[Host], now: Duration) -> IpAddr {
        let of_stopped = self.address_of(|owner| owner != host && stopped.contains(&owner));
        let ip = of_stopped
            .or_else(|| self.released.pop())
            .unwrap_or_else(|| {
                self.n_addresses += 1;
                IpAddr::V4(Ipv4Addr::from(SUBNET + self.n_addresses))
            });

        if let Some(own) = self.address_of(|owner| owner == host) {
            self.owners.remove(&own);
            self.released.push(own);
        }
        self.owners.insert(ip, host);

        let record = Record {
            ip,
            since: now,
            previous: self.records.get(&host).map(|record| record.ip),
            shortest_delay: self.shortest_delay,
            delays: BTreeMap::new(),
        };
        self.records.insert(host, record);
        ip
    }

    fn address_of(&self, is_wanted: impl Fn(Host) -> bool) -> Option<IpAddr> {
        let found = self.owners.iter().find(|(_, owner)| is_wanted(**owner));
        found.map(|(ip, _)| *ip)
    }

    /// Makes the name of `host` keep its present address, or follow its record again.
    pub(super) fn freeze(&mut self, host: Host, is_frozen: bool) {
        match self.records.get(&host) {
            Some(record) if is_frozen => self.frozen.insert(host, record.ip),
            _ => self.frozen.remove(&host),
        };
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
            return Ok(self.owners.get(&ip).copied());
        }
        let host: Host = name.parse()?;
        // Clients come through a Service, and probes from a kubelet. Neither resolves the name of a pod.
        let Some(record) = self.records.get_mut(&host).filter(|_| asker.is_member()) else {
            return Ok(Some(host));
        };

        let delay = record.shortest_delay.map_or(Duration::ZERO, |shortest| {
            let draw = || Duration::from_secs(rng.u64(shortest..=LONGEST_DELAY));
            *record.delays.entry(asker).or_insert_with(draw)
        });
        let answer = match self.frozen.get(&host) {
            Some(ip) => Some(*ip),
            None if now >= record.since + delay => Some(record.ip),
            None => record.previous,
        };
        let Some(ip) = answer else {
            let text = format!("failed to lookup address information of {name}");
            return Err(io::Error::new(io::ErrorKind::NotFound, text));
        };
        Ok(self.owners.get(&ip).copied())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn hosts_that_restart_together_swap_their_addresses() {
        let (a, b, now) = (Host::Discoverer(0), Host::Ruler(0), Duration::ZERO);
        let mut dns = Dns::default();
        let before = [a, b].map(|host| dns.renumber(host, &[], now));
        dns.freeze(a, true);
        assert_eq!(dns.renumber(a, &[a, b], now), before[1]);
        assert_eq!(dns.renumber(b, &[b], now), before[0]);

        let find = |dns: &mut Dns| {
            dns.find(Host::Ingester(0), "discoverer-0", now, &mut Rng::new())
                .unwrap()
        };
        assert_eq!(find(&mut dns), Some(b));
        dns.freeze(a, false);
        assert_eq!(find(&mut dns), Some(a));
    }
}
