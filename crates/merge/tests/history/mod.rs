//! The times and the stamp of a history that passes through all kinds of storage.
use model::{NodeId, Outcome, Stamp, TimestampRules};

pub(crate) const MINUTE: i64 = 60_000;
pub(crate) const INTERVAL: i64 = 4 * MINUTE;
/// The history passes midnight, and ends after the first day is sealed.
pub(crate) const START: i64 = 19 * 60 * MINUTE;
pub(crate) const N_SLOTS: i64 = 125;
/// A database takes so long that it counts as this many cases.
pub(crate) const CASES_PER_DATABASE: u32 = 20;
pub(crate) const STAMP: Stamp = Stamp {
    outcome: Outcome::Success,
    epoch: 1,
    rank: 0,
    node: NodeId(1),
    timestamps: TimestampRules::NONE,
};
