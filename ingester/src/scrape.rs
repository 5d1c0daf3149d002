//! Scraping: targets in, rows out.
//!
//! ```text
//! assignment -> pool -> target: wait for the slot and the turn -> fetch -> observe -> commit -> report and ship
//! ```
//!
//! [`pool`] runs one task per target, [`target`] is the loop of that task, [`attempt`] is one round of the loop.
//! [`cycle`] turns pages into rows without IO.

mod admission;
mod attempt;
mod buckets;
mod cycle;
mod ends;
mod error;
mod failure_log;
mod job;
mod labels;
mod overflow;
mod page;
mod plan;
mod pool;
mod rules;
mod slot;
mod synthetic;
mod target;
mod timestamps;
mod turn;

pub(crate) use job::Job;
pub(crate) use overflow::{OverflowQueue, write_overflow};
pub(crate) use pool::{Jobs, Pool};
