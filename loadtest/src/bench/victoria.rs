//! The same workload in a cluster of VictoriaMetrics with two copies, without TLS.
use std::path::Path;

use harness::{Api, Process, command, free_address};

use super::{
    Workload,
    meter::{Meter, System},
};

/// A running cluster, whose processes are killed on drop.
pub(super) struct VictoriaMetrics {
    pub(super) system: System,
    _processes: Vec<Process>,
}

/// Starts `n` storage nodes with the programs in the directory `binaries`.
pub(super) fn start(
    binaries: &Path,
    workload: &Workload,
    n: usize,
) -> anyhow::Result<VictoriaMetrics> {
    let dir = workload.configure(&format!("victoria-metrics-{n}"), "")?;
    let mut processes = Vec::new();
    let mut start = |program: &str, flags: &[&str]| {
        let (address, mut command) = (
            free_address(),
            command(binaries.canonicalize()?.join(program)),
        );
        command
            .current_dir(&dir)
            .args([
                &format!("-httpListenAddr={address}"),
                "-memory.allowedBytes=256MB",
            ])
            .args(flags);
        processes.push(Process::start(
            &mut command,
            &dir.join(format!("{program}-{}.log", processes.len())),
        )?);
        anyhow::Ok(address)
    };

    let [inserts, selects] =
        [(); 2].map(|()| Vec::from_iter((0..n).map(|_| free_address().to_string())));
    for (number, (insert, select)) in inserts.iter().zip(&selects).enumerate() {
        start(
            "vmstorage",
            &[
                &format!("-storageDataPath={number}"),
                &format!("-vminsertAddr={insert}"),
                &format!("-vmselectAddr={select}"),
            ],
        )?;
    }
    let insert = start(
        "vminsert",
        &[
            &format!("-storageNode={}", inserts.join(",")),
            "-replicationFactor=2",
        ],
    )?;
    let select = start(
        "vmselect",
        &[
            &format!("-storageNode={}", selects.join(",")),
            "-dedup.minScrapeInterval=1ms",
            "-search.disableCache",
        ],
    )?;
    start(
        "vmagent",
        &[
            "-promscrape.config=prometheus.yml",
            &format!("-remoteWrite.url=http://{insert}/insert/0/prometheus/api/v1/write"),
        ],
    )?;

    Ok(VictoriaMetrics {
        system: System {
            meter: Meter(processes.iter().map(Process::pid).collect()),
            api: Api::from_url(&format!("http://{select}/select/0/prometheus")),
        },
        _processes: processes,
    })
}
