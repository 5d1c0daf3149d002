//! The guarantees for targets: how often they are scraped, and from where.
use std::time::Duration;

use super::{Evidence, Verdict, scrapes::TargetHistory};
use crate::{
    exporter::Scrape,
    faults::{Fault, Kind},
    network::Scope,
    user::START,
};

/// The longest time from a slot to its takeover, in milliseconds: a slow scrape, the silence, the clocks and a reserve.
const MAX_DELAY: i64 = 3_400;
/// The earliest time after its slot at which a scrape times out, by the clock of another ingester.
const MIN_TIMEOUT: i64 = 4_000;

/// Checks that each slot before the first fault has one request, from the zone of its target.
pub(super) fn check_quiet_slots(evidence: &Evidence<'_>, targets: &[TargetHistory<'_>]) -> Verdict {
    let quiet = START..evidence.quiet_until;
    let n_due = shipped(targets)
        .filter(|history| quiet.start + history.target.interval() <= quiet.end)
        .count();
    // A request at the edge of the quiet time may fall outside of it.
    let mut verdict = Verdict::new("slots before faults", n_due / 2);
    for history in shipped(targets) {
        let name = history.name();
        for requests in history.requests_by_slot(quiet.clone()) {
            verdict.judge(match requests[..] {
                [only] => (evidence.has_zones && only.by.zone() != history.target.zone())
                    .then(|| format!("{name} was scraped from another zone by {}", only.by)),
                _ => Some(format!(
                    "{name} was scraped twice for one slot without a fault"
                )),
            });
        }
    }
    verdict
}

/// Checks that another ingester takes each target over in time after a single fault.
pub(super) fn check_takeovers(evidence: &Evidence<'_>, targets: &[TargetHistory<'_>]) -> Verdict {
    let mut verdict = Verdict::new("takeovers", evidence.single.map_or(0, |_| 9));
    for history in shipped(targets) {
        match evidence.single {
            Some(fault) => verdict.judge(takeover_errors(history, fault)),
            None => verdict.excuse(),
        }
    }
    verdict
}

/// Returns the targets that one ingester scrapes for all during the whole run.
fn shipped<'a>(targets: &'a [TargetHistory<'a>]) -> impl Iterator<Item = &'a TargetHistory<'a>> {
    targets
        .iter()
        .filter(|history| history.target.zone().is_some())
}

fn takeover_errors(history: &TargetHistory<'_>, fault: Fault) -> Vec<String> {
    let name = history.name();
    let mut errors = Vec::new();
    let slots = history.requests_by_slot(START..fault.to);
    let n_extra: usize = slots.iter().map(|requests| requests.len() - 1).sum();
    if matches!(fault.kind, Kind::Kill | Kind::PowerFailure) && n_extra > 1 {
        errors.push(format!(
            "{name} had more than one extra request after a crash"
        ));
    }
    let overlaps = |requests: &&Vec<&Scrape>| match requests[..] {
        [first, second, ..] => {
            second.at < Duration::from_millis(first.clock) && history.delay(second) < MIN_TIMEOUT
        }
        _ => false,
    };
    let n_overlapping = slots.iter().filter(overlaps).count();
    if fault.kind == Kind::SlowTargets && n_overlapping > 0 {
        errors.push(format!(
            "{name} had {n_overlapping} second requests before the first had timed out"
        ));
    }
    // The delay of the first request of each slot by an ingester that the fault spares.
    let is_spared = |r: &&&Scrape| !history.is_disturbed(r.by, r);
    let delay = |requests: &Vec<&Scrape>| requests.iter().find(is_spared).map(|r| history.delay(r));
    let slots = history.requests_by_slot(START..Duration::MAX);
    let delays: Vec<_> = slots.iter().map(delay).collect();
    let n_late = delays
        .iter()
        .filter(|delay| **delay > Some(MAX_DELAY))
        .count();
    // The first request into a dead connection must time out before another ingester tries.
    let has_dead_connection =
        fault.kind == Kind::Partition(Scope::Targets) && history.target.keeps_connections();
    if n_late > usize::from(has_dead_connection) {
        errors.push(format!("{name} was taken over too late: {delays:?}"));
    }
    errors
}
