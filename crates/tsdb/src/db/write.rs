//! Appends scraped and pushed samples, flushes and deletes them, and loads them again after a start.
pub(super) mod append;
pub(super) mod clock;
pub(super) mod delete;
pub(super) mod dormant;
pub(super) mod flush;
pub(super) mod flush_marks;
pub(super) mod load;
pub(super) mod pushed;
pub(super) mod relay;
pub(super) mod ship;
