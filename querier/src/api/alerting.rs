//! The endpoints of rules and alerts, also for past times.
pub(super) mod backfill;
pub(super) mod backtest;
pub(super) mod local_replay;
pub(super) mod replay;
pub(super) mod routing;
pub(super) mod rule_check;
pub(super) mod rules;
pub(super) mod why;
