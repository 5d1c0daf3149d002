//! A Prometheus that receives all samples by remote write. It refuses what comes out of order.
use std::{
    fs,
    net::SocketAddr,
    path::{Path, PathBuf},
    time::Duration,
};

use anyhow::Context as _;
use tokio::{
    process::Command,
    sync::Mutex,
    time::{Instant, sleep},
};

use super::{
    expectation::{Expectation, Window},
    samples::SampleErrors,
};
use crate::{api, process::Process};

#[derive(Debug)]
pub(super) struct Receiver {
    dir: PathBuf,
    address: SocketAddr,
    process: Mutex<Option<Process>>,
}

impl Receiver {
    /// Starts it in `dir`, and adds it to the file `config`.
    pub(super) async fn start(dir: &Path, config: &Path) -> anyhow::Result<Self> {
        let (dir, address) = (
            dir.join("receiver"),
            runtime::free_listener()?.local_addr()?,
        );
        fs::create_dir_all(&dir)?;
        fs::write(dir.join("prometheus.yml"), "")?;
        fs::write(
            config,
            format!(
                "{}remote_write: [{{url: 'http://{address}/api/v1/write'}}]\n",
                fs::read_to_string(config)?
            ),
        )?;
        let receiver = Self {
            dir,
            address,
            process: Mutex::default(),
        };
        receiver.resume().await.map(|()| receiver)
    }

    pub(super) async fn resume(&self) -> anyhow::Result<()> {
        let mut command = Command::new("prometheus");
        command
            .current_dir(&self.dir)
            .arg(format!("--web.listen-address={}", self.address));
        command.args([
            "--config.file=prometheus.yml",
            "--storage.tsdb.path=data",
            "--web.enable-remote-write-receiver",
        ]);
        *self.process.lock().await = Some(
            Process::start(command, &self.dir.join("log"))
                .context("start prometheus as the receiver")?,
        );
        Ok(())
    }

    pub(super) async fn stop(&self) -> anyhow::Result<()> {
        match self.process.lock().await.take() {
            Some(process) => process.stop().await,
            None => Ok(()),
        }
    }

    /// Returns what it still lacks of `window` after `limit`.
    pub(super) async fn count(
        &self,
        expectations: &[Expectation],
        window: Window,
        limit: Duration,
    ) -> anyhow::Result<SampleErrors> {
        let (client, deadline) = (api::client(self.address)?, Instant::now() + limit);
        loop {
            let found = SampleErrors::find(
                async |query| client.get(&query.path_and_query()).await,
                expectations,
                window,
            )
            .await;
            if found.as_ref().is_ok_and(|errors| errors.total().is_none())
                || Instant::now() > deadline
            {
                return found;
            }
            sleep(Duration::from_secs(5)).await;
        }
    }
}
