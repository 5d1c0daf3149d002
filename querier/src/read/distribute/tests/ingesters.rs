//! Ingesters in memory, which run jobs late or not at all.
use std::{collections::BTreeSet, num::NonZeroUsize, time::Duration};

use cluster::{IngesterError, partial};
use merge::{GroupReader, Groups, Merged, SliceVisitor, Slices};
use model::{GroupKey, GroupSlice, NodeId, SummaryOptions};
use promql::{Plan, partial::Partial};
use tsdb::{Needs, PinnedSelection, Tsdb};

use crate::{
    read::Data,
    read::ReadError,
    read::distribute::{
        assign::{Group, Job, Survey},
        batches,
        dispatch::{Replicas, dispatch},
    },
};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Behaviour {
    /// Finishes each job after this many milliseconds.
    Takes(u64),
    /// Fails each job after this many milliseconds.
    Fails(u64),
    /// Sends its samples in place of summaries.
    SendsAtOnce,
}

/// A query to some ingesters.
pub(super) struct Trial<'a> {
    pub(super) databases: &'a [Tsdb],
    pub(super) behaviours: &'a [Behaviour],
    /// The number of ingesters without which the others cover all data.
    pub(super) n_dispensable: usize,
    pub(super) with_running_digests: bool,
    pub(super) with_label_sets: bool,
    /// The limit from which the size of batches follows.
    pub(super) max_samples: usize,
    pub(super) text: &'a str,
    pub(super) plan: &'a Plan,
}

struct Pins<'a> {
    trial: &'a Trial<'a>,
    /// By selection and ingester.
    pins: Vec<Vec<PinnedSelection>>,
}

impl Trial<'_> {
    /// Gets the data of the query.
    pub(super) async fn data(&self, may_aggregate: bool) -> Result<Data, ReadError> {
        let (mut data, mut surveys) = (Data::default(), Vec::new());
        let mut replicas = Pins {
            trial: self,
            pins: Vec::new(),
        };
        let is_aggregated = |index| may_aggregate && !self.plan.cuts_of(index).is_empty();
        for (index, selection) in self.plan.selections.iter().enumerate() {
            let pin = |db: &Tsdb| {
                db.select(&selection.matchers, selection.range)
                    .unwrap()
                    .pin()
                    .unwrap()
            };
            let pins: Vec<_> = self.databases.iter().map(pin).collect();
            let options = SummaryOptions {
                with_instances: is_aggregated(index),
                with_label_sets: self.with_label_sets && !self.plan.combines_series(index),
                with_running_digests: self.with_running_digests,
                without_content: self.databases.len() == 1,
            };
            let nested = self.plan.nested_cut_of(index).filter(|_| may_aggregate);
            let names = nested.map(|(_, names)| names.to_vec());
            let (mut survey, mut slices) = (
                Survey::new(index, options, names.clone()),
                Slices::default(),
            );
            for (node, pin) in pins.iter().enumerate() {
                for key in pin.groups() {
                    if self.behaviours[node] != Behaviour::SendsAtOnce {
                        let mut summary = pin.summarize(key, options).unwrap();
                        if let Some((summary, names)) = summary.as_mut().zip(names.as_ref()) {
                            summary.groupings = pin.groupings(key, names).unwrap();
                        }
                        if let Some(summary) = summary {
                            let sent = proto::v1::GroupSummary::from(summary);
                            survey.add_summary(NodeId(node as u32), sent.try_into().unwrap());
                        }
                    } else if let Some(slice) = pin.read(key).unwrap() {
                        survey.add_slice(&slice);
                        slices.add(slice.into_owned());
                    }
                }
            }
            replicas.pins.push(pins);
            surveys.push(Some(survey));
            data.slices.push(slices);
        }
        for index in 0..surveys.len() {
            let sides = if may_aggregate {
                self.plan.sides_of(index)
            } else {
                vec![index]
            };
            let sides = sides.into_iter().filter_map(|side| surveys[side].take());
            let mut groups = Survey::groups(sides.collect(), is_aggregated(index), |_| true);
            if is_aggregated(index) {
                for batch in batches::take(
                    &mut groups,
                    self.plan.selections[index].range,
                    self.max_samples,
                ) {
                    for (cut, partial) in replicas.aggregate(index, batch).await? {
                        data.partials.entry(cut).or_default().push(partial);
                    }
                }
            }
            for (side, read, partials) in dispatch(&replicas, groups, &[]).await? {
                for slice in read {
                    data.slices[side].add(slice);
                }
                for (cut, partial) in partials {
                    data.partials.entry(cut).or_default().push(partial);
                }
            }
        }
        Ok(data)
    }
}

impl Pins<'_> {
    async fn aggregate(
        &self,
        index: usize,
        batch: Vec<Group>,
    ) -> Result<Vec<(usize, Partial)>, ReadError> {
        let (plan, outputs) = (self.trial.plan, dispatch(self, batch, &[]).await?);
        let merged = |side: usize| {
            let mut slices = Slices::default();
            for (_, read, _) in outputs.iter().filter(|(other, ..)| *other == side) {
                for slice in read {
                    slices.add(slice.clone());
                }
            }
            (side, Merged::new(slices, plan.selections[side].range))
        };
        let sides = plan.sides_of(index).into_iter().map(merged).collect();
        batches::evaluate(plan, index, &sides, &|_| Ok(()))
            .map_err(|error| IngesterError::Rejected(error.to_string()).into())
    }
}

impl Replicas for Pins<'_> {
    type Output = (usize, Vec<GroupSlice>, Vec<(usize, Partial)>);

    async fn read(&self, job: &Job) -> Result<(Self::Output, BTreeSet<GroupKey>), ReadError> {
        let (index, node) = (job.selection(), job.node.0 as usize);
        let (pin, behaviour) = (&self.pins[index][node], self.trial.behaviours[node]);
        if let Behaviour::Takes(millis) | Behaviour::Fails(millis) = behaviour {
            tokio::time::sleep(Duration::from_millis(millis)).await;
        }
        if let Behaviour::Fails(_) = behaviour {
            return Err(IngesterError::Failed("crashed".to_owned()).into());
        }
        let keys = job.keys();
        let read = |key, is_thinned| match &self.trial.plan.selections[index].windows {
            // These groups are too small to be divided.
            windows if is_thinned => pin
                .read_only_copy(key, *windows)
                .unwrap()
                .pop()
                .map(std::borrow::Cow::Owned),
            _ => pin.read(key).unwrap(),
        };
        if !job.is_aggregated {
            let slices: Vec<_> = keys
                .iter()
                .filter_map(|key| Some(read(*key, job.is_only_copy)?.into_owned()))
                .collect();
            let empty = keys
                .into_iter()
                .filter(|key| slices.iter().all(|slice| slice.group != *key))
                .collect();
            return Ok(((index, slices, Vec::new()), empty));
        }
        let plan = partial::plan(
            &partial::query_message(self.trial.text, self.trial.plan),
            NonZeroUsize::MIN,
        )
        .unwrap();
        let labels = plan.grouping_labels(index);
        let needs = |side: usize| Needs {
            windows: plan.selections[side].windows,
            labels: labels.as_deref(),
            is_read_once: plan.cuts_of(index).len() == 1,
            takes_columns: plan.takes_histogram_columns(side),
        };
        let groups = Groups {
            selection: index,
            keys: &keys,
            bundle_sizes: &job.division().bundle_sizes,
            is_nested: job.division().is_nested,
            read_whole: &|side, key, windows| {
                Ok(self.pins[side][node].read_only_copy(key, windows).unwrap())
            },
            n_series: &|side, key| self.pins[side][node].n_series(key),
            read_batch: &|side, keys, visit| {
                let mut floats = self.pins[side][node].floats(needs(side));
                keys.iter().try_for_each(|key| visit(floats.read(*key)))
            },
            read: |side: usize, key| {
                let group = self.pins[side][node]
                    .open(key, needs(side), u64::MAX)
                    .unwrap();
                let parts = move |visit: &mut SliceVisitor<'_>| {
                    group.parts().try_for_each(|part| visit(&part.unwrap()))
                };
                Ok(Box::new(parts) as GroupReader<'_>)
            },
        };
        let aggregated = merge::aggregate(&plan, &groups, &|_| Ok(()), None);
        let aggregated = aggregated.map_err(|error| IngesterError::Rejected(error.to_string()))?;
        let sent = aggregated
            .partials
            .into_iter()
            .flat_map(|(cut, state)| partial::messages(cut, state));
        let partials = sent
            .map(|message| partial::from_message(message).unwrap())
            .collect();
        Ok((
            (index, Vec::new(), partials),
            aggregated.empty.into_iter().collect(),
        ))
    }

    fn are_complete_without(&self, nodes: &[NodeId]) -> bool {
        nodes.len() <= self.trial.n_dispensable
    }

    fn is_slow(&self, _: NodeId) -> bool {
        false
    }

    fn hedge_delay(&self, _: &Job) -> Duration {
        super::HEDGE
    }

    fn record_slow(&self, _: &Job) {}

    fn record_failure(&self, _: NodeId, _: &str) {}

    fn accept_replacement(&self, _: &Job) -> Result<(), ReadError> {
        Ok(())
    }
}
