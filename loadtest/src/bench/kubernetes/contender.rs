//! The systems that can do the work of an installation: those of one program, and those that are put together from several.
use std::{
    fmt, fs,
    path::{Path, PathBuf},
};

use super::trial::{Trial, start};
use crate::{
    bench::{receiver::Receiver, server::Server, system::Installation, victoria::Programs},
    processes::Processes,
};

/// As many as a cluster of Pleiades has ingesters.
const N_STORAGE_NODES: usize = 3;

/// One column of the benchmark.
#[derive(Debug)]
pub(super) enum Contender {
    /// Prometheus or Pleiades.
    Server(Server),
    /// Two servers of Prometheus with the same configuration, of which the first answers queries.
    Pair(Installation),
    /// VictoriaMetrics with vmalert.
    Victoria(Installation),
    /// Its cluster version with two copies, and vmalert.
    VictoriaCluster,
}

impl Contender {
    /// Starts the system in the empty directory `folder`.
    pub(super) async fn start(&self, trial: &Trial<'_>, folder: &Path) -> anyhow::Result<Receiver> {
        let rule_files = trial.workload.write_rules(folder)?;
        let config = (trial.exporters.config(trial.interval.into(), &rule_files)).to_string();
        let mut programs = Programs::new(PathBuf::new(), folder, &[]);
        let client = match self {
            Self::Server(server) => return start(server, folder, &config).await,
            Self::Pair(installed) => {
                let command = |name| {
                    let folder = installed.prepare(&folder.join(name), &config)?;
                    anyhow::Ok(installed.command(&folder))
                };
                let (first, client) = command("first")?.start().await?;
                let (second, _) = command("second")?.start().await?;
                programs.processes = vec![first, second];
                client
            }
            Self::Victoria(_) | Self::VictoriaCluster => {
                fs::write(folder.join("prometheus.yml"), config)?;
                let urls = match self {
                    Self::VictoriaCluster => programs.start_cluster(N_STORAGE_NODES, &[])?,
                    _ => programs.start_single()?,
                };
                programs.start_ruler(&urls, &rule_files, trial.interval)?;
                urls.api()
            }
        };
        Ok(Receiver {
            name: self.to_string(),
            client,
            data: folder.to_owned(),
            processes: Processes::Several(programs.processes),
        })
    }
}

impl fmt::Display for Contender {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Server(server) => server.fmt(f),
            Self::Pair(installed) => {
                write!(f, "pair of {} {}", installed.system, installed.version)
            }
            Self::Victoria(installed) => {
                write!(f, "{} {} with vmalert", installed.system, installed.version)
            }
            Self::VictoriaCluster => f.write_str("cluster of victoria-metrics"),
        }
    }
}
