//! One scrape for all replicas: the scraper of a slot ships its row to the others.
//!
//! ```text
//! scrape loop -> outbox -> link ══ Ship, every 250 ms ══> inbox -> tsdb
//!                  progress ^                               └─> the scrape loop that waits for its turn
//! ```
//!
//! Shipping is best effort. Each replica remains responsible for its own slots: it scrapes one whose row does not arrive, or records a
//! hole. See `docs/replication`.
mod inbox;
mod link;
mod outbox;
mod receive;

use std::time::Duration;

use model::{Millis, NodeId, Timestamp};
use parking_lot::Mutex;

pub(crate) use self::{
    inbox::Inbox,
    outbox::{Outbox, Shipment, run},
    receive::receive,
};

/// The time between two batches.
pub(crate) const PERIOD: Duration = Duration::from_millis(250);
/// The largest batch that is encoded and stored without waking another thread, which would take about as long.
const SMALL_BATCH_BYTES: usize = 256 << 10;

/// Returns the first time after `time` at which batches are sent.
pub(crate) fn next_period(time: Timestamp) -> Timestamp {
    let period = Millis::from(PERIOD).as_millis();
    time + Millis::new(period - time.as_millis().rem_euclid(period))
}

/// What this ingester and its peers have sent each other about one target, and need not send again.
#[derive(Debug, Default)]
pub(crate) struct PeerCaches {
    sent: Mutex<Vec<(NodeId, link::SentCache)>>,
    received: Mutex<Vec<(receive::Sender, tsdb::ReceivedSeries)>>,
}

/// Returns the value of `key` in a list of at most `capacity` entries. A new key replaces the oldest one.
fn entry<K: PartialEq, V: Default>(list: &mut Vec<(K, V)>, key: K, capacity: usize) -> &mut V {
    let index = list.iter().position(|(other, _)| *other == key);
    if index.is_none() {
        list.truncate(capacity.saturating_sub(1));
        list.reserve_exact(1);
        list.insert(0, (key, V::default()));
    }
    &mut list[index.unwrap_or(0)].1
}
