//! The rule that decides who scrapes a slot: an ingester does when it has no row, and all before it have passed the slot or are silent.
use std::time::Duration;

use model::{Millis, NodeId, Timestamp};
use tokio::time::{sleep, timeout};

use super::slot::limit;
use crate::{
    replication::ship::{PERIOD, next_period},
    scrape::Scraping,
    targets::TargetState,
};

/// The time that each waiting ingester gets to take over and to report it, before the next one does.
const HEAD_START: Duration = PERIOD.saturating_mul(2);
/// The time that is left for an own scrape, however long other ingesters take, unless they wait for the target.
const RESERVE: Millis = Millis::from_seconds(1);

/// What has taken the time of a [`wait`].
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Waited {
    ForPeers,
    /// The target was still working on the request of another ingester when the time for a takeover had come.
    ForTarget,
}

/// Makes `slot` the next one of a target. Returns when its loop should wake up.
///
/// Loops that expect a shipped row wake up together, once per period: waking a thread costs more than storing the row.
pub(super) fn schedule(scraping: &Scraping, state: &TargetState, slot: Timestamp) -> Timestamp {
    let ahead = state.scrapers_before(&scraping.node.replicas(), scraping.node.id());
    let has_scraper = ahead
        .iter()
        .any(|peer| scraping.shipping.inbox.is_alive(*peer));
    let mut slots = state.slots();
    slots.next = Some(slot);
    slots.is_waiting = has_scraper;
    if slots.is_waiting {
        next_period(slot)
    } else {
        slot
    }
}

/// Waits until the row for `slot` has arrived, or is no longer expected from the ingesters `ahead`.
pub(super) async fn wait(
    scraping: &Scraping,
    state: &TargetState,
    slot: Timestamp,
    ahead: &[NodeId],
) -> Waited {
    if ahead.is_empty() {
        state.slots().is_waiting = false;
        return Waited::ForPeers;
    }
    let limit = limit(state.target.settings.interval);
    let time_left = (slot + (limit - RESERVE) - scraping.node.now())
        .min(limit)
        .to_std();
    state.slots().is_waiting = true;
    let waited = timeout(time_left, async {
        while_busy(scraping, state, slot, ahead).await;
        // Those that wait count as having passed, so that two ingesters never wait for each other.
        for peer in &ahead[1..] {
            if !state.slots().has_row(slot) && scraping.shipping.inbox.is_alive(*peer) {
                sleep(HEAD_START).await;
                while_busy(scraping, state, slot, ahead).await;
            }
        }
    })
    .await;
    // A second request would only add to the load of a slow target.
    let awaits_target = |peer: &NodeId| scraping.shipping.inbox.awaits_target(*peer, state.key);
    let cause = if waited.is_err() && !time_left.is_zero() && ahead.iter().any(awaits_target) {
        let rest = state.target.settings.interval - limit + RESERVE;
        let _ = timeout(rest.to_std(), while_busy(scraping, state, slot, ahead)).await;
        Waited::ForTarget
    } else {
        Waited::ForPeers
    };
    state.slots().is_waiting = false;
    cause
}

/// Waits while there is no row for `slot`, and one of `peers` may send it.
async fn while_busy(scraping: &Scraping, state: &TargetState, slot: Timestamp, peers: &[NodeId]) {
    let next_report = |peer: &NodeId| scraping.shipping.inbox.next_report(*peer, state.key, slot);
    while !state.slots().has_row(slot)
        && let Some(report) = peers.iter().find_map(next_report)
    {
        report.await;
    }
}
