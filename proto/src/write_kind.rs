//! The kind of a write, which travels as flags that earlier releases know or can ignore.
use crate::v1;

/// How an ingester treats the samples of a write.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum WriteKind {
    /// The ingester refuses samples that are out of order, or conflict with stored ones.
    #[default]
    Checked,
    /// Like [`Self::Checked`], but the ingester leaves the groups of which it may lack samples to another replica.
    Declinable,
    /// Another replica has checked and accepted the samples.
    Accepted,
    /// Like [`Self::Accepted`], by a replica that may have taken samples to be in order which are not.
    AcceptedUnsure,
    /// Samples of rules and scrapes, which may be older than the newest of their series.
    AnyOrder,
    /// Samples from another system. They become blocks at once, and remote write does not send them.
    History,
}

impl v1::WriteRequest {
    /// Returns a request without samples.
    pub fn of_kind(kind: WriteKind) -> Self {
        Self {
            backfill: !matches!(kind, WriteKind::Checked | WriteKind::Declinable),
            may_decline: kind == WriteKind::Declinable,
            is_decided: matches!(kind, WriteKind::Accepted | WriteKind::AcceptedUnsure),
            is_unsure: kind == WriteKind::AcceptedUnsure,
            is_history: kind == WriteKind::History,
            ..Self::default()
        }
    }

    /// Returns the kind that the flags stand for.
    pub fn kind(&self) -> WriteKind {
        match self.backfill {
            true if self.is_history => WriteKind::History,
            true if self.is_unsure => WriteKind::AcceptedUnsure,
            true if self.is_decided => WriteKind::Accepted,
            true => WriteKind::AnyOrder,
            false if self.may_decline => WriteKind::Declinable,
            false => WriteKind::Checked,
        }
    }
}
