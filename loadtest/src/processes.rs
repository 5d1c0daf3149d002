//! Lets the same code run against one process and against a cluster.
use harness::{Cluster, Process};

/// The processes of a running system.
#[derive(Debug)]
#[expect(clippy::large_enum_variant, reason = "only a few systems run")]
pub(crate) enum Processes {
    Single(Process),
    Cluster(Box<Cluster>),
}

impl Processes {
    pub(crate) fn cluster(&self) -> Option<&Cluster> {
        match self {
            Self::Single(_) => None,
            Self::Cluster(cluster) => Some(cluster),
        }
    }

    pub(crate) fn pids(&self) -> anyhow::Result<Vec<u32>> {
        match self {
            Self::Single(process) => Ok(vec![process.pid()]),
            Self::Cluster(cluster) => cluster.pids(),
        }
    }
}
