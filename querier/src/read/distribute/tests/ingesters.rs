//! Ingesters in memory, which run jobs late or not at all.
use std::{num::NonZeroUsize, time::Duration};

use cluster::{Division, IngesterError, Picks, partial};
use merge::{GroupReader, Groups, Merged, SliceVisitor, Slices};
use model::{GroupKey, GroupSlice, GroupSummary, NodeId, SummaryOptions};
use promql::{Plan, partial::Partial};
use tsdb::{Needs, PinnedSelection, Tsdb};

use super::Dice;
use crate::{
    read::Data,
    read::ReadError,
    read::distribute::{
        assign::{Group, Job, Survey},
        batches,
        dispatch::{Replicas, dispatch},
        picks::conflicts,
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
    /// If set, ingesters pick groups. It decides which of their guesses are wrong.
    pub(super) picks: Option<Dice>,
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

/// What the ingesters have of one selection.
struct Described {
    options: SummaryOptions,
    grouping_labels: Option<Vec<String>>,
    /// By ingester.
    summaries: Vec<Vec<GroupSummary>>,
    sent: Vec<GroupSlice>,
}

type Output = (usize, Vec<GroupSlice>, Vec<(usize, Partial)>);

impl Trial<'_> {
    /// Gets the data of the query, and the number of groups that were picked.
    pub(super) async fn data(&self, may_aggregate: bool) -> Result<(Data, usize), ReadError> {
        let pins = self.plan.selections.iter().map(|selection| {
            let select = |db: &Tsdb| db.select(&selection.matchers, selection.range).unwrap();
            Vec::from_iter(self.databases.iter().map(|db| select(db).pin().unwrap()))
        });
        let replicas = Pins {
            trial: self,
            pins: pins.collect(),
        };
        let (mut data, mut n_picked) = (Data::default(), 0);
        data.slices
            .resize_with(replicas.pins.len(), Slices::default);

        for index in 0..replicas.pins.len() {
            let is_aggregated = may_aggregate && !self.plan.cuts_of(index).is_empty();
            let sides = match is_aggregated {
                true => self.plan.sides_of(index),
                false => vec![index],
            };
            if sides[0] != index {
                continue;
            }
            // As in a querier, each conflict keeps some groups from being picked again.
            let mut contested = Vec::new();
            let (surveys, picks) = loop {
                let describe = |side: &usize| replicas.describe(*side, is_aggregated);
                let mut described = Vec::from_iter(sides.iter().map(describe));
                let picks = self.pick(&mut described, &contested);
                let surveys = sides.iter().zip(&mut described);
                let surveys = Vec::from_iter(surveys.map(|(side, one)| one.survey(*side)));
                let new = conflicts(&picks, &surveys);
                if new.is_empty() {
                    for (side, one) in sides.iter().zip(described) {
                        for slice in one.sent {
                            data.slices[*side].add(slice);
                        }
                    }
                    break (surveys, picks);
                }
                assert!(new.iter().all(|hash| !contested.contains(hash)));
                contested.extend(new);
            };

            let mut groups = Survey::groups(surveys, is_aggregated, |_| true);
            if is_aggregated {
                let range = self.plan.selections[index].range;
                for batch in batches::take(&mut groups, range, self.max_samples) {
                    for (cut, partial) in replicas.aggregate(index, batch).await? {
                        data.partials.entry(cut).or_default().push(partial);
                    }
                }
            }
            let mut outputs = dispatch(&replicas, groups, &[]).await?;
            for (node, picks) in picks.iter().filter(|(_, one)| !one.groups.is_empty()) {
                let keys = Vec::from_iter(picks.groups.iter().map(|(key, _)| *key));
                let division = is_aggregated.then(|| Division {
                    bundle_sizes: vec![1; if sides.len() > 1 { keys.len() } else { 0 }],
                    is_nested: false,
                });
                n_picked += keys.len();
                outputs.push(replicas.run(*node, index, keys, division, true)?);
            }
            for (side, read, partials) in outputs {
                for slice in read {
                    data.slices[side].add(slice);
                }
                for (cut, partial) in partials {
                    data.partials.entry(cut).or_default().push(partial);
                }
            }
        }
        Ok((data, n_picked))
    }

    /// Lets each ingester take its picks from the `sides` of a unit. Mostly, all expect the first one that has a group to read it.
    fn pick(&self, sides: &mut [Described], contested: &[u64]) -> Vec<(NodeId, Picks)> {
        let is_plain =
            |side: &Described| !side.options.with_label_sets && side.grouping_labels.is_none();
        let Some(dice) = self.picks.filter(|_| sides.iter().all(is_plain)) else {
            return Vec::new();
        };
        let mut first_holders = std::collections::BTreeMap::new();
        for (node, summaries) in sides.iter().flat_map(|one| (0..).zip(&one.summaries)) {
            for summary in summaries {
                first_holders.entry(summary.group).or_insert(NodeId(node));
            }
        }

        let picks_of = |node: usize| {
            let own = NodeId(node as u32);
            let reader = |summary: &GroupSummary| {
                let hashes = summary.instances.iter().map(|hash| hash.0);
                let mut hashes = hashes.chain([summary.group.0]);
                match Dice(dice.0 ^ summary.group.0 ^ node as u64).below(20) {
                    _ if hashes.any(|hash| contested.contains(&hash)) => None,
                    0 => None,
                    1 => Some(own),
                    2 => Some(NodeId(99)),
                    _ => Some(first_holders[&summary.group]),
                }
            };
            let mut summaries =
                Vec::from_iter(sides.iter_mut().map(|one| &mut one.summaries[node]));
            let sent = proto::v1::Picks::from(Picks::take(&mut summaries, own, reader));
            (own, sent.into())
        };
        (0..self.databases.len()).map(picks_of).collect()
    }
}

impl Described {
    fn survey(&mut self, index: usize) -> Survey {
        let mut survey = Survey::new(index, self.options, self.grouping_labels.take());
        for (node, summaries) in (0..).zip(std::mem::take(&mut self.summaries)) {
            for summary in summaries {
                let sent = proto::v1::GroupSummary::from(summary);
                survey.add_summary(NodeId(node), sent.try_into().unwrap());
            }
        }
        self.sent.iter().for_each(|slice| survey.add_slice(slice));
        survey
    }
}

impl Pins<'_> {
    fn describe(&self, index: usize, is_aggregated: bool) -> Described {
        let trial = self.trial;
        let nested = trial.plan.nested_cut_of(index).filter(|_| is_aggregated);
        let mut described = Described {
            options: SummaryOptions {
                with_instances: is_aggregated,
                with_label_sets: trial.with_label_sets && !trial.plan.combines_series(index),
                with_running_digests: trial.with_running_digests,
                without_content: trial.databases.len() == 1,
            },
            grouping_labels: nested.map(|(_, names)| names.to_vec()),
            summaries: vec![Vec::new(); trial.databases.len()],
            sent: Vec::new(),
        };
        for (node, pin) in self.pins[index].iter().enumerate() {
            for key in pin.groups() {
                if trial.behaviours[node] == Behaviour::SendsAtOnce {
                    let slice = pin.read(key).unwrap();
                    described.sent.extend(slice.map(|one| one.into_owned()));
                } else if let Some(mut summary) = pin.summarize(key, described.options).unwrap() {
                    if let Some(names) = &described.grouping_labels {
                        summary.groupings = pin.groupings(key, names).unwrap();
                    }
                    described.summaries[node].push(summary);
                }
            }
        }
        described
    }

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

    /// Reads the groups `keys` of a selection on `node`. With a `division`, it aggregates them.
    fn run(
        &self,
        node: NodeId,
        index: usize,
        keys: Vec<GroupKey>,
        division: Option<Division>,
        is_only_copy: bool,
    ) -> Result<Output, ReadError> {
        let node = node.0 as usize;
        let pin = &self.pins[index][node];
        let read = |key, is_thinned| match &self.trial.plan.selections[index].windows {
            // These groups are too small to be divided.
            windows if is_thinned => pin
                .read_only_copy(key, *windows)
                .unwrap()
                .pop()
                .map(std::borrow::Cow::Owned),
            _ => pin.read(key).unwrap(),
        };
        let Some(division) = division else {
            let slices: Vec<_> = keys
                .iter()
                .filter_map(|key| Some(read(*key, is_only_copy)?.into_owned()))
                .collect();
            return Ok((index, slices, Vec::new()));
        };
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
            bundle_sizes: &division.bundle_sizes,
            is_nested: division.is_nested,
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
        Ok((index, Vec::new(), partials))
    }
}

impl Replicas for Pins<'_> {
    type Output = Output;

    async fn read(&self, job: &Job) -> Result<Self::Output, ReadError> {
        let behaviour = self.trial.behaviours[job.node.0 as usize];
        if let Behaviour::Takes(millis) | Behaviour::Fails(millis) = behaviour {
            tokio::time::sleep(Duration::from_millis(millis)).await;
        }
        if let Behaviour::Fails(_) = behaviour {
            return Err(IngesterError::Failed("crashed".to_owned()).into());
        }
        let division = job.is_aggregated.then(|| job.division());
        self.run(
            job.node,
            job.selection(),
            job.keys(),
            division,
            job.is_only_copy,
        )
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
