//! Measures Thanos on the same samples and the same slow bucket: a store gateway and a querier, with their defaults.
use std::{
    fs,
    net::SocketAddr,
    path::{Path, PathBuf},
    time::Duration,
};

use anyhow::ensure;
use harness::{Api, Process, Wait, free_address};
use serde_json::{Value, json};

use super::{
    super::{
        panels::Panel,
        server,
        trial::{Answer, Trial, ask},
    },
    MEBIBYTE, peak_mebibytes,
};
use crate::{
    bench::{receiver::Receiver, server::Server, system::Installation},
    bucket::SlowBucket,
    compare::verdict,
    processes::Processes,
    table::{Costs, format_number},
    usage::{cpu_seconds_of_ended_children, disk_bytes},
};

/// How long a query or a start may take.
const TIMEOUT: Duration = Duration::from_secs(1800);

/// A binary of Thanos, and the directory of its bucket.
pub(super) struct Thanos {
    pub(super) binary: PathBuf,
    pub(super) folder: PathBuf,
}

impl Thanos {
    /// Exports the history of `trial` into the bucket, where Thanos compacts and downsamples it.
    pub(super) async fn fill(
        &self,
        pleiades: &Installation,
        trial: &Trial<'_>,
    ) -> anyhow::Result<Costs> {
        let source = server::start(&Server::Single(pleiades.clone()), trial.work).await?;
        let mut export = harness::command(pleiades.binary());
        export.args(["export", "--url", source.client.url()]);
        harness::run(export.arg(&self.folder)).await?;
        source.stop().await?;
        for block in fs::read_dir(&self.folder)? {
            let path = block?.path().join("meta.json");
            if path.exists() {
                let mut meta: Value = serde_json::from_slice(&fs::read(&path)?)?;
                meta["thanos"] = json!({"labels": {"source": "bench"}, "source": "sidecar"});
                fs::write(path, meta.to_string())?;
            }
        }
        let before = cpu_seconds_of_ended_children()?;
        let store = json!({"type": "FILESYSTEM", "config": {"directory": self.folder}});
        let mut compact = harness::command(&self.binary);
        compact.args(["compact", "--consistency-delay=0s", "--delete-delay=0s"]);
        compact.arg(format!("--objstore.config={store}"));
        compact.arg(format!("--http-address={}", free_address()));
        harness::run(compact.arg("--data-dir").arg(trial.work.join("compactor"))).await?;
        let n_samples = trial.workload.n_samples() as f64;
        Ok(vec![
            (
                "CPU s of Thanos to compact",
                cpu_seconds_of_ended_children()? - before,
            ),
            (
                "bytes / sample in its bucket",
                disk_bytes(&self.folder)? as f64 / n_samples,
            ),
        ])
    }

    /// Asks new processes for `panel` twice, and returns the cells of a table. Downsampled answers may differ from the `local` one.
    pub(super) async fn read(
        &self,
        work: &Path,
        bucket: &SlowBucket,
        (panel, local): (&Panel, &Answer),
        is_downsampled: bool,
    ) -> anyhow::Result<Vec<(&'static str, String)>> {
        let config = json!({"type": "S3", "config": {
            "bucket": "bucket", "endpoint": bucket.address(), "region": "any", "insecure": true,
            "access_key": "any", "secret_key": "any",
        }});
        let address = free_address();
        let flags = [
            format!("--objstore.config={config}"),
            format!("--data-dir={}", work.join("store").display()),
        ];
        let store = self.start("store", address, &flags, work).await?;
        let mut flags = vec![
            format!("--endpoint={address}"),
            format!("--query.timeout={}s", TIMEOUT.as_secs()),
        ];
        flags.extend(is_downsampled.then(|| "--query.auto-downsampling".to_owned()));
        let querier = self.start("query", free_address(), &flags, work).await?;
        let has_store = async || {
            let stores = querier.client.data("/api/v1/stores").await?;
            ensure!(stores["store"][0]["labelSets"][0].is_object(), "{stores}");
            Ok(())
        };
        let wait = Wait::default();
        wait.until("the querier knows the store", has_store).await?;

        bucket.take_traffic();
        let cold = ask(&querier, panel).await?;
        let (n_requests, _, n_bytes) = bucket.take_traffic();
        let warm = ask(&querier, panel).await?;
        let costs = [
            ("cold, ms", cold.millis),
            ("warm, ms", warm.millis),
            ("requests", n_requests as f64),
            ("downloaded, MiB", n_bytes as f64 / MEBIBYTE),
            ("peak memory of the store, MiB", peak_mebibytes(&store)?),
            ("of the querier", peak_mebibytes(&querier)?),
        ];
        querier.stop().await?;
        store.stop().await?;
        let cells = costs.map(|(name, n)| (name, format_number(n))).into_iter();
        let result = ("result", verdict(&cold.body, &local.body));
        Ok(cells.chain([result]).collect())
    }

    async fn start(
        &self,
        role: &str,
        grpc: SocketAddr,
        flags: &[String],
        work: &Path,
    ) -> anyhow::Result<Receiver> {
        let (http, mut command) = (free_address(), harness::command(&self.binary));
        command.args([role, "--grpc-grace-period=0s"]).args(flags);
        command.args([
            format!("--http-address={http}"),
            format!("--grpc-address={grpc}"),
        ]);
        let mut process = Process::start(&mut command, &work.join(format!("thanos-{role}.log")))?;
        let client = Api::new(http).with_timeout(TIMEOUT);
        let is_ready = async || client.body("/-/ready").await;
        (process.wait_until(Wait::at_most(TIMEOUT), "it is ready", is_ready)).await?;
        Ok(Receiver {
            name: format!("thanos {role}"),
            client,
            data: work.join(role),
            processes: Processes::Single(process),
        })
    }
}
