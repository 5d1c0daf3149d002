//! Checks the [`Picks`] of ingesters, and reads what they send of these groups.
//!
//! A picked group is the result of merging all replicas if every other report of it is an equal copy, and it shares no series if nobody else
//! reports one of its instances.
use std::{collections::BTreeMap, future::pending, pin::pin};

use cluster::{IngesterError, PickRequest, Picks, SentQuery};
use foldhash::{HashMap, HashMapExt as _};
use futures::future::{BoxFuture, Either, select, try_join_all};
use model::{GroupKey, Millis, NodeId, protocol::DIGEST_BUCKET};

use super::{
    Distribution, MAX_LEFT_RANGE,
    assign::Survey,
    dispatch::{Progress, Replicas as _},
    jobs::{Output, PinnedReplicas},
    reports::Pinned,
};
use crate::{
    Strategy,
    read::{Answers, ReadError, Retry, fanout::GRACE},
};

/// From this time after the end of a range on, no summary of it changes with new rows. A row may have timestamps of the hour before.
const SETTLED_AFTER: Millis = Millis::new(3_600_000 + DIGEST_BUCKET.as_millis());

/// The states or samples of the picked groups of an ingester.
pub(super) type Arriving = BoxFuture<'static, Result<Output, ReadError>>;

/// What one ingester has picked in all selections.
#[derive(Default)]
pub(super) struct Picked {
    groups: Vec<GroupKey>,
    n_series: u64,
}

impl Picked {
    pub(super) fn add(&mut self, picks: &Picks) {
        self.groups.extend(picks.groups.iter().map(|(key, _)| key));
        self.n_series += picks.n_series;
    }
}

/// Returns the keys of the groups and the hashes of the instances for which the `picks` of a unit contradict each other, or the surveys of its `sides`.
pub(super) fn conflicts(picks: &[(NodeId, Picks)], sides: &[Survey]) -> Vec<u64> {
    let n_groups = picks.iter().map(|(_, one)| one.groups.len()).sum();
    let mut contents = HashMap::with_capacity(n_groups);
    let mut readers = HashMap::with_capacity(n_groups);
    let mut conflicts = Vec::new();
    for (node, one) in picks {
        for (key, content) in &one.groups {
            let is_repeated = contents.insert(*key, *content).is_some();
            if is_repeated || sides.iter().any(|side| side.has_group(*key)) {
                conflicts.push(key.0);
            }
        }
        for instance in &one.instances {
            let is_repeated = readers.entry(*instance).or_insert(node) != &node;
            if is_repeated || sides.iter().any(|side| side.has_instance(*instance)) {
                conflicts.push(instance.0);
            }
        }
    }

    let copies = picks.iter().flat_map(|(_, one)| &one.copies);
    let differing = copies.filter(|(key, content)| contents.get(key) != Some(content));
    conflicts.extend(differing.map(|(key, _)| key.0));
    conflicts
}

impl Distribution<'_> {
    /// Returns what ingesters may pick. `is_plain` accepts the selections whose summaries have nothing but instances and content.
    pub(super) fn pick_request(&self, is_plain: impl Fn(usize) -> bool) -> PickRequest {
        let range = self.scope.range;
        let is_allowed = self.shortcuts.picks
            && self.request.strategy != Strategy::AllReplicas
            && range.end() - range.start() <= MAX_LEFT_RANGE;
        let contested = is_allowed.then(|| self.ingesters.contested_in(range));
        let Some(contested) = contested.flatten() else {
            return PickRequest::default();
        };

        let selections = 0..self.request.selections.len();
        let mut units = Vec::from_iter(selections.clone().map(|index| self.unit_of(index)));
        units.retain(|unit| unit.iter().all(|side| is_plain(*side)));
        units.sort_unstable();
        units.dedup();
        let aggregation = selections.into_iter().find_map(|i| self.aggregation_of(i));
        PickRequest {
            units,
            query: aggregation.cloned().map(SentQuery::Planned),
            is_thinned: self.shortcuts.thinned_samples,
            is_settled: range.end() + SETTLED_AFTER < self.ingesters.now()
                && self.excluded.is_empty()
                && self.ingesters.are_all_prompt(self.cluster),
            contested,
        }
    }

    /// Takes the picks of the ingesters that have answered from the `sides` of a unit.
    ///
    /// # Errors
    /// [`Retry::PicksConflict`]
    pub(super) fn accept_picks(
        &self,
        sides: &mut [Survey],
        answers: &Answers<Pinned>,
    ) -> Result<Vec<(NodeId, Picks)>, ReadError> {
        let mut picks = Vec::from_iter(sides.iter_mut().flat_map(Survey::take_picks));
        picks.retain(|(node, _)| answers.has(*node));
        let conflicts = conflicts(&picks, sides);
        if conflicts.is_empty() {
            return Ok(picks);
        }
        // Otherwise the conflicts only show that an ingester is missing.
        if answers.failures.is_empty() {
            self.ingesters.record_contested(conflicts, self.scope.range);
        }
        Err(Retry::PicksConflict.into())
    }
}

impl PinnedReplicas<'_> {
    /// Reads the `picked` groups of each ingester. No other replica has described them, so the query begins again if one fails or is slow.
    pub(super) async fn read_picked(
        &self,
        picked: &BTreeMap<NodeId, Picked>,
    ) -> Result<Vec<Output>, ReadError> {
        let progress = &Progress::new(picked.keys().copied());
        let runs = picked.iter().map(|(node, picked)| async move {
            let output = self.read_picked_of(*node, picked, progress).await;
            progress.finish(*node);
            output
        });
        try_join_all(runs).await
    }

    async fn read_picked_of(
        &self,
        node: NodeId,
        picked: &Picked,
        progress: &Progress,
    ) -> Result<Output, ReadError> {
        let Distribution {
            scope, ingesters, ..
        } = self.distribution;
        let overdue = async {
            let expected = Self::expected_time(picked.n_series, scope.range);
            let delay = scope.hedge.map_or(GRACE, |delay| delay + expected);
            progress.overdue(delay).await;
            if !self.are_complete_without(&[node]) {
                pending::<()>().await;
            }
        };
        let arriving = (self.answers.of(node)).and_then(|pinned| pinned.picked.lock().take());
        let unpinned = || IngesterError::Failed("its picks have no pin".to_owned());

        match select(arriving.ok_or_else(unpinned)?, pin!(overdue)).await {
            Either::Left((Err(ReadError::Ingester(IngesterError::Failed(error))), _)) => {
                self.record_failure(node, &error);
            }
            Either::Left((result, _)) => {
                return result.inspect(|output| self.record_work(node, &picked.groups, output));
            }
            Either::Right(_) => ingesters.record_slow(node),
        }
        Err(Retry::NeedsCopies.into())
    }
}
