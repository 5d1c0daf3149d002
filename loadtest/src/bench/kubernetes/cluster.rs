//! The nodes and pods of a made-up cluster at any time.
use std::ops::Range;

use model::{Millis, Timestamp};
use xxhash_rust::xxh3::xxh3_64;

pub(super) const PODS_PER_NODE: u32 = 30;
/// The containers of each pod.
pub(super) const CONTAINERS: [&str; 2] = ["app", "proxy"];
const PODS_PER_DEPLOYMENT: u32 = 5;
const N_NAMESPACES: u32 = 40;

/// A cluster in which each pod is replaced at the end of its lifetime. These ends are evenly spread.
#[derive(Clone, Copy, Debug)]
pub(super) struct Cluster {
    pub(super) n_nodes: u32,
    /// The number of nodes whose exporters are targets.
    pub(super) n_scraped_nodes: u32,
    pub(super) pod_lifetime: Millis,
    /// Whether cAdvisor's samples have explicit timestamps.
    pub(super) has_own_timestamps: bool,
    /// Whether values and explicit timestamps advance unevenly, so that they do not compress to almost nothing.
    pub(super) has_jitter: bool,
}

/// A deployment with one replica set.
pub(super) struct Deployment {
    pub(super) namespace: String,
    pub(super) name: String,
    pub(super) replica_set: String,
}

pub(super) struct Pod {
    pub(super) deployment: Deployment,
    pub(super) name: String,
    pub(super) uid: String,
    pub(super) life: Range<Timestamp>,
}

impl Cluster {
    /// Returns a cluster without jitter whose nodes are all scraped.
    pub(super) const fn new(n_nodes: u32, pod_lifetime: Millis) -> Self {
        Self {
            n_nodes,
            n_scraped_nodes: n_nodes,
            pod_lifetime,
            has_own_timestamps: true,
            has_jitter: false,
        }
    }

    pub(super) fn node_name(node: u32) -> String {
        format!("node-{node}")
    }

    pub(super) fn deployments(self) -> impl Iterator<Item = Deployment> {
        (0..self.n_deployments()).map(deployment)
    }

    /// Returns the pods that run on `node` at `at`.
    pub(super) fn pods(self, node: u32, at: Timestamp) -> impl Iterator<Item = Pod> {
        let lifetime = self.pod_lifetime.as_millis();
        (node * PODS_PER_NODE..(node + 1) * PODS_PER_NODE).map(move |place| {
            let offset = (xxh3_64(&place.to_le_bytes()) % lifetime as u64) as i64;
            let started = at.as_millis() - (at.as_millis() + offset).rem_euclid(lifetime);
            let id = xxh3_64(format!("{place} {started}").as_bytes());
            let deployment = deployment(place % self.n_deployments());
            Pod {
                name: format!("{}-{:08x}", deployment.replica_set, id >> 32),
                uid: format!(
                    "{:08x}-{:04x}-4000-8000-{place:012x}",
                    id >> 32,
                    id & 0xffff
                ),
                life: Timestamp::from_millis(started)..Timestamp::from_millis(started + lifetime),
                deployment,
            }
        })
    }

    /// Returns the pods of all nodes at `at`. A pod has the position of the pod that it replaces.
    pub(super) fn all_pods(self, at: Timestamp) -> impl Iterator<Item = Pod> {
        (0..self.n_nodes).flat_map(move |node| self.pods(node, at))
    }

    fn n_deployments(self) -> u32 {
        self.n_nodes * PODS_PER_NODE / PODS_PER_DEPLOYMENT
    }
}

fn deployment(number: u32) -> Deployment {
    Deployment {
        namespace: format!("team-{}", number % N_NAMESPACES),
        name: format!("service-{number}"),
        replica_set: format!(
            "service-{number}-{:09x}",
            xxh3_64(&number.to_be_bytes()) >> 28
        ),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pods_are_replaced_one_after_the_other() {
        let cluster = Cluster::new(1, Millis::from_seconds(100));
        let n_kept = |seconds: i64| {
            let [before, after] =
                [0, seconds * 1000].map(|at| cluster.pods(0, Timestamp::from_millis(at)));
            before.zip(after).filter(|(a, b)| a.name == b.name).count()
        };
        assert_eq!((n_kept(0), n_kept(100)), (30, 0));
        assert!((8..=22).contains(&n_kept(50)));
    }
}
