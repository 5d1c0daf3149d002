//! What ingesters are asked, besides samples.
use crate::{GroupKey, Matcher, Millis, TimeRange, Timestamp};

/// Selects the series whose labels are listed.
#[derive(Clone, Debug)]
pub struct SeriesQuery {
    /// Selects the series that match all matchers of at least one selector; all series if there is no selector.
    pub selectors: Vec<Vec<Matcher>>,
    /// Selects the series with samples in this range; stored data is indexed by periods of two hours.
    pub range: TimeRange,
    /// The maximum number of results, the first in their order.
    pub limit: Option<usize>,
}

/// Stored data that cannot be read, because its checksum does not match.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Damage {
    /// The group that the data belongs to; `None` if that is unknown.
    pub group: Option<GroupKey>,
    /// A description for people.
    pub text: String,
}

/// The version of the samples of an ingester. Each write changes it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct DataVersion {
    /// When the database was opened, in milliseconds.
    pub opened: i64,
    /// The number of writes since then.
    pub n_writes: u64,
}

/// What an ingester has written since an earlier [`DataVersion`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Changes {
    /// The current version.
    pub version: DataVersion,
    /// No row with an earlier slot was written or dropped.
    pub first_slot: Timestamp,
    /// How much older than its slot a scraped sample has been at most.
    pub max_lag: Millis,
}
