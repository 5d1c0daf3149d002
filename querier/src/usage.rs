//! Who reads which metrics, and what nobody reads.
//!
//! ```text
//! selectors -> read_counts -> saving: samples of pleiades_usage_reads -> records -> with the rules: the state of each metric
//! ```
mod records;
mod rules;
pub(crate) mod saving;

pub(crate) use self::{
    records::{Reads, Records},
    rules::{RuleUse, RulesByMetric},
};
