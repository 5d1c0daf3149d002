//! The endpoints that receive samples.
pub(super) mod import;
pub(super) mod otlp;
pub(super) mod push;
pub(super) mod senders;
pub(super) mod write;
