//! Lets the same code run against one process and against a cluster.
use std::{fs, path::Path};

use anyhow::Context as _;
use futures::future::try_join_all;
use harness::{Cluster, Process};

/// The processes of a running system.
#[derive(Debug)]
pub(crate) enum Processes {
    Single(Process),
    Cluster(Box<Cluster>),
    /// The programs of a peer.
    Several(Vec<Process>),
}

impl Processes {
    pub(crate) fn cluster(&self) -> Option<&Cluster> {
        match self {
            Self::Single(_) | Self::Several(_) => None,
            Self::Cluster(cluster) => Some(cluster),
        }
    }

    pub(crate) fn pids(&self) -> anyhow::Result<Vec<u32>> {
        match self {
            Self::Single(process) => Ok(vec![process.pid()]),
            Self::Cluster(cluster) => cluster.pids(),
            Self::Several(all) => Ok(all.iter().map(Process::pid).collect()),
        }
    }

    /// Ends all processes in an orderly way.
    pub(crate) async fn stop(self) -> anyhow::Result<()> {
        match self {
            Self::Single(process) => process.stop().await,
            Self::Cluster(cluster) => cluster.stop().await,
            Self::Several(all) => try_join_all(all.into_iter().map(Process::stop))
                .await
                .map(drop),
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
