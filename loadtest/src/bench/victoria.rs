//! Starts the programs of VictoriaMetrics that together scrape, store and evaluate rules. They talk without TLS.
use std::{
    net::SocketAddr,
    path::{Path, PathBuf},
    time::Duration,
};

use harness::{Api, Process, command, free_address};

/// The flags with which VictoriaMetrics scrapes what Prometheus would: it ignores the sections about rules, and takes large pages.
const SCRAPING: [&str; 3] = [
    "-promscrape.config=prometheus.yml",
    "-promscrape.config.strictParse=false",
    "-promscrape.maxScrapeSize=256MB",
];
/// Lets a query count the two copies of a sample once.
const DEDUPLICATION: &str = "-dedup.minScrapeInterval=1ms";

/// The programs of one installation.
pub(super) struct Programs<'p> {
    /// The directory of the binaries. The empty path stands for the PATH.
    binaries: PathBuf,
    /// The directory of `prometheus.yml`, the data and the logs.
    folder: &'p Path,
    /// Further flags of each program.
    flags: &'p [&'p str],
    /// The address of vmalert, if it runs. The API passes requests for rules on to it.
    ruler: SocketAddr,
    /// They are killed on drop.
    pub(super) processes: Vec<Process>,
}

/// The URLs below which an installation has the API of Prometheus.
pub(super) struct Urls {
    read: String,
    write: String,
}

impl Urls {
    pub(super) fn api(&self) -> Api {
        Api::from_url(&self.read)
    }
}

impl<'p> Programs<'p> {
    pub(super) fn new(binaries: PathBuf, folder: &'p Path, flags: &'p [&'p str]) -> Self {
        Self {
            binaries,
            folder,
            flags,
            ruler: free_address(),
            processes: Vec::new(),
        }
    }

    /// Starts the single-node version.
    pub(super) fn start_single(&mut self) -> anyhow::Result<Urls> {
        let (address, ruler) = (free_address(), self.ruler_flag());
        self.start(
            "victoria-metrics",
            address,
            &[&SCRAPING[..], &[&ruler]].concat(),
        )?;
        Ok(Urls {
            read: format!("http://{address}"),
            write: format!("http://{address}"),
        })
    }

    /// Starts `n` storage nodes with two copies, and one each of vmagent, vminsert and vmselect, which gets `query_flags`.
    pub(super) fn start_cluster(&mut self, n: usize, query_flags: &[&str]) -> anyhow::Result<Urls> {
        let [inserts, selects] =
            [(); 2].map(|()| Vec::from_iter((0..n).map(|_| free_address().to_string())));
        for (number, (insert, select)) in inserts.iter().zip(&selects).enumerate() {
            let flags: [&str; _] = [
                &format!("-storageDataPath={number}"),
                &format!("-vminsertAddr={insert}"),
                &format!("-vmselectAddr={select}"),
            ];
            self.start("vmstorage", free_address(), &flags)?;
        }

        let nodes = |addresses: &[String]| format!("-storageNode={}", addresses.join(","));
        let (insert, select) = (free_address(), free_address());
        self.start(
            "vminsert",
            insert,
            &[&nodes(&inserts), "-replicationFactor=2"],
        )?;
        let flags = [&nodes(&selects), &self.ruler_flag(), DEDUPLICATION];
        self.start("vmselect", select, &[&flags, query_flags].concat())?;

        let urls = Urls {
            read: format!("http://{select}/select/0/prometheus"),
            write: format!("http://{insert}/insert/0/prometheus"),
        };
        let receiver = format!("-remoteWrite.url={}/api/v1/write", urls.write);
        self.start(
            "vmagent",
            free_address(),
            &[&SCRAPING[..], &[&receiver]].concat(),
        )?;
        Ok(urls)
    }

    /// Starts vmalert, which evaluates `rule_files` every `interval`.
    pub(super) fn start_ruler(
        &mut self,
        urls: &Urls,
        rule_files: &[PathBuf],
        interval: Duration,
    ) -> anyhow::Result<()> {
        let files = Vec::from_iter(rule_files.iter().map(|file| file.to_string_lossy()));
        let flags = [
            &format!("-rule={}", files.join(",")),
            &format!("-evaluationInterval={}ms", interval.as_millis()),
            &format!("-datasource.url={}", urls.read),
            &format!("-remoteWrite.url={}", urls.write),
            "-notifier.blackhole",
        ];
        self.start("vmalert", self.ruler, &flags)
    }

    fn ruler_flag(&self) -> String {
        format!("-vmalert.proxyURL=http://{}", self.ruler)
    }

    fn start(&mut self, program: &str, address: SocketAddr, flags: &[&str]) -> anyhow::Result<()> {
        let mut command = command(self.binaries.join(program));
        command
            .current_dir(self.folder)
            .arg(format!("-httpListenAddr={address}"))
            .args(self.flags)
            .args(flags);
        let log = self
            .folder
            .join(format!("{program}-{}.log", self.processes.len()));
        self.processes.push(Process::start(&mut command, &log)?);
        Ok(())
    }
}
