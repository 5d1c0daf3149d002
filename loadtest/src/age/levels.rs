//! The resources that must not grow once retention deletes as much as arrives.
use std::{fs, time::Duration};

use anyhow::ensure;
use harness::{TIMEOUT, Wait};
use tokio::time::Instant;

use super::{DAY, installation::Installation};
use crate::{
    table::{Table, format_number},
    usage::Usage,
};

/// The name of each resource, and by how much it may vary besides [`MAX_GROWTH`].
const RESOURCES: [(&str, f64); 4] = [
    ("memory, MiB", 0.0),
    ("open files", 0.0),
    ("Raft state, MiB", 8.0),
    ("start, s", 2.0),
];
/// How many times the maximum of the first half of the readings the second half may reach.
const MAX_GROWTH: f64 = 1.5;
const MIB: f64 = 1024.0 * 1024.0;

/// The readings of the [`RESOURCES`], with their days.
#[derive(Debug, Default)]
pub(super) struct Levels(Vec<(i64, [f64; RESOURCES.len()])>);

impl Levels {
    /// Adds a reading of all members together. It restarts one ingester, and always the same, so that the others grow old.
    pub(super) async fn measure(&mut self, installation: &Installation) -> anyhow::Result<()> {
        let cluster = &installation.cluster;
        installation.wait_for_repair().await?;
        let (mut memory, mut n_files, mut raft) = (0, 0, 0);
        for member in cluster
            .members()?
            .iter()
            .filter(|member| member.is_running())
        {
            memory += Usage::of(member.pid)?.rss_bytes;
            n_files += fs::read_dir(format!("/proc/{}/fd", member.pid))?.count();
        }
        for entry in fs::read_dir(cluster.data("discoverer-0"))? {
            raft += entry?.metadata().map_or(0, |file| file.len());
        }
        let member = cluster.member("ingester-0")?;
        cluster.local(&["stop", &member.id]).await?;
        let began = Instant::now();
        let scrapes = async || {
            ensure!(
                member.api().metric("pleiades_ingester_targets").await? > 0,
                "it has no target"
            );
            Ok(began.elapsed())
        };
        let (_, start): (_, Duration) = tokio::try_join!(
            cluster.start_member(&member.id, TIMEOUT),
            Wait::default().until("the ingester scrapes", scrapes)
        )?;
        self.0.push((
            installation.age() / DAY,
            [
                memory as f64 / MIB,
                n_files as f64,
                raft as f64 / MIB,
                start.as_secs_f64(),
            ],
        ));
        Ok(())
    }

    pub(super) fn table(&self) -> Table {
        let [memory, files, raft, start] = RESOURCES.map(|(name, _)| name);
        let mut table = Table::new(["day", memory, files, raft, start]);
        for (day, values) in &self.0 {
            table.push(
                [day.to_string()]
                    .into_iter()
                    .chain(values.map(format_number)),
            );
        }
        table
    }

    /// Fails if a resource grows. Fewer than six readings show no trend.
    pub(super) fn check(&self) -> anyhow::Result<()> {
        let halves: [&[_]; 2] = self.0.split_at(self.0.len() / 2).into();
        for (index, (name, noise)) in RESOURCES
            .into_iter()
            .enumerate()
            .filter(|_| self.0.len() >= 6)
        {
            let [early, late] = halves.map(|half| {
                half.iter()
                    .map(|(_, values)| values[index])
                    .fold(0.0, f64::max)
            });
            ensure!(
                late <= early * MAX_GROWTH + noise,
                "{name} has grown from {early:.1} to {late:.1}"
            );
        }
        Ok(())
    }
}
