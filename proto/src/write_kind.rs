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
    /// Like [`Self::Accepted`], by a replica that has put them into the journal of remote write.
    AcceptedJournaled,
    /// Samples of rules and scrapes, which may be older than the newest of their series.
    AnyOrder,
    /// Like [`Self::AnyOrder`], but an ingester that cannot tell their order for remote write declines them, and is sent them again.
    AnyOrderDeclinable,
    /// Like [`Self::AnyOrder`], and they go into the journal of remote write.
    AnyOrderJournaled,
    /// Samples from another system. They become blocks at once, and remote write does not send them.
    History,
}

impl WriteKind {
    /// Returns true for the samples of rules and scrapes.
    pub const fn is_any_order(self) -> bool {
        matches!(
            self,
            Self::AnyOrder | Self::AnyOrderDeclinable | Self::AnyOrderJournaled
        )
    }

    /// Returns true if another replica has checked the samples.
    pub const fn is_accepted(self) -> bool {
        matches!(self, Self::Accepted | Self::AcceptedJournaled)
    }

    /// Returns true if remote write must journal all samples.
    pub const fn is_journaled(self) -> bool {
        matches!(self, Self::AcceptedJournaled | Self::AnyOrderJournaled)
    }
}

impl v1::WriteRequest {
    /// Returns a request without samples.
    pub fn of_kind(kind: WriteKind) -> Self {
        Self {
            backfill: !matches!(kind, WriteKind::Checked | WriteKind::Declinable),
            may_decline: matches!(kind, WriteKind::Declinable | WriteKind::AnyOrderDeclinable),
            is_decided: kind.is_accepted(),
            is_journaled: kind.is_journaled(),
            is_history: kind == WriteKind::History,
            ..Self::default()
        }
    }

    /// Returns the kind that the flags stand for.
    pub fn kind(&self) -> WriteKind {
        match self.backfill {
            true if self.is_history => WriteKind::History,
            true if self.is_decided && self.is_journaled => WriteKind::AcceptedJournaled,
            true if self.is_decided => WriteKind::Accepted,
            true if self.is_journaled => WriteKind::AnyOrderJournaled,
            true if self.may_decline => WriteKind::AnyOrderDeclinable,
            true => WriteKind::AnyOrder,
            false if self.may_decline => WriteKind::Declinable,
            false => WriteKind::Checked,
        }
    }
}
