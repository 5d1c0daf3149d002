//! Debian's Pushgateway, blackbox exporter and node exporter, which both systems scrape.
use std::{fs, net::SocketAddr, path::Path};

use anyhow::Context as _;
use harness::{Api, Process, free_address};
use serde_json::{Value, json};
use tokio::process::Command;

/// The programs, which must be in `PATH`.
const PROGRAMS: [&str; 3] = [
    "prometheus-pushgateway",
    "prometheus-blackbox-exporter",
    "prometheus-node-exporter",
];

/// The grouping keys of pushes. Without an instance, the gateway exposes an empty one.
pub(super) const PUSH_GROUPS: [&str; 2] = ["job/batch", "job/batch/instance/worker"];

/// The running exporters, which end when this is dropped.
pub(super) struct Exporters {
    addresses: [SocketAddr; 3],
    gateway: Api,
    _processes: Vec<Process>,
}

impl Exporters {
    /// Starts the exporters with their files in `dir`.
    pub(super) fn start(dir: &Path) -> anyhow::Result<Self> {
        let modules = dir.join("blackbox.yml");
        let module = json!({"prober": "http", "http": {"preferred_ip_protocol": "ip4"}});
        fs::write(
            &modules,
            json!({"modules": {"http_2xx": module}}).to_string(),
        )?;
        let flags: [&[&str]; 3] = [
            &["--persistence.file="],
            &[
                &format!("--config.file={}", modules.display()),
                "--timeout-offset=0.8",
            ],
            &[
                "--collector.disable-defaults",
                "--collector.loadavg",
                "--collector.uname",
            ],
        ];

        let (addresses, mut processes) = (PROGRAMS.map(|_| free_address()), Vec::new());
        for ((program, flags), address) in PROGRAMS.into_iter().zip(flags).zip(addresses) {
            let mut command = Command::new(program);
            command
                .args(flags)
                .arg(format!("--web.listen-address={address}"));
            let process = Process::start(&mut command, &dir.join(program));
            processes.push(
                process.with_context(|| format!("the twin needs Debian's package {program}"))?,
            );
        }
        Ok(Self {
            gateway: Api::new(addresses[0]),
            addresses,
            _processes: processes,
        })
    }

    /// Returns their jobs. The blackbox exporter probes `/site` of the mock at `mock`.
    pub(super) fn jobs(&self, mock: SocketAddr) -> [Value; 3] {
        let job = |name: &str, address: SocketAddr| {
            json!({
                "job_name": name,
                "static_configs": [{"targets": [address], "labels": {"station": "exporters"}}],
                "metric_relabel_configs": [{"action": "drop", "source_labels": ["__name__"], "regex": "(go|process|promhttp|pushgateway_http)_.*"}],
            })
        };
        let [gateway, blackbox, node] = self.addresses;
        let (mut gateway, mut probe) = (job("gateway", gateway), job("probe", blackbox));
        gateway["honor_labels"] = true.into();
        probe["metrics_path"] = "/probe".into();
        probe["static_configs"][0]["targets"] = json!([format!("http://{mock}/site")]);
        probe["relabel_configs"] = json!([
            {"source_labels": ["__address__"], "target_label": "__param_target"},
            {"source_labels": ["__param_target"], "target_label": "instance"},
            {"target_label": "__address__", "replacement": blackbox},
        ]);
        [gateway, probe, job("node", node)]
    }

    /// Pushes `value` to `group` of the gateway, or deletes the group.
    pub(super) async fn push(&self, group: &str, value: Option<u32>) -> anyhow::Result<()> {
        let (method, text) = match value {
            Some(value) => (http::Method::PUT, format!("pushed {value}\n")),
            None => (http::Method::DELETE, String::new()),
        };
        let path = format!("/metrics/{group}");
        self.gateway.call(method, &path, &[], text.into()).await?;
        Ok(())
    }
}
