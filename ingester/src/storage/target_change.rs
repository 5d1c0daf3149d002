//! Changes to the targets that the leader assigns to this ingester.
use model::{GroupKey, Target};
use proto::v1;

/// A change to the assigned targets.
#[derive(Clone, Debug, PartialEq)]
#[expect(
    clippy::large_enum_variant,
    reason = "nearly all that are kept are upserts"
)]
pub(crate) enum TargetChange {
    /// A target is new or has changed.
    Upsert {
        key: GroupKey,
        target: Target,
        rank: u8,
        zone: Box<str>,
    },
    /// Another ingester scrapes the target now.
    Moved(GroupKey),
    /// The target does not exist any more: its series end.
    Removed(GroupKey),
}

/// Why an assignment was ignored.
#[derive(Debug, thiserror::Error)]
pub(crate) enum AssignmentError {
    /// The saved bytes are not a message.
    #[error("decode an assignment")]
    Decode(#[from] prost::DecodeError),
    /// The message has invalid fields.
    #[error("read an assignment")]
    Wire(#[from] proto::WireError),
    /// The message has no target.
    #[error("the assignment has no target")]
    NoTarget,
}

/// Returns the change that `assignment` describes.
pub(crate) fn upsert(assignment: &v1::Assignment) -> Result<TargetChange, AssignmentError> {
    let target = assignment.target.as_ref();
    let target = target.ok_or(AssignmentError::NoTarget)?;
    Ok(TargetChange::Upsert {
        key: GroupKey(assignment.key),
        target: target.try_into()?,
        rank: u8::try_from(assignment.rank).unwrap_or(u8::MAX),
        zone: assignment.zone.as_str().into(),
    })
}
