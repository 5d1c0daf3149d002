//! Which replica receives which part of a push, and in which order.
use std::{collections::BTreeMap, ops::Range};

use model::{GroupKey, Labels, METRIC_NAME, NodeId};
use proto::WriteKind;

use super::{Push, WriteError, send::Delivery};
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
    parts: Vec<GroupRun>,
    /// The replicas whose disks fail.
    skipped: Vec<NodeId>,
    disk_error: Option<WriteError>,
}

/// Consecutive entries of a push that have one group.
struct GroupRun {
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
    /// Whether a replica has put the samples into the journal of remote write, so that all must.
    is_journaled: bool,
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
        let mut parts: Vec<GroupRun> = Vec::new();
        let mut add = |list, index: usize, group| match parts.last_mut() {
            Some(last) if (last.list, last.group) == (list, group) => last.indexes.end += 1,
            _ => parts.push(GroupRun {
                list,
                indexes: index..index + 1,
                group,
                declined_by: Vec::new(),
                asked: None,
                is_witnessed: false,
                is_decided: false,
                is_journaled: false,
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

    /// Records that `receiver` has stored what it was sent, except for the groups that it has declined.
    pub(super) fn record(&mut self, receiver: Receiver, delivery: &Delivery) {
        for part in &mut self.parts {
            part.is_journaled |= delivery.journaled.contains(&part.group);
            let is_arbiter = !part.is_decided && part.asked == Some(receiver);
            if !delivery.declined.contains(&part.group) {
                part.is_decided |= is_arbiter;
            } else if is_arbiter || receiver.1 == WriteKind::AnyOrderDeclinable {
                part.declined_by.push(receiver.0);
            }
        }
    }

    /// Goes on without `node`, whose disk fails with `error`.
    pub(super) fn skip(&mut self, node: NodeId, error: WriteError) {
        self.skipped.push(node);
        self.disk_error = Some(error);
    }

    /// Routes each part to the replicas that have not decided about it, which treat it as `kind`.
    pub(super) fn to_others(&self, kind: WriteKind) -> Routes {
        let mut routes = Routes::new();
        for part in &self.parts {
            let arbiter = part.asked.map(|(node, _)| node);
            let kind = match kind {
                WriteKind::Accepted if part.is_journaled => WriteKind::AcceptedJournaled,
                kind => kind,
            };
            for node in self.replicas(part).filter(|node| Some(*node) != arbiter) {
                part.add_to(routes.entry((node, kind)).or_default());
            }
        }
        routes
    }

    /// Routes each part in any order to the replicas that have declined it. They journal it unless another one has found it in order.
    pub(super) fn to_decliners(&self) -> Routes {
        let mut routes = Routes::new();
        for part in &self.parts {
            let kind = if part.is_journaled || self.undecided(part).next().is_none() {
                WriteKind::AnyOrderJournaled
            } else {
                WriteKind::AnyOrder
            };
            for node in &part.declined_by {
                part.add_to(routes.entry((*node, kind)).or_default());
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

    fn replicas(&self, part: &GroupRun) -> impl Iterator<Item = NodeId> {
        let healthy = self.cluster.replicas.healthy(part.group.shard());
        healthy.filter(|node| !self.skipped.contains(node))
    }

    fn undecided(&self, part: &GroupRun) -> impl Iterator<Item = NodeId> {
        let replicas = self.replicas(part);
        replicas.filter(|node| !part.declined_by.contains(node))
    }

    /// Returns the ingesters with a lease that are no replicas of `part`.
    fn witnesses(&self, part: &GroupRun) -> impl Iterator<Item = NodeId> {
        let (replicas, shard) = (&self.cluster.replicas, part.group.shard());
        let has_samples = part.list != List::Metadata;
        let healthy = replicas.healthy_members();
        healthy.filter(move |node| has_samples && replicas.rank(shard, *node).is_none())
    }

    fn no_replica(&self, part: &GroupRun) -> WriteError {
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

impl GroupRun {
    fn add_to(&self, route: &mut Route) {
        let indexes = match self.list {
            List::Known => &mut route.known,
            List::Series => &mut route.series,
            List::Metadata => &mut route.metadata,
        };
        indexes.extend(self.indexes.clone());
    }
}

#[cfg(test)]
mod tests {
    use std::{collections::BTreeSet, num::NonZeroU16, sync::Arc};

    use hashring::{Health, Member, Replicas, ShardMap, Topology, place};
    use model::ReplicationFactor;
    use proto::v1;
    use tokio::time::Instant;

    use super::*;
    use crate::PushedSeries;

    const GROUP: GroupKey = GroupKey(1).overflow();

    /// Returns a cluster of two replicas, and a push of one series.
    fn setup() -> (Cluster, Push) {
        let members = [1, 2].map(|node| Member {
            node: NodeId(node),
            weight: NonZeroU16::MIN,
            zone: String::new(),
            health: Health::Active,
        });
        let topology = Topology::new(ReplicationFactor::new(2).unwrap(), members.clone());
        let map = place(&topology, &ShardMap::empty());
        let message = v1::ClusterState {
            epoch: 1,
            maps: vec![v1::EpochMap {
                epoch: 1,
                from_millis: 0,
                map: map.encode(),
            }],
            ..Default::default()
        };
        let mut cluster = Cluster::default().updated(message).unwrap();
        cluster.replicas = Arc::new(Replicas::new(Arc::new(map), members.into()));
        let series = PushedSeries {
            labels: Labels::from_pairs([(METRIC_NAME, "m")]),
            samples: Vec::new(),
            histograms: Vec::new(),
            starts: Vec::new(),
            exemplars: Vec::new(),
        };
        let push = Push {
            series: vec![series],
            group: Some(GROUP),
            ..Push::default()
        };
        (cluster, push)
    }

    fn answer(word: &str) -> Delivery {
        let groups = |name| BTreeSet::from_iter((word == name).then_some(GROUP));
        Delivery {
            declined: groups("declined"),
            journaled: groups("journaled"),
            ..Delivery::new(Instant::now())
        }
    }

    fn kinds(routes: &Routes) -> Vec<WriteKind> {
        routes.keys().map(|(_, kind)| *kind).collect()
    }

    #[test]
    fn the_other_replicas_journal_what_the_arbiter_has_journaled() {
        let (cluster, push) = setup();
        for (word, kind) in [
            ("stored", WriteKind::Accepted),
            ("journaled", WriteKind::AcceptedJournaled),
        ] {
            let mut plan = Plan::new(&push, &cluster).unwrap();
            let arbiter = plan.ask_arbiters().unwrap().into_keys().next().unwrap();
            plan.record(arbiter, &answer(word));
            assert_eq!(kinds(&plan.to_others(WriteKind::Accepted)), [kind]);
        }
    }

    #[test]
    fn replicas_that_decline_samples_in_any_order_journal_them_unless_another_one_found_them_in_order()
     {
        let (cluster, push) = setup();
        for (words, expected) in [
            (["stored", "stored"], &[][..]),
            (["declined", "stored"], &[WriteKind::AnyOrder]),
            (["declined", "journaled"], &[WriteKind::AnyOrderJournaled]),
            (["declined", "declined"], &[WriteKind::AnyOrderJournaled; 2]),
        ] {
            let mut plan = Plan::new(&push, &cluster).unwrap();
            for (to, word) in plan
                .to_others(WriteKind::AnyOrderDeclinable)
                .into_keys()
                .zip(words)
            {
                plan.record(to, &answer(word));
            }
            assert_eq!(kinds(&plan.to_decliners()), expected, "{words:?}");
        }
    }
}
