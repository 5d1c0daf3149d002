//! Compares the answers of a run with what must have been stored.
//!
//! The reference never fails: it knows which ingester received which page, and which samples were acknowledged.
mod alerts;
mod pushes;
mod requests;
mod scrapes;

use std::{collections::BTreeMap, time::Duration};

use self::scrapes::TargetHistory;
use crate::{
    exporter::Scrape,
    faults::{Fault, Kind},
    host::Host,
    notification::Notification,
    user::{Observations, Query},
};

/// The greatest number of violations that are reported.
const MAX_VIOLATIONS: usize = 12;

/// The time in which an ingester did not run, did not reach its targets, or could not store rows.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Disturbance {
    pub(crate) host: Host,
    pub(crate) from: Duration,
    pub(crate) to: Duration,
    /// Whether everything is gone that it had stored before.
    pub(crate) is_loss: bool,
}

/// All that is known about a run.
pub(crate) struct Evidence<'a> {
    pub(crate) seen: &'a Observations,
    pub(crate) scrapes: &'a [Scrape],
    pub(crate) disturbances: &'a [Disturbance],
    /// The differences of the clocks to the true time, in milliseconds.
    pub(crate) skews: &'a BTreeMap<Host, i64>,
    pub(crate) notifications: &'a [Notification],
    pub(crate) faults: &'a [Fault],
    /// The stops of which the rolling restarts consisted.
    pub(crate) restarts: &'a [Fault],
    /// The end of the run.
    pub(crate) end: Duration,
    /// See [`crate::faults::single`]. It must not cause warnings.
    pub(crate) single: Option<Fault>,
    /// The start of the first fault.
    pub(crate) quiet_until: Duration,
    pub(crate) has_zones: bool,
    /// Whether there may be moments in which no replica has the last sample of a series.
    pub(crate) may_accept_rivals: bool,
    /// The ingesters that have changed their zones.
    pub(crate) moved: &'a [Host],
}

impl Evidence<'_> {
    /// Returns true if the run has a fault of this kind.
    fn has(&self, kind: Kind) -> bool {
        self.faults.iter().any(|fault| fault.kind == kind)
    }

    /// Returns a description of each violated guarantee.
    pub(crate) fn violations(&self) -> Vec<String> {
        let mut violations = Vec::new();
        let seen = self.seen;
        if seen.keys.is_empty() || seen.pushes.is_empty() {
            violations.push("nothing was stored".to_owned());
        }
        let targets = seen.keys.iter();
        let targets: Vec<_> = targets
            .map(|(target, key)| TargetHistory::new(self, target, *key))
            .collect();
        for query in &seen.queries {
            let without = query.without.map(|host| format!(" without {host}"));
            let (at, without) = (query.at, without.unwrap_or_default());
            for error in self.check_query(query, &targets) {
                violations.push(format!("query at {at:?}{without}: {error}"));
            }
        }
        for audit in &seen.audits {
            for inventory in &audit.inventories {
                let rows = targets.iter().flat_map(|target| target.lacking(inventory));
                for what in rows.chain(pushes::lacking(self, inventory)) {
                    let (at, host) = (audit.at, inventory.host);
                    violations.push(format!("audit at {at:?}: {host} covers but lacks {what}"));
                }
            }
        }
        violations.extend(seen.differences.iter().cloned());
        violations.extend(
            targets
                .iter()
                .flat_map(|target| requests::check(self, target)),
        );
        violations.extend(alerts::check(self));
        violations.extend(pushes::check_writes(self));
        violations.extend(pushes::check_rivals(self));
        violations.extend(pushes::check_copies(self));
        violations.extend(pushes::check_stand_ins(self));
        violations.extend(pushes::check_sealing(self));
        if let Some(last) = seen.queries.last().filter(|query| !query.is_healed) {
            let warnings = last.answer.as_ref().map(|answer| &answer.warnings);
            let unsettled = seen.unsettled.as_deref().unwrap_or_default();
            violations.push(format!("not repaired in time: {warnings:?} {unsettled}"));
        }
        violations.truncate(MAX_VIOLATIONS);
        violations
    }

    fn check_query(&self, query: &Query, targets: &[TargetHistory<'_>]) -> Vec<String> {
        let mut errors = Vec::new();
        if self.single.is_some() && query.without.is_none() && !query.is_complete() {
            let warnings = query.answer.as_ref().map(|answer| &answer.warnings);
            errors.push(format!("incomplete after only one fault: {warnings:?}"));
        }
        if let Ok(answer) = &query.answer {
            let targets = targets.iter().filter(|_| !query.is_late);
            errors.extend(targets.flat_map(|target| target.check(query, answer)));
            errors.extend(pushes::check_answer(self, query, answer));
        }
        errors
    }
}
