//! The commands with which users move in from Prometheus.
pub(crate) mod compare;
pub(crate) mod export;
pub(crate) mod import;
mod job;
mod pieces;
mod server;
mod spelling;
