//! The gRPC service `Senders`: elects one replica of each HA pair, and adds up deltas.
use std::sync::Arc;

use foldhash::HashMap;
use model::{Fingerprint, Histogram, Labels, Millis, Sample, Timestamp, is_stale_nan};
use parking_lot::Mutex;
use proto::v1::{self, Role, senders_server};
use remote::{Encoder, Entry, Version};
use runtime::Components;
use tonic::{Request, Response, Status};

/// A total without a new delta begins at zero after this time, as in Prometheus.
const MAX_IDLE: Millis = Millis::from_seconds(300);
/// Each table may take one of this many parts of the memory.
const MEMORY_PARTS: u64 = 16;

/// Values that expire, within a limit of memory.
#[derive(Default)]
struct Table<T> {
    /// Each value with its expiry and its size.
    entries: HashMap<Fingerprint, (T, Timestamp, usize)>,
    n_bytes: usize,
    swept_at: Timestamp,
}

impl<T> Table<T> {
    fn get(&self, key: Fingerprint, now: Timestamp) -> Option<&T> {
        self.entries
            .get(&key)
            .filter(|(_, expiry, _)| now < *expiry && !self.swept_at.is_ahead_of(now))
            .map(|(value, ..)| value)
    }

    fn set(&mut self, key: Fingerprint, value: T, expiry: Timestamp, n_bytes: usize) {
        let n_bytes = n_bytes + 3 * size_of::<(Fingerprint, T, Timestamp, usize)>();
        self.n_bytes += n_bytes;
        self.n_bytes -= self
            .entries
            .insert(key, (value, expiry, n_bytes))
            .map_or(0, |old| old.2);
    }

    /// Drops what has expired, and fails if the rest is too much.
    fn make_room(&mut self, components: &Components, what: &str) -> Result<(), Status> {
        let now = components.clock.now();
        if self.swept_at.is_ahead_of(now) {
            // The clock was set back, and these entries would keep current samples out.
            self.entries.clear();
            self.swept_at = Timestamp::MIN;
        }
        if self.swept_at + Millis::from_seconds(30) < now {
            self.entries.retain(|_, (_, expiry, _)| now < *expiry);
            (self.swept_at, self.n_bytes) = (now, self.entries.values().map(|entry| entry.2).sum());
        }
        if self.n_bytes as u64 > components.memory.capacity() / MEMORY_PARTS {
            return Err(Status::resource_exhausted(format!(
                "{what} take more than 1/{MEMORY_PARTS} of an ingester's --memory.limit"
            )));
        }
        Ok(())
    }
}

/// The sum of the deltas of a series.
#[derive(Clone, Default)]
struct Total {
    at: Timestamp,
    value: f64,
    histogram: Option<Box<Histogram>>,
}

impl Table<Total> {
    /// Returns the total at the time of `delta`, or `None` if that has passed.
    fn add(&mut self, labels: &Labels, mut delta: Total, now: Timestamp) -> Option<Total> {
        match self.get(labels.fingerprint(), now) {
            Some(total) if total.at >= delta.at => {
                return (total.at == delta.at).then(|| total.clone());
            }
            _ if is_stale_nan(delta.value) => return Some(delta),
            Some(total) => {
                delta.value += total.value;
                if let (Some(new), Some(old)) = (&mut delta.histogram, &total.histogram)
                    && new.custom_values == old.custom_values
                {
                    // A histogram with another kind of buckets begins anew.
                    let _ = new.add(old);
                }
            }
            None => {}
        }
        self.set(
            labels.fingerprint(),
            delta.clone(),
            now + MAX_IDLE,
            delta
                .histogram
                .as_ref()
                .map_or(0, |native| native.n_bytes()),
        );
        Some(delta)
    }

    fn add_all(&mut self, request: &[u8], now: Timestamp) -> Result<Vec<u8>, remote::DecodeError> {
        let mut totals = Encoder::new(Version::V1);
        remote::read(request, &mut |_| true, |series| {
            let labels = remote::decode_labels(&request[series.labels.clone()]).unwrap_or_default();
            let floats = series.samples.iter().map(|Sample { at, value }| Total {
                at: *at,
                value: *value,
                histogram: None,
            });
            let natives = series.histograms.drain(..).map(|(at, native)| Total {
                at,
                value: 0.0,
                histogram: native.ok().map(Box::new),
            });
            for Total {
                at,
                value,
                histogram,
            } in floats
                .chain(natives)
                .filter_map(|delta| self.add(&labels, delta, now))
            {
                totals.add(&Entry {
                    histogram: histogram.as_deref(),
                    exemplars: &series.exemplars,
                    ..Entry::new(&labels, Sample { at, value })
                });
            }
            Ok(())
        })?;
        Ok(totals.finish())
    }
}

/// Answers the calls of queriers.
pub(super) struct Senders {
    components: Components,
    elected: Mutex<Table<String>>,
    totals: Arc<Mutex<Table<Total>>>,
}

impl Senders {
    pub(super) fn new(components: Components) -> Self {
        Self {
            components,
            elected: Mutex::default(),
            totals: Arc::default(),
        }
    }
}

#[tonic::async_trait]
impl senders_server::Senders for Senders {
    async fn elect(
        &self,
        request: Request<v1::ElectRequest>,
    ) -> Result<Response<v1::ElectResponse>, Status> {
        cluster::check_role(&request, Role::Querier)?;
        let (request, now, mut elected) = (
            request.into_inner(),
            self.components.clock.now(),
            self.elected.lock(),
        );
        let key = Fingerprint::of(request.cluster.as_bytes());
        let replica = match elected.get(key, now) {
            Some(replica) => replica.clone(),
            None => elected
                .make_room(&self.components, "the names of HA pairs")
                .map(|()| request.replica.clone())?,
        };
        if replica == request.replica {
            elected.set(
                key,
                request.replica,
                now + Millis::new(request.timeout_millis),
                replica.len(),
            );
        }
        Ok(Response::new(v1::ElectResponse { replica }))
    }

    async fn accumulate(
        &self,
        request: Request<v1::EncodedSeries>,
    ) -> Result<Response<v1::EncodedSeries>, Status> {
        cluster::check_role(&request, Role::Querier)?;
        let (totals, components) = (Arc::clone(&self.totals), self.components.clone());
        let add = move || {
            let mut totals = totals.lock();
            totals.make_room(&components, "the totals of deltas")?;
            totals
                .add_all(&request.get_ref().request, components.clock.now())
                .map_err(|error| Status::invalid_argument(error.to_string()))
        };
        Ok(Response::new(v1::EncodedSeries {
            request: self.components.offload.run(add).await?,
        }))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_delta_counts_once_and_an_idle_total_begins_anew() {
        let (mut table, at) = (Table::default(), Timestamp::from_millis);
        let totals = [1, 2, 2, 1, 3, 400_000].map(|time| {
            let delta = Total {
                at: at(time),
                value: 5.0,
                histogram: None,
            };
            table
                .add(&Labels::empty(), delta, at(time))
                .map(|total| total.value)
        });
        assert_eq!(
            totals,
            [
                Some(5.0),
                Some(10.0),
                Some(10.0),
                None,
                Some(15.0),
                Some(5.0)
            ]
        );
    }
}
