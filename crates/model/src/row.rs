//! Rows, each the result of one scrape of one target, and the slices of rows that ingesters send to queriers.
use std::sync::Arc;

use column::Values;

use crate::{GroupKey, Histogram, Labels, Millis, Presence, SparseColumn, Timestamp};

/// The number of a member, assigned by the Raft group and never reused.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct NodeId(pub u32);

/// The outcome of the scrape that produced a row.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Outcome {
    /// The target was removed. The row is empty, and ends the series of the group at its time, which is that of the next scrape.
    /// Its slot is [`end_delay`] later. A series that another group continues until then does not end.
    End,
    /// The scrape failed. The row contains only the synthetic series, with `up` 0.
    Failed,
    /// The scrape succeeded, or the samples were pushed.
    Success,
}

/// The longest [`end_delay`].
pub const MAX_END_DELAY: Millis = Millis::from_seconds(150);

/// Returns how long the series of a removed target with `interval` wait for a successor: 1.1 intervals as in Prometheus, and the time in
/// which a new target reaches its ingesters and its first row their storage.
pub fn end_delay(interval: Millis) -> Millis {
    let tenth = Millis::new(interval.as_millis() / 10);
    (interval + tenth + Millis::from_seconds(4)).min(MAX_END_DELAY)
}

/// The settings that applied to the explicit timestamps of a scraped row.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct TimestampRules {
    /// `track_timestamps_staleness`: a series with an explicit timestamp ends when the next row lacks it.
    pub tracks_staleness: bool,
    /// `out_of_order_time_window`: a sample counts although its series has a newer one.
    pub allows_out_of_order: bool,
}

impl TimestampRules {
    /// Prometheus' defaults.
    pub const NONE: Self = Self {
        tracks_staleness: false,
        allows_out_of_order: false,
    };
}

/// The origin of a row. Decides between the rows that several replicas stored for one slot.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Stamp {
    /// The outcome of the scrape.
    pub outcome: Outcome,
    /// The epoch of the shard map when the row was created.
    pub epoch: u64,
    /// The ingester's rank among the replicas of the shard; 0 is the first. A scrape that starts late gets a higher number.
    pub rank: u8,
    /// The ingester.
    pub node: NodeId,
    /// How the explicit timestamps of the row are merged.
    pub timestamps: TimestampRules,
}

impl Stamp {
    /// The stamp of history from another system. It is the lowest, so that the cluster's own samples win.
    pub const HISTORY: Self = Self {
        outcome: Outcome::Success,
        epoch: 0,
        rank: u8::MAX,
        node: NodeId(0),
        timestamps: TimestampRules::NONE,
    };

    /// Returns true if a row with this stamp replaces a row of the same slot with the stamp `other`.
    ///
    /// Success precedes failure, then a higher epoch, a lower rank and a lower node number decide.
    pub fn supersedes(&self, other: &Self) -> bool {
        let order = |s: &Self| {
            (
                s.outcome,
                s.epoch,
                std::cmp::Reverse(s.rank),
                std::cmp::Reverse(s.node),
            )
        };
        order(self) > order(other)
    }
}

/// The slot, time and stamp of a row.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RowHeader {
    /// The scheduled time of the scrape, which identifies the row within its group.
    pub slot: Timestamp,
    /// The timestamp of the samples.
    pub at: Timestamp,
    /// The origin of the row.
    pub stamp: Stamp,
}

/// The selected rows and series of one group, as stored by one ingester.
///
/// The rows of a scraped group are complete: a series that is absent from a row was absent from the page. The rows of a
/// pushed group ([`GroupKey::is_pushed`]) are partial, and rows without any of the series are left out.
#[derive(Clone, Debug, PartialEq)]
pub struct GroupSlice {
    /// The group.
    pub group: GroupKey,
    /// The rows, ascending by slot, at most one for each slot.
    pub rows: Vec<RowHeader>,
    /// The series, each label set once, in any order. Series that are absent from all rows may be left out.
    pub series: Vec<SeriesSlice>,
}

/// The column of one series in a [`GroupSlice`].
#[derive(Clone, Debug, Default, PartialEq)]
pub struct SeriesSlice {
    /// The labels of the series.
    pub labels: Labels,
    /// The indexes of the rows in which the series is present.
    pub rows: Presence,
    /// The value in each of `rows`; for a histogram, its sum.
    pub values: Values,
    /// The explicit timestamp for each of `rows`, or nothing if all samples have the timestamps of their rows.
    pub times: Vec<Timestamp>,
    /// The histograms, by index into `values`.
    pub histograms: SparseColumn<Arc<Histogram>>,
    /// The known start timestamps of counters and histograms, by index into `values`.
    pub starts: SparseColumn<Timestamp>,
    /// The samples that a read for [`Windows`](crate::Windows) has left out, by the index into `values` of the sample before them. A
    /// series with any has no histograms and no start timestamps. Such a slice lacks rows, so it cannot be merged with another one.
    pub omitted: SparseColumn<crate::Omitted>,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn outcome_epoch_rank_and_node_decide_in_this_order() {
        let stamp = |outcome, epoch, rank, node| Stamp {
            outcome,
            epoch,
            rank,
            node: NodeId(node),
            timestamps: TimestampRules::NONE,
        };
        let best_first = [
            stamp(Outcome::Success, 2, 0, 1),
            stamp(Outcome::Success, 2, 0, 2),
            stamp(Outcome::Success, 2, 1, 1),
            stamp(Outcome::Success, 1, 0, 1),
            stamp(Outcome::Failed, 9, 0, 1),
            stamp(Outcome::End, 9, 0, 1),
        ];
        for (i, better) in best_first.iter().enumerate() {
            assert!(!better.supersedes(better));
            for worse in &best_first[i + 1..] {
                assert!(better.supersedes(worse) && !worse.supersedes(better));
            }
        }
    }
}
