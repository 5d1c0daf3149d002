//! Elects one replica of each HA pair, and keeps the others from running ahead of the stored samples.
//!
//! A standby that is ahead must repeat its request, so its own log has what the elected replica has not delivered. Whoever is elected next,
//! also by another ingester, therefore continues within the lead, and an election need not be durable.
use std::{collections::BTreeMap, fmt, sync::Arc};

use model::{Fingerprint, Millis, Timestamp};
use parking_lot::Mutex;
use prometheus_client::{collector::Collector, encoding::DescriptorEncoder, metrics::MetricType};
use proto::v1;
use runtime::Components;
use tonic::Status;

use super::table::Table;

/// For how long a silent pair or replica is listed.
const LIFETIME: Millis = Millis::from_seconds(3600);
/// The most replicas of a pair that are listed.
const MAX_REPLICAS: usize = 16;

/// The HA pairs of an ingester. Clones share them.
#[derive(Clone)]
pub(crate) struct Pairs {
    components: Components,
    table: Arc<Mutex<Table<Pair>>>,
}

#[derive(Clone, Default)]
struct Pair {
    name: String,
    elected: String,
    /// Until when no other replica can be elected.
    elected_until: Option<Timestamp>,
    /// The time of the newest stored sample.
    stored_until: Option<Timestamp>,
    replicas: BTreeMap<String, Replica>,
}

#[derive(Clone, Copy, Default)]
struct Replica {
    last_request: Timestamp,
    /// The time of the newest sample in its last request that had samples.
    newest: Option<Timestamp>,
}

impl Pair {
    fn answer(&mut self, request: v1::ElectRequest, now: Timestamp) -> v1::ElectResponse {
        // A sender whose clock is ahead must not make later times count as stored.
        let newest = request
            .newest_millis
            .map(|millis| Timestamp::from_millis(millis).min(now));
        if self.elected_until.is_none_or(|until| until <= now) {
            self.elected.clone_from(&request.replica);
        }
        let is_elected = self.elected == request.replica;
        if is_elected {
            self.elected_until = Some(now + Millis::new(request.timeout_millis));
        }
        if request.is_stored {
            self.stored_until = self.stored_until.max(newest);
        }
        let replica = self.replicas.entry(request.replica).or_default();
        replica.last_request = now;
        replica.newest = newest.or(replica.newest);
        self.forget_replicas(now);
        let lead = Millis::new(request.max_lead_millis);
        v1::ElectResponse {
            replica: self.elected.clone(),
            is_ahead: !is_elected && newest > self.stored_until.map(|at| at + lead),
        }
    }

    fn forget_replicas(&mut self, now: Timestamp) {
        self.replicas
            .retain(|_, replica| now < replica.last_request + LIFETIME);
        let standbys = self.replicas.iter().filter(|one| *one.0 != self.elected);
        if self.replicas.len() > MAX_REPLICAS
            && let Some((name, _)) = standbys.min_by_key(|(_, replica)| replica.last_request)
        {
            let name = name.clone();
            self.replicas.remove(&name);
        }
    }

    fn n_bytes(&self) -> usize {
        let replica = |name: &String| name.len() + 2 * size_of::<(String, Replica)>();
        self.name.len() + self.elected.len() + self.replicas.keys().map(replica).sum::<usize>()
    }

    fn message(&self) -> v1::HaPair {
        let replicas = self.replicas.iter().map(|(name, replica)| v1::HaReplica {
            name: name.clone(),
            last_request_millis: replica.last_request.as_millis(),
            newest_millis: replica.newest.map(Timestamp::as_millis),
        });
        v1::HaPair {
            name: self.name.clone(),
            elected: self.elected.clone(),
            stored_until_millis: self.stored_until.map(Timestamp::as_millis),
            replicas: replicas.collect(),
        }
    }
}

impl Pairs {
    pub(crate) fn new(components: Components) -> Self {
        Self {
            components,
            table: Arc::default(),
        }
    }

    /// Fails for a new pair if the others take too much memory.
    pub(super) fn elect(&self, request: v1::ElectRequest) -> Result<v1::ElectResponse, Status> {
        let now = self.components.clock.now();
        let mut table = self.table.lock();
        let key = Fingerprint::of(request.cluster.as_bytes());
        let room = table.make_room(&self.components, "the names of HA pairs");
        let mut pair = match table.get(key, now) {
            Some(pair) => pair.clone(),
            None => room.map(|()| Pair {
                name: request.cluster.clone(),
                ..Pair::default()
            })?,
        };
        let expiry = now + LIFETIME.max(Millis::new(request.timeout_millis));
        let response = pair.answer(request, now);
        let n_bytes = pair.n_bytes();
        table.set(key, pair, expiry, n_bytes);
        Ok(response)
    }

    /// Returns all pairs, sorted by name.
    pub(crate) fn status(&self) -> Vec<v1::HaPair> {
        let now = self.components.clock.now();
        let mut all: Vec<v1::HaPair> = self.table.lock().values(now).map(Pair::message).collect();
        all.sort_unstable_by(|a, b| a.name.cmp(&b.name));
        all
    }
}

impl fmt::Debug for Pairs {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Pairs")
    }
}

impl Collector for Pairs {
    fn encode(&self, mut encoder: DescriptorEncoder<'_>) -> fmt::Result {
        let all = self.status();
        let mut gauge = |name: &str, help: &str, value: fn(&v1::HaPair, &v1::HaReplica) -> f64| {
            let mut family = encoder.encode_descriptor(name, help, None, MetricType::Gauge)?;
            for pair in &all {
                for replica in &pair.replicas {
                    family
                        .encode_family(&[("pair", &*pair.name), ("replica", &*replica.name)])?
                        .encode_gauge(&value(pair, replica))?;
                }
            }
            Ok(())
        };
        gauge(
            "pleiades_ingester_ha_elected",
            "Whether the samples of this replica of an HA pair are the stored ones.",
            |pair, replica| f64::from(pair.elected == replica.name),
        )?;
        gauge(
            "pleiades_ingester_ha_last_request_timestamp_seconds",
            "Time of the last request from a replica of an HA pair.",
            |_, replica| Timestamp::from_millis(replica.last_request_millis).as_seconds(),
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Makes a request at the second `now` with samples up to the second `newest`, as a querier does. Returns its status.
    fn push(pair: &mut Pair, replica: &str, newest: i64, now: i64, can_store: bool) -> u16 {
        let mut ask = |is_stored| {
            let request = v1::ElectRequest {
                cluster: String::new(),
                replica: replica.to_owned(),
                timeout_millis: 30_000,
                newest_millis: Some(newest * 1000),
                is_stored,
                max_lead_millis: 10_000,
            };
            pair.answer(request, Timestamp::from_millis(now * 1000))
        };
        match ask(false) {
            answer if answer.is_ahead => 503,
            answer if answer.replica != replica => 202,
            _ if can_store => {
                ask(true);
                204
            }
            _ => 500,
        }
    }

    #[test]
    fn a_standby_keeps_what_is_not_stored_and_takes_over_with_it() {
        let pair = &mut Pair::default();
        assert_eq!(push(pair, "a", 100, 1000, false), 500);
        assert_eq!(push(pair, "b", 100, 1001, true), 503);
        assert_eq!(push(pair, "a", 100, 1002, true), 204);
        assert_eq!(push(pair, "b", 110, 1003, true), 202);
        assert_eq!(push(pair, "a", 500, 1004, false), 500);
        assert_eq!(push(pair, "b", 111, 1033, true), 503);
        assert_eq!(push(pair, "b", 111, 1034, true), 204);
        assert_eq!(push(pair, "a", 500, 1035, true), 503);
    }

    #[test]
    fn a_clock_that_is_ahead_does_not_let_the_standby_run_on() {
        let pair = &mut Pair::default();
        assert_eq!(push(pair, "a", 1500, 1000, true), 204);
        assert_eq!(push(pair, "b", 1020, 1020, true), 503);
    }

    #[test]
    fn the_list_of_replicas_is_bounded_and_has_the_elected_one() {
        let pair = &mut Pair::default();
        for number in 0..25 {
            push(pair, &number.to_string(), 0, number, true);
        }
        assert_eq!(pair.replicas.len(), MAX_REPLICAS);
        assert!(pair.replicas.contains_key("0") && pair.replicas.contains_key("24"));
    }
}
