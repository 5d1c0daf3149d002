//! Finds the ingesters to which the others may leave the groups that they have only copied from them.
use cluster::Cluster;
use model::{NodeId, Timestamp};
use proto::v1;

use super::{Ingesters, patience::Standing};

impl Ingesters {
    /// Returns the ingesters that will probably answer in time, and have kept all that they have stored since `start`.
    pub(in crate::read) fn writers(&self, cluster: &Cluster, start: Timestamp) -> Vec<NodeId> {
        let mut known = self.kept_since.lock();
        known.retain(|node, _| cluster.member(*node).is_some());
        let is_writer = |member: &&v1::Member| {
            let node = NodeId(member.node);
            known.get(&node).is_some_and(|since| *since <= start) && self.is_prompt(member)
        };
        let writers = cluster.members_of(v1::Role::Ingester).filter(is_writer);
        writers.map(|member| NodeId(member.node)).collect()
    }

    /// Returns true if all ingesters will probably answer in time.
    pub(in crate::read) fn are_all_prompt(&self, cluster: &Cluster) -> bool {
        (cluster.members_of(v1::Role::Ingester)).all(|member| self.is_prompt(member))
    }

    fn is_prompt(&self, member: &v1::Member) -> bool {
        self.standing(member) == Standing::Healthy && !self.is_unreachable(NodeId(member.node))
    }

    /// Remembers the [`cluster::ReadBatch::kept_since`] of an answer.
    pub(in crate::read) fn record_kept_since(&self, node: NodeId, since: Timestamp) {
        self.kept_since.lock().insert(node, since);
    }
}
