//! Chooses the time that the next round sends of each shard.
use coverage::{Backlog, Coverage, ShardSet, ShardTimes, Turn};
use model::{Millis, NodeId, Timestamp};

use super::{Forwarding, exchange::Reports, idle, relatives::NOTICE};

/// The longest time range of a round.
pub(super) const MAX_STEP: Millis = Millis::from_seconds(15 * 60);
/// How far any shard may be ahead of the slowest one. Prometheus refuses samples that are an hour older than its newest.
pub(super) const MAX_LEAD: Millis = Millis::from_seconds(30 * 60);
/// How long samples wait while repair may still bring earlier samples of their series from a push or a relative.
pub(super) const MAX_REPAIR: Millis = Millis::from_seconds(120);

/// What a plan depends on.
pub(super) struct Planning<'a> {
    /// Positions are multiples of it, which keeps their encoding small.
    pub(super) period: Millis,
    pub(super) reports: &'a Reports,
    /// See [`coverage::Forward::ranks`].
    pub(super) ranks: &'a [(NodeId, ShardSet)],
    /// Whether the last round had nothing to send.
    pub(super) is_idle: bool,
}

/// The work of one round.
pub(super) struct Plan {
    pub(super) windows: Vec<(ShardSet, Window)>,
    /// Whether the round leaves no backlog that the next one could send at once.
    pub(super) is_current: bool,
}

/// The time that a round sends of some shards.
#[derive(Clone, Copy, Debug)]
pub(super) struct Window {
    /// The position of the shards.
    pub(super) start: Timestamp,
    /// Where the position is after the round, unless something has to wait.
    pub(super) settled: Timestamp,
    /// No row is missing here before this time.
    pub(super) covered: Timestamp,
    /// Where the rows of targets end.
    pub(super) end: Timestamp,
    /// Where pushed samples end.
    pub(super) pushed_end: Timestamp,
    /// Whether `end` was the present.
    pub(super) is_open: bool,
}

impl Window {
    /// Returns it with the rows up to `present`, unless it ends in a backlog.
    pub(super) fn extended(self, present: Timestamp) -> Self {
        let end = self.end.max(if self.is_open { present } else { self.end });
        Self { end, ..self }
    }
}

impl Forwarding {
    pub(super) async fn plan(&self, turn: Turn, planning: &Planning<'_>) -> Plan {
        let Planning {
            period, reports, ..
        } = *planning;
        let (me, now) = (self.node.id(), self.node.now());
        let own = reports.all.iter().find(|report| report.node == me);
        let watermark = own.map_or(turn.first, |own| own.coverage.watermark.floor(period));
        let mut lead = (turn.first + MAX_LEAD).floor(period);
        if reports
            .all
            .iter()
            .any(|report| report.coverage.watermark <= lead)
        {
            // The slowest shard waits for a target, not for the receiver.
            lead = Timestamp::MAX;
        }
        let present = if reports.peers.is_empty() {
            now
        } else {
            now - NOTICE
        };
        let mut plan = Plan {
            windows: Vec::new(),
            is_current: true,
        };
        for Backlog {
            shards,
            time,
            covered_until: covered,
        } in turn.backlogs
        {
            let mut step_end = (time.start + MAX_STEP).floor(period).min(lead);
            let complete = time.start..covered.min(watermark);
            if planning.is_idle && complete.end - complete.start > MAX_STEP {
                let (db, shards) = (self.storage.db.clone(), shards.clone());
                let idle_until =
                    self.compute(move || idle::first_slot(&db, &shards, complete, MAX_STEP));
                // The round reports a store that fails.
                step_end = idle_until
                    .await
                    .map_or(step_end, |slot| step_end.max(slot.floor(period)));
            }
            let end = time.end.min(if step_end < watermark {
                step_end
            } else {
                present
            });
            let unsent = ShardTimes::of(shards.clone(), covered..time.end);
            let is_replica = |(node, own): &(NodeId, ShardSet)| {
                *node == me && !own.intersection(&shards).is_empty()
            };
            // The pushes that are missing may have earlier timestamps than those that have arrived since.
            let awaits_repair = own
                .and_then(|own| first_lost_push(&own.coverage, &unsent))
                .is_some_and(|at| now - at < MAX_REPAIR)
                && planning.ranks.iter().any(is_replica);
            let pushed_end = if awaits_repair {
                Timestamp::MIN
            } else {
                end.min(covered)
            };
            let window = Window {
                start: time.start,
                settled: pushed_end.min(watermark).max(time.start),
                covered,
                end,
                pushed_end,
                is_open: end == present,
            };
            // Another ingester may continue where the coverage of this one ends.
            plan.is_current &= awaits_repair || end.min(covered) >= present.min(watermark);
            plan.windows.push((shards, window));
        }
        plan
    }
}

/// Returns the first time of `pairs` at which `coverage` may lack pushes.
fn first_lost_push(coverage: &Coverage, pairs: &ShardTimes) -> Option<Timestamp> {
    let only_rows = coverage.missed_slots.union(&coverage.late_targets);
    let holes = pairs.difference(&coverage.rows).difference(&only_rows);
    holes.pieces().next().map(|(time, _)| time.start)
}

impl Plan {
    /// Returns what the position gains by a round that has `left` the rows from this time on.
    pub(super) fn settled(&self, left: Option<Timestamp>, now: Timestamp) -> ShardTimes {
        let mut sent = ShardTimes::new();
        for (shards, window) in &self.windows {
            let end = left.map_or(window.settled, |left| left.min(window.settled));
            // If the clock was set back during the round, its time will have other rows.
            if window.start < end && !end.is_ahead_of(now) {
                sent.insert(shards, window.start..end);
            }
        }
        sent
    }
}
