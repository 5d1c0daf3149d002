//! Collects the answers to the first call of a query.
use std::{sync::Arc, time::Duration};

use cluster::{Cluster, IngesterClient, IngesterError, Pin, ReadBatch, SummaryRequest};
use coverage::Coverage;
use hashring::MIN_SHARED_INTERVAL;
use model::{
    Changes, Damage, DynSort as _, GroupContent, GroupSlice, GroupSummary, Millis, NodeId, Outcome,
    Stamp, Timestamp,
};
use parking_lot::Mutex;
use tracing::{Instrument as _, field::Empty};

use super::{Distribution, assign::Survey, jobs::Output, picks::Arriving};
use crate::{
    Strategy,
    read::{Answers, ReadError, Retry, explain::id_of, fanout::run_call, fetch::Fetch},
};

/// An ingester that has described its groups.
pub(super) struct Pinned {
    pub(super) client: IngesterClient,
    pub(super) pin: Option<Arc<dyn Pin>>,
    /// The corrupt data that it has skipped.
    pub(super) damage: Vec<Damage>,
    /// The version of its data. An answer from the archive has none.
    pub(super) changes: Option<Changes>,
    /// See [`ReadBatch::kept_since`].
    pub(super) kept_since: Timestamp,
    /// The ingesters to which it has left groups.
    pub(super) needed_writers: Vec<NodeId>,
    /// What it sends of the groups that it has picked.
    pub(super) picked: Mutex<Option<Arriving>>,
}

/// What the ingesters report in response to `Summarize`.
pub(super) struct Reports {
    pub(super) request: Arc<SummaryRequest>,
    /// Whether no other strategy is left for an ingester that declines.
    is_last_strategy: bool,
    cluster: Arc<Cluster>,
    fetch: Arc<Fetch>,
    /// One for each selection, until its groups are assigned.
    pub(super) surveys: Vec<Mutex<Option<Survey>>>,
    /// The hedge delay. `None` once an ingester has reported a slot of which a slow replica may have a better scrape.
    hedge: Mutex<Option<Duration>>,
}

impl Distribution<'_> {
    /// Returns empty reports for the answers to `request`.
    pub(super) fn reports(&self, request: SummaryRequest) -> Arc<Reports> {
        let is_last_strategy = self.request.strategy == Strategy::AllReplicas;
        let survey =
            |i: usize| {
                Mutex::new(request.selections[i].1.map(|options| {
                    Survey::new(i, options, request.grouping_labels.get(&i).cloned())
                }))
            };
        Arc::new(Reports {
            surveys: (0..request.selections.len()).map(survey).collect(),
            request: Arc::new(request),
            is_last_strategy,
            cluster: Arc::clone(self.cluster),
            fetch: Arc::clone(self.fetch),
            hedge: Mutex::new(self.scope.hedge.filter(|_| !is_last_strategy)),
        })
    }
}

impl Answers<Pinned> {
    pub(super) fn of(&self, node: NodeId) -> Option<&Pinned> {
        let answer = self.answers.iter().find(|(other, _)| *other == node);
        answer.map(|(_, pinned)| pinned)
    }

    /// Returns true if `node` has described all its groups.
    pub(super) fn has(&self, node: NodeId) -> bool {
        self.of(node).is_some()
    }

    /// Iterates over the ingesters to which others have left groups, with repetitions.
    pub(super) fn needed_writers(&self) -> impl Iterator<Item = NodeId> {
        (self.answers.iter()).flat_map(|(_, pinned)| pinned.needed_writers.iter().copied())
    }
}

impl Reports {
    /// Takes the surveys of `selections`.
    pub(super) fn take(&self, selections: &[usize]) -> Vec<Survey> {
        let surveys = selections.iter().map(|index| &self.surveys[*index]);
        surveys.filter_map(|survey| survey.lock().take()).collect()
    }

    pub(super) fn hedge(&self) -> Option<Duration> {
        *self.hedge.lock()
    }

    pub(super) async fn add_from(
        self: Arc<Self>,
        node: NodeId,
        client: IngesterClient,
    ) -> Result<(Arc<Coverage>, Pinned), ReadError> {
        let (mut damage, mut changes, mut within_limits) = (Vec::new(), None, Ok(()));
        let (mut kept_since, mut needed_writers, mut n_picked) = (None, Vec::new(), 0);
        let take = |mut batch: ReadBatch| {
            kept_since = kept_since.or(batch.kept_since);
            needed_writers.append(&mut batch.needed_writers);
            damage.append(&mut batch.damage);
            n_picked += (batch.picks.as_ref()).map_or(0, |picks| picks.groups.len());
            changes = changes.or(batch.changes);
            self.add(node, batch);
            within_limits = self.fetch.check_limits();
            within_limits.is_ok()
        };
        let answer = client
            .clone()
            .summarize(Arc::clone(&self.request), take)
            .await;
        within_limits?;
        let (coverage, pin) = answer.map_err(|error| match error {
            IngesterError::Rejected(why) if !self.is_last_strategy => {
                let why = format!("{}: {why}", id_of(&self.cluster, node));
                ReadError::from(Retry::Fallback(Strategy::AllReplicas, why))
            }
            error => error.into(),
        })?;
        damage.dyn_sort_by(|a, b| (a.group, &a.text).cmp(&(b.group, &b.text)));
        damage.dedup();
        let picked = (pin.clone().filter(|_| n_picked > 0))
            .map(|pin| self.receive_picked(node, pin, n_picked, client.is_local()));
        Ok((
            coverage,
            Pinned {
                client,
                pin,
                damage,
                changes,
                kept_since: kept_since.unwrap_or(Timestamp::MAX),
                needed_writers,
                picked: Mutex::new(picked),
            },
        ))
    }

    /// Begins to receive the `n_groups` that `node` has picked. An answer that waited for other ingesters would block its connection.
    fn receive_picked(
        &self,
        node: NodeId,
        pin: Arc<dyn Pin>,
        n_groups: usize,
        is_local: bool,
    ) -> Arriving {
        let id = id_of(&self.cluster, node);
        let span = tracing::info_span!("read", ingester = %id, picked = true, groups = n_groups, series = Empty, samples = Empty);
        let call = Output::receive(Arc::clone(&self.fetch), id, pin.read_picked());
        Box::pin(run_call(call.instrument(span), is_local))
    }

    pub(super) fn add(&self, node: NodeId, batch: ReadBatch) {
        let mut survey = self.surveys[batch.selection].lock();
        if let Some(survey) = &mut *survey {
            self.fetch
                .count(0, batch.summaries.iter().map(n_bytes).sum::<usize>() as i64);
            if may_have_better_scrapes(&batch) {
                *self.hedge.lock() = None;
            }
            survey.add_summaries(node, batch.summaries);
            if let Some(picks) = batch.picks {
                survey.add_picks(node, picks);
            }
            batch
                .slices
                .iter()
                .for_each(|slice| survey.add_slice(slice));
        } else if self.request.selections[batch.selection].1.is_some() {
            // A call that was given up may still run. Its slices would count twice if their groups were aggregated meanwhile.
            return;
        }
        for slice in batch.slices {
            self.fetch.receive(node, batch.selection, slice);
        }
    }
}

/// Returns true if other replicas have scraped some slots of `batch` themselves: after a failure, or at a short interval.
fn may_have_better_scrapes(batch: &ReadBatch) -> bool {
    let is_short = |interval: Millis| Millis::ZERO < interval && interval < MIN_SHARED_INTERVAL;
    let has_failed = |stamp: Stamp| stamp.outcome == Outcome::Failed;

    let in_summary = |summary: &GroupSummary| match &summary.content {
        GroupContent::Rows(runs) => (runs.iter())
            .any(|run| is_short(run.interval) || (run.is_in_range && has_failed(run.stamp))),
        GroupContent::Digest(_) | GroupContent::RunningDigest(_) => false,
    };
    let in_slice = |slice: &GroupSlice| {
        let mut intervals = (slice.rows.windows(2)).map(|pair| pair[1].slot - pair[0].slot);
        !slice.group.is_pushed()
            && (intervals.any(is_short) || slice.rows.iter().any(|row| has_failed(row.stamp)))
    };
    batch.summaries.iter().any(in_summary) || batch.slices.iter().any(in_slice)
}

/// Returns the approximate memory of a summary in a [`Survey`].
fn n_bytes(summary: &GroupSummary) -> usize {
    let rows = match &summary.content {
        GroupContent::Rows(runs) => size_of_val(&runs[..]),
        GroupContent::Digest(_) | GroupContent::RunningDigest(_) => 0,
    };
    rows + 3
        * (size_of_val(summary)
            + size_of_val(&summary.instances[..])
            + size_of_val(&summary.label_sets[..])
            + size_of_val(&summary.groupings[..]))
}

#[cfg(test)]
mod tests {
    use model::{GroupKey, RowHeader, TimeRange};

    use super::*;

    /// Returns whether a query waits for slow replicas after three such rows in a summary, and in a slice.
    fn waits(seconds: i64, outcome: Outcome) -> [bool; 2] {
        let (group, stamp) = (
            GroupKey::for_target(1),
            Stamp {
                outcome,
                ..Stamp::HISTORY
            },
        );
        let slots = (0..3).map(|i| Timestamp::from_millis(i * seconds * 1000));
        let rows = Vec::from_iter(slots.map(|slot| RowHeader {
            slot,
            at: slot,
            stamp,
        }));
        let described = ReadBatch {
            summaries: vec![GroupSummary {
                group,
                n_series: 1,
                instances: Vec::new(),
                label_sets: Vec::new(),
                groupings: Vec::new(),
                content: GroupContent::of_rows(&rows, TimeRange::ALL),
            }],
            ..ReadBatch::default()
        };
        let sent = ReadBatch {
            slices: vec![GroupSlice {
                group,
                rows,
                series: Vec::new(),
            }],
            ..ReadBatch::default()
        };
        [described, sent].each_ref().map(may_have_better_scrapes)
    }

    #[test]
    fn a_query_waits_for_a_slow_replica_that_has_scrapes_of_its_own() {
        assert_eq!(waits(5, Outcome::Success), [false; 2]);
        assert_eq!(waits(4, Outcome::Success), [true; 2]);
        assert_eq!(waits(15, Outcome::Failed), [true; 2]);
    }
}
