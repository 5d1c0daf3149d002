//! A system, and whether it runs as one process or as a cluster.
use std::fmt;

use super::system::{Installation, System};

/// One column of a benchmark.
#[derive(Debug)]
pub(super) enum Server {
    /// One process.
    Single(Installation),
    /// Three ingesters of Pleiades with two replicas.
    Cluster(Installation),
}

impl Server {
    pub(super) fn system(&self) -> System {
        let (Self::Single(installed) | Self::Cluster(installed)) = self;
        installed.system
    }
}

impl fmt::Display for Server {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Single(installed) => write!(f, "{} {}", installed.system, installed.version),
            Self::Cluster(_) => f.write_str("cluster with two copies"),
        }
    }
}
