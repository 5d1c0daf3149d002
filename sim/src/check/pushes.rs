//! The guarantees for pushed samples.
use std::time::Duration;

use coverage::ShardTimes;
use model::Millis;

use super::{Evidence, Verdict};
use crate::{
    client::Answer,
    cluster::{EPOCH, MAX_SKEW, REPLICATION_FACTOR},
    faults::Kind,
    user::{Audit, Inventory, Push, RivalOutcome, millis},
};

/// How long a single fault may delay a write: a lease, an attempt and a reserve.
const MAX_DELAY: Duration = Duration::from_secs(25);
/// How long a write may take that no fault delays.
const USUAL_DELAY: Duration = Duration::from_secs(1);
/// The time from the start of an ingester that had stopped gracefully until it takes pushes again.
const REJOIN_TIME: Duration = Duration::from_secs(5);
/// How long after the first sample of a day an ingester reports that it has that day.
const NOTICE_TIME: Duration = Duration::from_millis(1_500);

/// Checks that no write is rejected.
pub(super) fn check_writes(evidence: &Evidence<'_>) -> Verdict {
    let mut verdict = Verdict::new("writes", 30);
    for push in &evidence.seen.pushes {
        let rejection = push.rejection.as_ref();
        verdict.judge(rejection.map(|reason| format!("{push} was rejected: {reason}")));
    }
    verdict
}

/// Checks that a single fault delays no write for long.
pub(super) fn check_delays(evidence: &Evidence<'_>) -> Verdict {
    let mut verdict = Verdict::new("delays of writes", evidence.single.map_or(0, |_| 30));
    for push in &evidence.seen.pushes {
        let delay = push.acknowledged - push.first_attempt;
        let Some(fault) = evidence.single else {
            verdict.excuse();
            continue;
        };
        let stops = evidence.restarts.iter().chain([&fault]);
        let mut stops = stops.filter(|stop| stop.kind == Kind::Stop);
        let meets_stop =
            stops.any(|stop| (stop.from..stop.to + REJOIN_TIME).contains(&push.first_attempt));
        let max_delay = if !meets_stop && fault.kind != Kind::FullDisk {
            MAX_DELAY
        } else {
            USUAL_DELAY
        };
        verdict.judge((delay > max_delay).then(|| format!("{push} waited for {delay:?}")));
    }
    verdict
}

/// Checks that another value for an acknowledged sample is refused.
pub(super) fn check_rivals(evidence: &Evidence<'_>) -> Verdict {
    // A random fault may end before the next write.
    let has_rivals = evidence.is_scenario && evidence.has(Kind::RivalPushes);
    let mut verdict = Verdict::new("rival writes", if has_rivals { 10 } else { 0 });
    let rivals = evidence.seen.rivals.iter();
    for rival in rivals.filter(|rival| rival.outcome != RivalOutcome::Failed) {
        let violation = (rival.outcome == RivalOutcome::Accepted)
            .then(|| format!("another value for {} was accepted", rival.of));
        verdict.judge_unless(evidence.may_accept_rivals, violation);
    }
    verdict
}

/// Checks that each answer has the samples that were acknowledged before it.
pub(super) fn check_samples(evidence: &Evidence<'_>) -> Verdict {
    let mut verdict = Verdict::new(
        "pushed samples",
        if evidence.outages.loss.is_some() {
            10
        } else {
            100
        },
    );
    let may_be_replaced = |push: &Push| {
        evidence.may_accept_rivals
            && evidence.seen.rivals.iter().any(|rival| {
                rival.outcome != RivalOutcome::Refused
                    && (rival.of.series, rival.of.time) == (push.series, push.time)
            })
    };
    for (query, answer) in evidence.seen.answers() {
        // A day that all ingesters have dropped lies before the beginning of the data.
        let is_dropped = query.is_late && evidence.outages.is_dropped(query.time().end) && {
            let pushes = evidence.seen.pushes.iter();
            let mut noticed = pushes.filter(|push| push.acknowledged + NOTICE_TIME < query.at);
            !noticed.any(|push| is_found(answer, push))
        };
        let owed_since = evidence.owed_since(query);
        let due = undeleted(evidence)
            .filter(|push| push.acknowledged < query.at && push.series.is_late() == query.is_late);
        for push in due {
            verdict.judge_unless(
                is_dropped || millis(push.last_attempt) < owed_since || may_be_replaced(push),
                (!is_found(answer, push)).then(|| format!("{query}: {push} is missing")),
            );
        }
    }
    verdict
}

/// Checks that no answer has a deleted sample.
pub(super) fn check_deletions(evidence: &Evidence<'_>) -> Verdict {
    let seen = evidence.seen;
    let mut verdict = Verdict::new("deleted samples", usize::from(evidence.has(Kind::Delete)));
    for (query, answer) in seen.answers().filter(|(query, _)| !query.is_late) {
        // Only the querier that acknowledged a deletion knows it at once.
        let deletions = seen.deletions.iter().filter(|deletion| {
            let is_acknowledged = deletion.acknowledged.is_some_and(|at| at < query.at);
            is_acknowledged && (query.without.is_none() || query.is_healed)
        });
        for deletion in deletions {
            let pushes = seen.pushes.iter();
            for push in
                pushes.filter(|push| deletion.selects(push) && push.acknowledged < deletion.at)
            {
                verdict
                    .judge(is_found(answer, push).then(|| format!("{query}: {push} was deleted")));
            }
        }
    }
    verdict
}

fn is_found(answer: &Answer, push: &Push) -> bool {
    let samples = answer.series.get(&push.series.key());
    samples.is_some_and(|samples| samples.contains(&(push.time, push.time as f64)))
}

/// Returns the samples that an ingester lacks, although it covers their shard during all of the successful write.
pub(super) fn lacking(evidence: &Evidence<'_>, inventory: &Inventory) -> Vec<String> {
    let lacking = kept(evidence).filter(|push| {
        let (group, skew) = (push.group, Millis::new(MAX_SKEW as i64));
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
pub(super) fn check_copies(evidence: &Evidence<'_>) -> Verdict {
    let loses_disk = evidence.has(Kind::LostDisk);
    let mut verdict = Verdict::new("replicated samples", if loses_disk { 0 } else { 15 });
    for push in kept(evidence) {
        let mut audits = evidence
            .seen
            .audits
            .iter()
            .filter(|audit| audit.is_complete);
        if audits.any(|audit| !lacks_copies(audit, push)) {
            let short = audits.find(|audit| lacks_copies(audit, push));
            let violation =
                short.map(|audit| format!("audit at {:?}: {push} has lost a copy", audit.at));
            verdict.judge_unless(loses_disk, violation);
        }
    }
    verdict
}

/// Checks that new samples have enough copies again while a disk stays full.
pub(super) fn check_stand_ins(evidence: &Evidence<'_>) -> Verdict {
    let fault = evidence
        .single
        .filter(|f| f.kind == Kind::FullDisk && f.to > f.from + MAX_DELAY);
    let mut verdict = Verdict::new("writes to stand-ins", fault.map_or(0, |_| 10));
    let mut audits = evidence.seen.audits.iter();
    if let Some(fault) = fault
        && let Some(audit) = audits.rfind(|audit| audit.is_complete && audit.at < fault.to)
    {
        let is_new = |push: &&Push| (fault.from + MAX_DELAY..audit.at).contains(&push.acknowledged);
        for push in kept(evidence).filter(is_new) {
            verdict.judge(
                lacks_copies(audit, push).then(|| {
                    format!("nobody stands in for the full disk: {push} has too few copies")
                }),
            );
        }
    }
    verdict
}

/// Checks that old samples are sealed before the next fault starts, which would otherwise meet no sealed day.
pub(super) fn check_sealing(evidence: &Evidence<'_>) -> Verdict {
    let pushes = evidence.faults.iter().find(|f| f.kind == Kind::OldPushes);
    let mut verdict = Verdict::new("sealed histories", usize::from(pushes.is_some()));
    let Some(pushes) = pushes else {
        return verdict;
    };
    let starts = evidence.faults.iter().map(|fault| fault.from);
    let next = starts.filter(|from| *from > pushes.to).min();
    let next = next.unwrap_or(evidence.end);
    let n_sealed = evidence
        .seen
        .sealed_at
        .values()
        .filter(|at| **at < next)
        .count();
    verdict.judge(
        (n_sealed < REPLICATION_FACTOR.get())
            .then(|| format!("only {n_sealed} ingesters have sealed a day until {next:?}")),
    );
    verdict
}

fn lacks_copies(audit: &Audit, push: &Push) -> bool {
    let sample = (push.group, push.time);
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
