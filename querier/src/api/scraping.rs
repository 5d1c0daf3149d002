//! The endpoints of targets.
pub(super) mod relabelling;
pub(super) mod scrapes;
pub(super) mod targets;
pub(super) mod trace;
