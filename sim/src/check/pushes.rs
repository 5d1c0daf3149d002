//! The guarantees for pushed samples.
use std::time::Duration;

use coverage::ShardTimes;
use model::{GroupKey, Millis};

use super::Evidence;
use crate::{
    client::Answer,
    cluster::{EPOCH, MAX_SKEW, REPLICATION_FACTOR},
    faults::Kind,
    user::{Audit, Inventory, Push, Query, Rival},
};

/// How long a single fault may delay a write: a lease, an attempt and a reserve.
const MAX_DELAY: Duration = Duration::from_secs(25);
/// How long a write may take that no fault delays.
const USUAL_DELAY: Duration = Duration::from_secs(1);
/// The time from the start of an ingester that had stopped gracefully until it takes pushes again.
const REJOIN_TIME: Duration = Duration::from_secs(5);
/// How long after the first sample of a day an ingester reports that it has that day.
const NOTICE_TIME: Duration = Duration::from_millis(1_500);

/// Checks that every write is accepted in time.
pub(super) fn check_writes(evidence: &Evidence<'_>) -> impl Iterator<Item = String> {
    evidence.seen.pushes.iter().filter_map(|push| {
        if let Some(reason) = &push.rejection {
            return Some(format!("{push} was rejected: {reason}"));
        }
        let delay = push.acknowledged - push.first_attempt;
        let fault = evidence.single?;
        let stops = evidence.restarts.iter().chain([&fault]);
        let mut stops = stops.filter(|stop| stop.kind == Kind::Stop);
        let meets_stop =
            stops.any(|stop| (stop.from..stop.to + REJOIN_TIME).contains(&push.first_attempt));
        let max_delay = if !meets_stop && fault.kind != Kind::FullDisk {
            MAX_DELAY
        } else {
            USUAL_DELAY
        };
        (delay > max_delay).then(|| format!("{push} waited for {delay:?}"))
    })
}

/// Checks that another value for an acknowledged sample is refused.
pub(super) fn check_rivals(evidence: &Evidence<'_>) -> impl Iterator<Item = String> {
    let rivals = evidence.seen.rivals.iter();
    let accepted = rivals.filter(|rival| rival.is_accepted && !evidence.may_accept_rivals);
    accepted.map(|rival| format!("another value for {} was accepted", rival.of))
}

/// Checks that a complete answer has every acknowledged sample, and that no answer has a deleted one.
pub(super) fn check_answer(evidence: &Evidence<'_>, query: &Query, answer: &Answer) -> Vec<String> {
    let is_found = |push: &&Push| {
        let samples = answer.series.get(&push.series.key());
        samples.is_some_and(|samples| samples.contains(&(push.time, push.time as f64)))
    };
    let mut errors = Vec::new();
    // A day that all ingesters have dropped lies before the beginning of the data.
    let is_dropped = query.is_late && evidence.has(Kind::SizeLimit) && {
        let pushes = evidence.seen.pushes.iter();
        let mut noticed = pushes.filter(|push| push.acknowledged + NOTICE_TIME < query.at);
        !noticed.any(|push| is_found(&push))
    };
    if query.is_complete() && !is_dropped {
        let due = undeleted(evidence)
            .filter(|push| push.acknowledged < query.at && push.series.is_late() == query.is_late);
        let may_be_replaced = |push: &Push| {
            let mut rivals = evidence.seen.rivals.iter();
            evidence.may_accept_rivals
                && rivals.any(|Rival { of, .. }| (of.series, of.time) == (push.series, push.time))
        };
        let missing = due.filter(|push| !is_found(push) && !may_be_replaced(push));
        errors.extend(missing.map(|push| format!("no warning, but {push} is missing")));
    }
    // Only the querier that acknowledged a deletion knows it at once.
    let deletions = evidence.seen.deletions.iter().filter(|deletion| {
        let is_acknowledged = deletion.acknowledged.is_some_and(|at| at < query.at);
        is_acknowledged && (query.without.is_none() || query.is_healed)
    });
    for deletion in deletions {
        let pushes = evidence.seen.pushes.iter();
        let deleted =
            pushes.filter(|push| deletion.selects(push) && push.acknowledged < deletion.at);
        errors.extend(
            deleted
                .filter(is_found)
                .map(|push| format!("{push} was deleted")),
        );
    }
    errors
}

/// Returns the samples that an ingester lacks, although it covers their shard during all of the successful write.
pub(super) fn lacking(evidence: &Evidence<'_>, inventory: &Inventory) -> Vec<String> {
    let lacking = kept(evidence).filter(|push| {
        let (group, skew) = (group(push), Millis::new(MAX_SKEW as i64));
        let write =
            EPOCH + push.last_attempt.into() - skew..EPOCH + push.acknowledged.into() + skew;
        let is_covered = || {
            let needed = ShardTimes::of(group.shard().into(), write.clone());
            inventory.covered.at(write.start).contains(group.shard())
                && needed.difference(&inventory.covered).is_empty()
        };
        !inventory.slots.contains(&(group, push.time)) && is_covered()
    });
    lacking.map(ToString::to_string).collect()
}

/// Checks that a sample that once had enough copies keeps them, unless a disk is lost.
pub(super) fn check_copies(evidence: &Evidence<'_>) -> impl Iterator<Item = String> {
    let pushes = kept(evidence).filter(|_| !evidence.has(Kind::LostDisk));
    pushes.filter_map(|push| {
        let audits = evidence
            .seen
            .audits
            .iter()
            .filter(|audit| audit.is_complete);
        let is_short = |audit: &&Audit| lacks_copies(audit, push);
        let at = audits.skip_while(is_short).find(is_short)?.at;
        Some(format!("audit at {at:?}: {push} has lost a copy"))
    })
}

/// Checks that new samples have enough copies again while a disk stays full.
pub(super) fn check_stand_ins(evidence: &Evidence<'_>) -> Option<String> {
    let fault = evidence.single.filter(|f| f.kind == Kind::FullDisk)?;
    let mut audits = evidence.seen.audits.iter();
    let audit = audits.rfind(|audit| audit.is_complete && audit.at < fault.to)?;
    let is_new = |push: &&Push| (fault.from + MAX_DELAY..audit.at).contains(&push.acknowledged);
    let push = kept(evidence)
        .filter(is_new)
        .find(|push| lacks_copies(audit, push))?;
    Some(format!(
        "nobody stands in for the full disk: {push} has too few copies"
    ))
}

/// Checks that old samples are sealed before the next fault starts, which would otherwise meet no sealed day.
pub(super) fn check_sealing(evidence: &Evidence<'_>) -> Option<String> {
    let pushes = evidence.faults.iter().find(|f| f.kind == Kind::OldPushes)?;
    let starts = evidence.faults.iter().map(|fault| fault.from);
    let next = starts.filter(|from| *from > pushes.to).min();
    let next = next.unwrap_or(evidence.end);
    let n_sealed = evidence
        .seen
        .sealed_at
        .values()
        .filter(|at| **at < next)
        .count();
    (n_sealed < REPLICATION_FACTOR.get())
        .then(|| format!("only {n_sealed} ingesters have sealed a day until {next:?}"))
}

fn lacks_copies(audit: &Audit, push: &Push) -> bool {
    let sample = (group(push), push.time);
    let inventories = audit.inventories.iter();
    inventories.filter(|i| i.slots.contains(&sample)).count() < REPLICATION_FACTOR.get()
}

/// Returns the pushes that neither a deletion nor a size limit removes.
fn kept<'a>(evidence: &Evidence<'a>) -> impl Iterator<Item = &'a Push> {
    let drops_late = evidence.has(Kind::SizeLimit);
    undeleted(evidence).filter(move |push| !(drops_late && push.series.is_late()))
}

/// Returns the pushes that no deletion selects.
fn undeleted<'a>(evidence: &Evidence<'a>) -> impl Iterator<Item = &'a Push> {
    let seen = evidence.seen;
    let pushes = seen.pushes.iter();
    pushes.filter(|push| !seen.deletions.iter().any(|deletion| deletion.selects(push)))
}

fn group(push: &Push) -> GroupKey {
    GroupKey::for_pushed(&push.series.labels())
}
