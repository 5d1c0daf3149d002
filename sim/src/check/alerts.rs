//! The guarantees for the rules of `rules.yml`: no alert is missed, late, made up or falsely resolved, and recorded series are right.
use std::ops::Range;

use super::Evidence;
use crate::{
    cluster::N_RULERS,
    faults::{Fault, Kind, Victim},
    network::Scope,
    notification::Notification,
    user::{RECORDED, millis},
};

/// All times are in milliseconds.
const INTERVAL: i64 = 2_000;
/// The conditions of the waves hold during the first part of each period.
const PERIOD: i64 = 20_000;
const HIGH: i64 = 14_000;
/// The time from a slot to its notification: the wait for scrapes, two clocks, and the network.
const LATENCY: i64 = 2_000;
/// The time until a ruler is found to be unreachable.
const TAKEOVER: i64 = 2_500;
/// The time until an ingester or a querier is found to hang.
const HANG: i64 = 5_000;
/// The time in which an ingester gets the rows that it has missed, or those of new shards.
const REPAIR: i64 = 15_000;
/// The time in which a store is opened again after its disk has failed.
const REOPEN: i64 = 12_000;
/// The time in which a ruler starts, if no discoverer answers.
const START: i64 = 4_000;

/// Returns what is wrong with the notifications and the recorded series.
pub(super) fn check(evidence: &Evidence<'_>) -> Vec<String> {
    // Rules are evaluated without what lost disks had.
    let is_exact = !evidence.has(Kind::LostDisk) || evidence.single.is_some();
    if !is_exact {
        return Vec::new();
    }
    let all = evidence.notifications;
    let lies = (0..all.len()).filter_map(|i| {
        Some(format!(
            "{}: {:?}",
            lie(evidence, &all[i], &all[..i])?,
            all[i]
        ))
    });
    lies.chain(late_waves(evidence))
        .chain(missed(evidence))
        .chain(recorded(evidence))
        .collect()
}

/// Returns what is untrue about a notification that follows `earlier`.
fn lie(
    evidence: &Evidence<'_>,
    one: &Notification,
    earlier: &[Notification],
) -> Option<&'static str> {
    let is_high = |time: i64| time % PERIOD < HIGH;
    let is_newer =
        |other: &Notification| other.labels == one.labels && other.starts_at > one.ends_at;
    match (one.name(), one.is_resolved()) {
        ("PleiadesRulesWaiting", _) => evidence.single.map(|_| "rules wait after only one fault"),
        ("Never", _) => Some("an alert was made up from missing data"),
        _ if !one.has_annotations => Some("the annotations are missing"),
        ("Always" | "AlwaysInAll", true) => Some("an alert was falsely resolved"),
        ("Always" | "AlwaysInAll", false) => {
            let first = earlier.iter().find(|other| other.labels == one.labels)?;
            ((one.starts_at - first.starts_at).abs() > INTERVAL)
                .then_some("an alert has started over")
        }
        (_, true) if is_high(one.ends_at) => Some("an alert was falsely resolved"),
        // Between two waves, an old end is true as well.
        (_, true)
            if is_high(one.received_at)
                && earlier.iter().any(is_newer)
                && !is_held_up(evidence, one) =>
        {
            Some("an old end has overtaken a new start")
        }
        _ => (!is_high(one.starts_at)).then_some("an alert was made up"),
    }
}

/// Returns true if the notification was on its way when its ruler was paused or lost its network.
fn is_held_up(evidence: &Evidence<'_>, one: &Notification) -> bool {
    let own = || evidence.disturbances.iter().filter(|d| d.host == one.by);
    own().any(|last| {
        // Disturbances that overlap are one.
        let began = own().rev().fold(last.from, |from, d| {
            if d.to >= from { from.min(d.from) } else { from }
        });
        (millis(last.to)..millis(last.to) + LATENCY).contains(&one.received_at)
            && millis(began) < one.ends_at + INTERVAL + LATENCY + HANG
    })
}

/// Returns the beginnings and ends of waves that Alertmanager has not heard of in time.
fn late_waves(evidence: &Evidence<'_>) -> Vec<String> {
    let starts = (1..).map(|n| n * PERIOD);
    let edges = starts.flat_map(|start| [(start, false), (start + HIGH, true)]);
    let mut errors = Vec::new();
    for (edge, is_end) in edges.take_while(|(edge, _)| edge + HIGH < millis(evidence.end)) {
        let deadline = edge + INTERVAL + LATENCY + delay(evidence, edge..edge + INTERVAL + LATENCY);
        // The next edge may overtake one that is delayed for long.
        let next = edge + if is_end { PERIOD - HIGH } else { HIGH };
        let is_excused = deadline > next + LATENCY || is_interrupted(evidence, edge..deadline);
        for name in ["Wave", "WaveInAll"].into_iter().filter(|_| !is_excused) {
            let received = || {
                evidence
                    .notifications
                    .iter()
                    .filter(|one| one.name() == name)
            };
            let last = received().rfind(|one| one.received_at <= deadline.min(next - LATENCY / 4));
            let mut in_time = received().filter(|one| {
                one.is_resolved() == is_end
                    && (edge - LATENCY..=deadline).contains(&one.received_at)
            });
            // An alert stays firing if its end could not be seen, and one that has not fired has no end.
            if in_time.next().is_none() && last.is_none_or(Notification::is_resolved) != is_end {
                let what = if is_end { "end" } else { "start" };
                errors.push(format!(
                    "the {what} of {name} at {edge} was not sent by {deadline}"
                ));
            }
        }
    }
    errors
}

/// Returns the alerts that always fire, and were never sent.
fn missed(evidence: &Evidence<'_>) -> Option<String> {
    let always = evidence
        .notifications
        .iter()
        .filter(|one| one.name().starts_with("Always"));
    let distinct: std::collections::BTreeSet<_> = always.map(|one| &one.labels).collect();
    let is_excused = is_interrupted(
        evidence,
        millis(evidence.end) - PERIOD..millis(evidence.end),
    );
    (distinct.len() != 10 && !is_excused)
        .then(|| format!("only these alerts were sent: {distinct:?}"))
}

/// Returns the wrong values and the gaps of the recorded series in the last answer.
fn recorded(evidence: &Evidence<'_>) -> Vec<String> {
    let last = evidence.seen.queries.last().filter(|query| query.is_healed);
    let answer = last.and_then(|query| query.answer.as_ref().ok());
    let key = [RECORDED, "", ""].map(str::to_owned);
    let samples = answer.and_then(|answer| answer.series.get(&key));
    let pairs = samples.into_iter().flat_map(|samples| samples.windows(2));
    let errors = pairs.filter(|pair| pair[0].0 > 14_000).filter_map(|pair| {
        let (time, value) = (pair[0].0..pair[1].0, pair[1].1);
        let is_gap = time.end - time.start > INTERVAL + delay(evidence, time.clone())
            && !is_interrupted(evidence, time);
        (value != 9.0 || is_gap).then(|| format!("wrong recorded samples: {pair:?}"))
    });
    errors.collect()
}

fn overlaps(fault: &Fault, time: &Range<i64>, aftermath: i64) -> bool {
    let reopening = if fault.kind == Kind::FailingDisk {
        REOPEN
    } else {
        0
    };
    millis(fault.from) <= time.end && time.start <= millis(fault.to) + reopening + aftermath
}

/// Returns how long the faults that begin around `time` may delay an evaluation until they are noticed.
fn delay(evidence: &Evidence<'_>, time: Range<i64>) -> i64 {
    let delays = evidence.faults.iter().map(|fault| {
        let delay = match (fault.victim, fault.kind) {
            (Victim::Ruler(_), _) => TAKEOVER,
            (
                Victim::Ingester(_) | Victim::Querier(_),
                Kind::Pause | Kind::PowerFailure | Kind::LostDisk | Kind::Partition(_),
            ) => HANG,
            _ => 0,
        };
        // A querier that is cut off is delayed by each change of the cluster's state.
        let is_querier = matches!(fault.victim, Victim::Querier(_));
        let begins = Fault {
            to: if is_querier { fault.to } else { fault.from },
            ..*fault
        };
        if overlaps(&begins, &time, delay + INTERVAL) {
            delay
        } else {
            0
        }
    });
    delays.sum()
}

/// Returns true if data was missing around `time`, or no ruler could work.
fn is_interrupted(evidence: &Evidence<'_>, time: Range<i64>) -> bool {
    let is_down = |ruler| {
        let mut own = evidence
            .faults
            .iter()
            .filter(|fault| fault.victim == Victim::Ruler(ruler));
        own.any(|fault| {
            let goes_on = matches!(
                fault.kind,
                Kind::Partition(Scope::Discoverers | Scope::Rulers)
            );
            !goes_on && overlaps(fault, &time, START)
        })
    };
    // The user hides ingesters from the second querier, which rules need only if the first one fails.
    let needs_second = evidence
        .faults
        .iter()
        .any(|fault| match (fault.victim, fault.kind) {
            (Victim::Querier(0), _) => overlaps(fault, &time, START),
            // A ruler stays with the querier that answered last.
            (Victim::Ruler(_), Kind::Partition(Scope::Members | Scope::Everybody)) => {
                millis(fault.from) <= time.end
            }
            _ => false,
        });
    let queries = evidence.seen.queries.iter();
    let mut queries = queries.filter(|query| query.without.is_none() || needs_second);
    let lacks_data = queries.any(|query| {
        let is_incomplete = match &query.answer {
            Ok(answer) => !answer.warnings.is_empty(),
            Err(error) => error.contains("timed out"),
        };
        is_incomplete && (time.start - 2 * HANG..time.end + INTERVAL).contains(&millis(query.at))
    });
    // The queries of the user may miss the moments in which a failed ingester meets a second failure, or shards that move.
    let count = |aftermath, is_counted: fn(&Fault) -> bool| {
        let faults = evidence
            .faults
            .iter()
            .filter(|f| overlaps(f, &time, aftermath));
        faults.filter(|fault| is_counted(fault)).count()
    };
    let is_ingester = |fault: &Fault| matches!(fault.victim, Victim::Ingester(_));
    let is_move = |fault: &Fault| {
        matches!(
            fault.kind,
            Kind::Join | Kind::Leave | Kind::LostDiscoverers | Kind::ZoneChange
        )
    };
    let is_discoverer = |f: &Fault| matches!(f.victim, Victim::Leader | Victim::Discoverer(_));
    let n_failures = count(REPAIR, is_ingester) + count(REPAIR, is_move);
    let lacks_leader = count(0, is_discoverer) > 1;
    let is_restarting = evidence.restarts.iter().any(|f| overlaps(f, &time, 0));
    let meets_second = (count(0, is_ingester) > 0 && (n_failures > 1 || lacks_leader))
        || (is_restarting && (n_failures > 0 || lacks_leader));
    lacks_data || meets_second || (0..N_RULERS).all(is_down)
}
