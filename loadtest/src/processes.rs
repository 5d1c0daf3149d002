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
    // A child that another thread starts would inherit a file that this process writes, which then cannot be executed for a moment.
    let copied = std::process::Command::new("cp")
        .arg("--")
        .args([binary, new.as_path()])
        .status();
    anyhow::ensure!(
        copied.context("run cp")?.success(),
        "cannot copy {}",
        binary.display()
    );
    fs::rename(&new, program).with_context(|| format!("replace {}", program.display()))
}
