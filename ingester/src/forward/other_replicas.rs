//! What a sender needs of replication: the rows of a target that other replicas have although the coverage shows no hole.
use futures::future::BoxFuture;
use model::{GroupKey, NodeId, TimeRange, Timestamp};

/// What the other replicas have of a removed target. Of several answers, the greatest counts.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum LastRows {
    /// They have no further rows, and will scrape none.
    None,
    /// A replica has not answered, or may still scrape a wanted slot.
    Unknown,
    /// The rows up to this slot were copied.
    Copied(Timestamp),
}

pub(crate) trait OtherReplicas: Send + Sync {
    /// Copies the rows of `group` in `slots` from its replicas among `nodes`.
    fn copy_rows(
        &self,
        group: GroupKey,
        slots: TimeRange,
        nodes: Vec<NodeId>,
    ) -> BoxFuture<'_, LastRows>;
}
