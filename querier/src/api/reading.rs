//! The endpoints that read samples, labels and metadata.
pub(super) mod exemplars;
pub(super) mod explanation;
pub(super) mod federate;
pub(super) mod labels;
pub(super) mod metadata;
pub(super) mod query;
pub(super) mod remote_read;
pub(super) mod result;
pub(super) mod search;
pub(super) mod tree;
