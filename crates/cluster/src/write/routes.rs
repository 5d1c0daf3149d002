//! Which replica receives which part of a push, and in which order.
use std::{
    collections::{BTreeMap, BTreeSet},
    ops::Range,
};

use model::{GroupKey, Labels, METRIC_NAME, NodeId};
use proto::WriteKind;

use super::{Push, WriteError};
use crate::Cluster;

/// The part of a push that one ingester receives, as indexes.
#[derive(Debug, Default)]
pub(super) struct Route {
    pub(super) known: Vec<usize>,
    pub(super) series: Vec<usize>,
    pub(super) metadata: Vec<usize>,
}

/// The number of an ingester, and how it treats the samples.
type Receiver = (NodeId, WriteKind);
pub(super) type Routes = BTreeMap<Receiver, Route>;

/// The progress of a push.
pub(super) struct Plan<'a> {
    push: &'a Push,
    cluster: &'a Cluster,
    parts: Vec<Part>,
    /// The replicas whose disks fail.
    skipped: Vec<NodeId>,
    disk_error: Option<WriteError>,
}

/// Consecutive entries of a push that have one group.
struct Part {
    list: List,
    indexes: Range<usize>,
    group: GroupKey,
    /// The replicas that did not want to decide.
    declined_by: Vec<NodeId>,
    /// The current arbiter: the latest replica that was asked to check the samples.
    asked: Option<Receiver>,
    /// Whether the ingesters that are no replicas were asked for conflicts.
    is_witnessed: bool,
    is_decided: bool,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum List {
    Known,
    Series,
    Metadata,
}

fn labels_of_metadata(push: &Push, index: usize) -> Labels {
    Labels::from_pairs([(METRIC_NAME, &push.metadata[index].metric)])
}

impl<'a> Plan<'a> {
    pub(super) fn new(push: &'a Push, cluster: &'a Cluster) -> Result<Self, WriteError> {
        cluster.map().ok_or(WriteError::NoMap)?;
        let mut parts: Vec<Part> = Vec::new();
        let mut add = |list, index: usize, group| match parts.last_mut() {
            Some(last) if (last.list, last.group) == (list, group) => last.indexes.end += 1,
            _ => parts.push(Part {
                list,
                indexes: index..index + 1,
                group,
                declined_by: Vec::new(),
                asked: None,
                is_witnessed: false,
                is_decided: false,
            }),
        };
        for (i, (id, _)) in push.known.samples.iter().enumerate() {
            add(List::Known, i, id.group);
        }
        for (i, series) in push.series.iter().enumerate() {
            let by_labels = || GroupKey::for_pushed(&series.labels);
            add(List::Series, i, push.group.unwrap_or_else(by_labels));
        }
        for i in 0..push.metadata.len() {
            add(
                List::Metadata,
                i,
                GroupKey::for_pushed(&labels_of_metadata(push, i)),
            );
        }
        let plan = Self {
            push,
            cluster,
            parts,
            skipped: Vec::new(),
            disk_error: None,
        };
        plan.check_replicas().map(|()| plan)
    }

    /// Routes each part about which nobody has decided to its next replica. The last one decides if all have declined.
    pub(super) fn ask_arbiters(&mut self) -> Result<Routes, WriteError> {
        let mut routes = Routes::new();
        for index in 0..self.parts.len() {
            let part = &self.parts[index];
            if part.is_decided {
                continue;
            }
            let asked = {
                let mut next = self.undecided(part);
                match next.next() {
                    Some(node)
                        if next
                            .next()
                            .or_else(|| self.witnesses(part).next())
                            .is_some() =>
                    {
                        (node, WriteKind::Declinable)
                    }
                    Some(node) => (node, WriteKind::Checked),
                    None => {
                        let last = self.replicas(part).last();
                        (
                            last.ok_or_else(|| self.no_replica(part))?,
                            WriteKind::Checked,
                        )
                    }
                }
            };
            part.add_to(routes.entry(asked).or_default());
            self.parts[index].asked = Some(asked);
        }
        Ok(routes)
    }

    /// Routes each part that all of its replicas have declined to the other ingesters, once. They may have had the shard until a moment ago.
    pub(super) fn ask_witnesses(&mut self) -> Routes {
        let mut routes = Routes::new();
        for index in 0..self.parts.len() {
            let part = &self.parts[index];
            if part.is_decided || part.is_witnessed || self.undecided(part).next().is_some() {
                continue;
            }
            for node in self.witnesses(part) {
                part.add_to(routes.entry((node, WriteKind::Declinable)).or_default());
            }
            self.parts[index].is_witnessed = true;
        }
        routes
    }

    /// Records that `receiver` has stored what it was sent, except for the groups `declined`.
    pub(super) fn record(&mut self, receiver: Receiver, declined: &BTreeSet<GroupKey>) {
        let open = self.parts.iter_mut().filter(|part| !part.is_decided);
        for part in open.filter(|part| part.asked == Some(receiver)) {
            if declined.contains(&part.group) {
                part.declined_by.push(receiver.0);
            } else {
                part.is_decided = true;
            }
        }
    }

    /// Goes on without `node`, whose disk fails with `error`.
    pub(super) fn skip(&mut self, node: NodeId, error: WriteError) {
        self.skipped.push(node);
        self.disk_error = Some(error);
    }

    /// Routes each part to the replicas that have not decided about it.
    pub(super) fn to_others(&self) -> Routes {
        let mut routes = Routes::new();
        for part in &self.parts {
            let arbiter = part.asked.map(|(node, _)| node);
            for node in self.replicas(part).filter(|node| Some(*node) != arbiter) {
                part.add_to(routes.entry((node, self.push.kind)).or_default());
            }
        }
        routes
    }

    /// Fails if a part is not stored and has no replica left.
    pub(super) fn check_replicas(&self) -> Result<(), WriteError> {
        let mut open = self.parts.iter().filter(|part| !part.is_decided);
        let orphan = open.find(|part| self.replicas(part).next().is_none());
        orphan.map_or(Ok(()), |part| Err(self.no_replica(part)))
    }

    fn replicas(&self, part: &Part) -> impl Iterator<Item = NodeId> {
        let healthy = self.cluster.replicas.healthy(part.group.shard());
        healthy.filter(|node| !self.skipped.contains(node))
    }

    fn undecided(&self, part: &Part) -> impl Iterator<Item = NodeId> {
        let replicas = self.replicas(part);
        replicas.filter(|node| !part.declined_by.contains(node))
    }

    /// Returns the ingesters with a lease that are no replicas of `part`.
    fn witnesses(&self, part: &Part) -> impl Iterator<Item = NodeId> {
        let (replicas, shard) = (&self.cluster.replicas, part.group.shard());
        let has_samples = part.list != List::Metadata;
        let healthy = replicas.healthy_members();
        healthy.filter(move |node| has_samples && replicas.rank(shard, *node).is_none())
    }

    fn no_replica(&self, part: &Part) -> WriteError {
        let first = part.indexes.start;
        let series = match part.list {
            List::Known => self.push.known.labels(first),
            List::Series => self.push.series[first].labels.clone(),
            List::Metadata => labels_of_metadata(self.push, first),
        };
        self.disk_error
            .clone()
            .unwrap_or(WriteError::NoReplica { series })
    }
}

impl Part {
    fn add_to(&self, route: &mut Route) {
        let indexes = match self.list {
            List::Known => &mut route.known,
            List::Series => &mut route.series,
            List::Metadata => &mut route.metadata,
        };
        indexes.extend(self.indexes.clone());
    }
}
