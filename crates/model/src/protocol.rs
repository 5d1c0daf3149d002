//! The times of the replication protocol. Members of different releases must agree on them; `docs/internals/replication` has the rules.
use std::time::Duration;

use crate::Millis;

/// The largest number of days that are sealed together. Imports of old rows cover as many, so that they can copy them as they are.
pub const MAX_VOLUME_DAYS: i64 = 16;

/// The time for which a pushed group has one running digest. Replicas are compared by all such buckets that a range touches.
pub const DIGEST_BUCKET: Millis = Millis::from_seconds(10 * 60);

/// The greatest difference between the clocks of two members.
pub const CLOCK_MARGIN: Millis = Millis::new(500);
/// A member waits out a smaller step back of its clock. After a larger one, it continues at the new time.
pub const MAX_CLOCK_STEP: Millis = Millis::from_seconds(10);
/// How often a member renews its lease.
pub const HEARTBEAT: Duration = Duration::from_secs(2);
/// How long a member counts as healthy after its last heartbeat.
pub const LEASE: Duration = Duration::from_secs(10);
/// How long after its last confirmed heartbeat no writer skips an ingester.
pub const CERTAIN_LEASE: Millis = Millis::from_seconds(8);
/// How long all replicas together may take to store a push.
pub const PUSH_ATTEMPT: Duration = Duration::from_secs(5);
/// The longest time between the arrivals of a push at two replicas, by their clocks.
pub const PUSH_SPREAD: Millis = Millis::from_seconds(6);

const _: () = {
    let clocks = 2 * CLOCK_MARGIN.as_millis() as u128;
    let certain_lease = CERTAIN_LEASE.as_millis() as u128;
    assert!(certain_lease + clocks <= LEASE.as_millis());
    assert!(PUSH_ATTEMPT.as_millis() + clocks <= PUSH_SPREAD.as_millis() as u128);
    // Two lost heartbeats in a row do not interrupt the coverage.
    assert!(3 * HEARTBEAT.as_millis() < certain_lease);
};
