//! Metrics of the process, read from /proc at each scrape, under the names of Prometheus' client libraries.
use std::fs;

use prometheus_client::{
    collector::Collector,
    encoding::{DescriptorEncoder, EncodeMetric},
    metrics::{counter::ConstCounter, gauge::ConstGauge, info::Info},
    registry::Registry,
};
use rustix::param::{clock_ticks_per_second, page_size};

use crate::{BuildInfo, PROMETHEUS_VERSION};

/// Returns a registry with the metrics of every process: its version and its use of resources.
pub(crate) fn registry() -> Registry {
    let mut registry = Registry::default();
    registry.register_collector(Box::new(Process));
    registry.register_collector(Box::new(crate::expiry::ExpiryCollector));
    registry.register(
        "pleiades_panics",
        "Panics, each of which is a bug; the log has their places",
        crate::panics::PANICS.clone(),
    );
    let build = BuildInfo::current();
    let version = Info::new(vec![
        ("version", build.version),
        ("revision", build.commit.unwrap_or_default()),
    ]);
    registry.register(
        "pleiades_build",
        "A metric with a constant value of 1, labeled by the version and the commit of this process",
        version,
    );
    // Dashboards and alerts for Prometheus select their targets by this metric. The version is the one whose behaviour
    // Pleiades has.
    let version = Info::new(vec![
        ("version", PROMETHEUS_VERSION.to_owned()),
        ("revision", build.prometheus_revision()),
    ]);
    registry.register(
        "prometheus_build",
        "The version of Prometheus that this process behaves like",
        version,
    );
    registry
}

/// What this process has used so far, and uses now.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct ProcessUsage {
    /// User and system time since the start.
    pub cpu_seconds: f64,
    /// Resident memory.
    pub memory_bytes: u64,
}

impl ProcessUsage {
    /// Returns `None` on systems without `/proc`.
    pub(crate) fn read() -> Option<Self> {
        let stat = Stat::parse(&fs::read_to_string("/proc/self/stat").ok()?, 0.0)?;
        Some(Self {
            cpu_seconds: stat.cpu_seconds,
            memory_bytes: stat.resident_bytes as u64,
        })
    }
}

/// `process_cpu_seconds_total`, `process_resident_memory_bytes`, `process_virtual_memory_bytes`,
/// `process_start_time_seconds`, `process_open_fds`, `process_max_fds` and `process_threads`.
#[derive(Debug)]
struct Process;

impl Collector for Process {
    fn encode(&self, mut encoder: DescriptorEncoder<'_>) -> Result<(), std::fmt::Error> {
        let Some(stat) = Stat::read() else {
            return Ok(());
        };
        let cpu = ConstCounter::new(stat.cpu_seconds);
        cpu.encode(encoder.encode_descriptor(
            "process_cpu_seconds",
            "CPU time of the process, in the kernel and outside",
            None,
            cpu.metric_type(),
        )?)?;
        let gauges = [
            (
                "process_resident_memory_bytes",
                "Memory of the process that is in RAM",
                stat.resident_bytes,
            ),
            (
                "process_virtual_memory_bytes",
                "Address space of the process",
                stat.virtual_bytes,
            ),
            (
                "process_start_time_seconds",
                "When the process began",
                stat.start_seconds,
            ),
            ("process_threads", "Threads of the process", stat.threads),
            ("process_open_fds", "Open files and sockets", open_fds()),
            (
                "process_max_fds",
                "How many files and sockets may be open",
                max_fds(),
            ),
        ];
        for (name, help, value) in gauges {
            let gauge = ConstGauge::new(value);
            gauge.encode(encoder.encode_descriptor(name, help, None, gauge.metric_type())?)?;
        }
        Ok(())
    }
}

/// The content of `/proc/self/stat`.
struct Stat {
    cpu_seconds: f64,
    threads: f64,
    start_seconds: f64,
    virtual_bytes: f64,
    resident_bytes: f64,
}

impl Stat {
    fn read() -> Option<Self> {
        let stat = fs::read_to_string("/proc/self/stat").ok()?;
        let boot = fs::read_to_string("/proc/stat").ok()?;
        let boot_seconds = boot.lines().find_map(|line| line.strip_prefix("btime "))?;
        Self::parse(&stat, boot_seconds.trim().parse().ok()?)
    }

    /// Parses the fields behind the command's name, which may itself contain blanks and parentheses.
    fn parse(stat: &str, boot_seconds: f64) -> Option<Self> {
        let fields: Vec<&str> = stat[stat.rfind(')')? + 1..].split_whitespace().collect();
        // proc(5) numbers fields from 1; the first field here is number 3, the state.
        let field = |number: usize| fields.get(number - 3)?.parse::<f64>().ok();
        let ticks_per_second = clock_ticks_per_second() as f64;
        Some(Self {
            cpu_seconds: (field(14)? + field(15)?) / ticks_per_second,
            threads: field(20)?,
            start_seconds: boot_seconds + field(22)? / ticks_per_second,
            virtual_bytes: field(23)?,
            resident_bytes: field(24)? * page_size() as f64,
        })
    }
}

fn open_fds() -> f64 {
    fs::read_dir("/proc/self/fd").map_or(0.0, |entries| entries.count() as f64)
}

fn max_fds() -> f64 {
    let limits = fs::read_to_string("/proc/self/limits").unwrap_or_default();
    limits
        .lines()
        .find_map(|line| line.strip_prefix("Max open files"))
        .and_then(|rest| rest.split_whitespace().next()?.parse().ok())
        .unwrap_or(0.0)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_name_of_a_command_may_contain_parentheses() {
        let stat = "7 (a) b) S 1 2 3 4 5 6 7 8 9 10 150 50 0 0 20 0 9 0 1000 4096000 100 0";
        let stat = Stat::parse(stat, 1e9).unwrap();
        assert_eq!(stat.cpu_seconds, 200.0 / clock_ticks_per_second() as f64);
        assert_eq!(stat.threads, 9.0);
        assert_eq!(
            stat.start_seconds,
            1e9 + 1000.0 / clock_ticks_per_second() as f64
        );
        assert_eq!(stat.resident_bytes, 100.0 * page_size() as f64);
    }

    #[test]
    fn the_page_has_the_names_that_dashboards_use() {
        let mut page = String::new();
        prometheus_client::encoding::text::encode(&mut page, &registry()).unwrap();
        for name in [
            "process_cpu_seconds_total ",
            "process_open_fds ",
            "pleiades_build_info{",
        ] {
            assert!(page.contains(name), "{name} is not in\n{page}");
        }
    }
}
