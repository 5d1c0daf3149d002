//! Lets the same code run against one process and against a cluster.
use std::{fs, path::Path};

use anyhow::Context as _;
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

/// Replaces `program` by a copy of `binary`. Running processes keep the old one.
pub(crate) fn install(binary: &Path, program: &Path) -> anyhow::Result<()> {
    let new = program.with_extension("new");
    fs::copy(binary, &new).with_context(|| format!("copy {}", binary.display()))?;
    fs::rename(&new, program).with_context(|| format!("replace {}", program.display()))
}
