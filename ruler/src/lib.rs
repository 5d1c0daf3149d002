//! The ruler: evaluates recording and alerting rules at regular intervals.
//!
//! ```text
//! timer ──> group ──> query (querier) ──> samples ──> ingesters
//!                                    └──> alerts ───> Alertmanager
//! ```
//!
//! The evaluation of results is pure ([`alert`], [`record`], [`restore`], [`staleness`]). The other modules do the I/O.

pub mod alert;
mod alertmanagers;
mod args;
mod configuration;
mod evaluation;
mod groups;
mod metrics;
mod notify;
mod outbox;
pub mod placement;
mod query;
pub mod record;
pub mod restore;
pub mod result;
mod rules;
mod run;
mod service;
mod settings;
mod slots;
pub mod staleness;
mod test_alert;
mod write;

pub use args::Args;
pub use run::{Error, run};
pub use settings::Settings;
pub use test_alert::send_test_alert;
