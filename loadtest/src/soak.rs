//! Runs a server under series churn and checks that its memory stays flat.
use std::{
    net::SocketAddr,
    path::{Path, PathBuf},
    sync::Arc,
    time::Duration,
};

use anyhow::bail;
use harness::{Process, ServerCommand};
use model::Millis;
use tokio::process::Command;

use crate::{
    duration,
    fleet::{Addresses, Churn, Fleet, Server, Shape},
    print_line,
    usage::Usage,
};

/// The accepted growth of memory from the first to the second half of the time after the warm-up, as a fraction.
const FLAT: f64 = 0.1;
const MINUTE: Duration = Duration::from_secs(60);

/// Arguments of `soak`.
#[derive(Clone, Debug, clap::Args)]
pub struct Args {
    /// The pleiades binary, which is run as `pleiades all`.
    #[arg(long, default_value = "bin/pleiades")]
    pub pleiades: PathBuf,
    /// How long to run the server.
    #[arg(long, default_value = "30m", value_parser = duration)]
    pub duration: Millis,
    /// The time after which memory should be flat.
    #[arg(long, default_value = "10m", value_parser = duration)]
    pub warm_up: Millis,
    /// The number of targets.
    #[arg(long, default_value_t = 100)]
    pub targets: usize,
    /// The number of series of each target.
    #[arg(long, default_value_t = 1000)]
    pub series: usize,
    /// The fraction of series that are replaced each minute, from 0 to 1.
    #[arg(long, default_value_t = 0.1)]
    pub churn: f64,
    /// The scrape interval.
    #[arg(long, default_value = "10s", value_parser = duration)]
    pub interval: Millis,
    /// The address on which the server listens.
    #[arg(long, default_value = "127.0.0.1:9490")]
    pub listen: SocketAddr,
    /// An empty directory for the data of the server.
    #[arg(long)]
    pub data_dir: PathBuf,
}

/// Runs the server. Returns true if its memory stayed flat.
///
/// # Errors
/// If the fleet or the server cannot be started, or if one of them ends.
pub async fn run(args: Args) -> anyhow::Result<bool> {
    let fleet = Arc::new(Fleet::new(Shape {
        seed: 1,
        targets: args.targets,
        series: args.series,
        churn: Churn {
            fraction: args.churn,
            every: Millis::from_seconds(60),
        },
        explicit_grid: None,
    }));
    let any = SocketAddr::from(([127, 0, 0, 1], 0));
    let pages = Server::bind(fleet, any, Addresses::PathPerTarget, false).await?;
    std::fs::create_dir_all(&args.data_dir)?;
    let (targets, config) = (
        args.data_dir.join("targets.json"),
        args.data_dir.join("prometheus.yml"),
    );
    std::fs::write(&targets, pages.targets_json())?;
    let text = format!(
        "global: {{scrape_interval: {0}, scrape_timeout: {0}}}\n\
         scrape_configs: [{{job_name: fleet, file_sd_configs: [{{files: [targets.json]}}]}}]\n",
        format_args!("{}ms", args.interval.as_millis())
    );
    std::fs::write(&config, text)?;
    let data = args.data_dir.join("data");
    let server = ServerCommand::pleiades(Command::new(&args.pleiades), &config, &data);
    let (mut server, _) = server.listen_on(args.listen).start().await?;
    print_line(&format!(
        "{} series, {:.0} of them replaced each minute; minute, resident memory, disk usage",
        args.targets * args.series,
        args.churn * (args.targets * args.series) as f64
    ));
    let resident = tokio::select! {
        resident = watch(&args, &mut server) => resident?,
        result = pages.run() => bail!("the fleet ended: {result:?}"),
    };
    server.kill().await?;
    Ok(is_flat(&resident, args.warm_up.to_std()))
}

/// Returns the resident memory at the end of each minute, in bytes.
async fn watch(args: &Args, server: &mut Process) -> anyhow::Result<Vec<u64>> {
    let n_minutes = args.duration.to_std().as_secs() / MINUTE.as_secs();
    let mut resident = Vec::new();
    for minute in 1..=n_minutes {
        tokio::time::sleep(MINUTE).await;
        server.check_running()?;
        let n_resident = Usage::of(server.pid())?.rss_bytes;
        let n_stored = disk_bytes(&args.data_dir.join("data"));
        let mib = |bytes: u64| bytes as f64 / f64::from(1 << 20);
        print_line(&format!(
            "{minute:3} {:8.1} MiB {:8.1} MiB",
            mib(n_resident),
            mib(n_stored)
        ));
        resident.push(n_resident);
    }
    Ok(resident)
}

/// Returns the total size of all files in a directory, which may change meanwhile.
fn disk_bytes(path: &Path) -> u64 {
    let entries = std::fs::read_dir(path).into_iter().flatten().flatten();
    let size = |entry: std::fs::DirEntry| match entry.metadata() {
        Ok(found) if found.is_dir() => disk_bytes(&entry.path()),
        Ok(found) => found.len(),
        // The file was deleted after the directory was read.
        Err(_) => 0,
    };
    entries.map(size).sum()
}

/// Returns true if memory stays flat after the warm-up.
///
/// Memory rises and falls with flushes and evictions, so the means of the first and the second half are compared.
fn is_flat(resident: &[u64], warm_up: Duration) -> bool {
    let warm = (warm_up.as_secs() / MINUTE.as_secs()) as usize;
    let resident = resident.get(warm..).unwrap_or_default();
    let (before, after) = resident.split_at(resident.len() / 2);
    if before.is_empty() {
        print_line("the run is too short to judge its memory");
        return false;
    }
    let mean = |minutes: &[u64]| minutes.iter().sum::<u64>() as f64 / minutes.len() as f64;
    let growth = mean(after) / mean(before) - 1.0;
    let word = if growth <= FLAT { "flat" } else { "not flat" };
    let (first, half, last) = (warm + 1, warm + before.len(), warm + resident.len());
    print_line(&format!(
        "memory is {word}: {:+.1} % from the mean of minutes {first} to {half} to that of {} to {last}",
        growth * 100.0,
        half + 1
    ));
    growth <= FLAT
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn memory_that_grows_after_the_warm_up_is_not_flat() {
        let minutes = |n: u64| Duration::from_secs(60 * n);
        assert!(is_flat(&[10, 50, 90, 110, 100, 115], minutes(2)));
        assert!(!is_flat(&[10, 50, 90, 110, 115, 110], minutes(2)));
        assert!(!is_flat(&[10, 50, 90], minutes(2)));
    }
}
