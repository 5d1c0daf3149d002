//! The guarantees for targets: how often they are scraped, and from where.
use std::{ops::Range, time::Duration};

use super::{Evidence, scrapes::TargetHistory};
use crate::{exporter::Scrape, faults::Kind, user::START};

/// The longest time from a slot to its takeover, in milliseconds: a slow scrape, the silence, the clocks and a reserve.
const MAX_DELAY: i64 = 3_400;

/// Returns what is wrong with the requests for a target that one ingester scrapes for all.
pub(super) fn check(evidence: &Evidence<'_>, history: &TargetHistory<'_>) -> Vec<String> {
    let Some(zone) = history.target.zone() else {
        return Vec::new();
    };
    let (name, mut errors) = (history.name(), Vec::new());
    let n_extra = |time: Range<Duration>| -> usize {
        history
            .requests_by_slot(time)
            .iter()
            .map(|requests| requests.len() - 1)
            .sum()
    };
    let quiet = START..evidence.quiet_until;
    if n_extra(quiet.clone()) > 0 {
        errors.push(format!(
            "{name} was scraped twice for one slot without a fault"
        ));
    }
    let mut requests = history.requests_by_slot(quiet).into_iter().flatten();
    if evidence.has_zones
        && let Some(far) = requests.find(|request| request.by.zone() != Some(zone))
    {
        errors.push(format!(
            "{name} was scraped from another zone by {}",
            far.by
        ));
    }
    let Some(fault) = evidence.single else {
        return errors;
    };
    if matches!(fault.kind, Kind::Kill | Kind::PowerFailure) && n_extra(START..fault.to) > 1 {
        errors.push(format!(
            "{name} had more than one extra request after a crash"
        ));
    }
    // The delay of the first request of each slot by an ingester that the fault spares.
    let is_spared = |r: &&&Scrape| !r.is_overloaded() && !history.is_disturbed(r.by, r);
    let delay = |requests: &Vec<&Scrape>| requests.iter().find(is_spared).map(|r| history.delay(r));
    let slots = history.requests_by_slot(START..Duration::MAX);
    let delays: Vec<_> = slots.iter().map(delay).collect();
    let n_late = delays
        .iter()
        .filter(|delay| **delay > Some(MAX_DELAY))
        .count();
    let is_slow = fault.kind == Kind::SlowTargets;
    if n_late > usize::from(is_slow) || is_slow && delays.contains(&None) {
        errors.push(format!("{name} was taken over too late: {delays:?}"));
    }
    errors
}
