//! A fleet of targets in one process, to measure and compare scrapers.
mod gaps;
mod layout;
mod number;
mod page;
mod replay;
mod server;
mod value;

use std::{net::SocketAddr, path::PathBuf, sync::Arc};

use anyhow::Context as _;
use model::Millis;

pub use self::{
    page::{Churn, Fleet, Shape},
    server::{Addresses, Server},
};
use crate::{duration, print_line, shutdown_signal};

/// Arguments of `fleet`.
#[derive(Clone, Debug, clap::Args)]
pub struct Args {
    /// The number of targets.
    #[arg(long, default_value_t = 10)]
    pub targets: usize,
    /// The number of series of each target.
    #[arg(long, default_value_t = 1000)]
    pub series: usize,
    /// Recorded pages in the text format, assigned to the targets in turn instead of synthetic series. Their values
    /// change over time.
    #[arg(long, value_delimiter = ',', conflicts_with_all = ["series", "churn", "explicit_timestamps"])]
    pub pages: Vec<PathBuf>,
    /// Address to listen on; port 0 selects a free port. The targets are /t/0/metrics, /t/1/metrics and so on.
    #[arg(long, default_value = "127.0.0.1:9400")]
    pub listen: SocketAddr,
    /// Serve each target as /metrics on its own port. The ports are consecutive, starting with that of --listen.
    #[arg(long)]
    pub ports: bool,
    /// Host name of the targets in service discovery. The default is the host of --listen.
    #[arg(long)]
    pub advertise: Option<String>,
    /// Prefix of the label `instance`, to distinguish several fleets: target-0, target-1 and so on.
    #[arg(long, default_value = "target")]
    pub name: String,
    /// Seed of all values. The same seed, target and time give the same page.
    #[arg(long, default_value_t = 0)]
    pub seed: u64,
    /// The fraction of series that are replaced regularly, from 0 to 1.
    #[arg(long, default_value_t = 0.0)]
    pub churn: f64,
    /// The lifetime of a series that is replaced.
    #[arg(long, default_value = "10m", value_parser = duration)]
    pub interval_churn: Millis,
    /// Write explicit timestamps, so that all scrapers of the fleet store the same samples.
    #[arg(long)]
    pub explicit_timestamps: bool,
    /// The interval to which explicit timestamps are rounded down.
    #[arg(long, default_value = "1s", value_parser = duration)]
    pub grid: Millis,
    /// Compress pages if the scraper accepts gzip.
    #[arg(long)]
    pub gzip: bool,
    /// File to write the targets to, for `file_sd_configs`. The same list is served at /targets, for `http_sd_configs`.
    #[arg(long)]
    pub write_file_sd: Option<PathBuf>,
}

impl Args {
    fn shape(&self) -> anyhow::Result<Shape> {
        anyhow::ensure!(
            (0.0..=1.0).contains(&self.churn),
            "--churn={} is not between 0 and 1",
            self.churn
        );
        for (flag, span) in [
            ("--interval-churn", self.interval_churn),
            ("--grid", self.grid),
        ] {
            anyhow::ensure!(span > Millis::ZERO, "{flag} must not be zero");
        }
        Ok(Shape {
            seed: self.seed,
            targets: self.targets,
            series: self.series,
            churn: Churn {
                fraction: self.churn,
                every: self.interval_churn,
            },
            explicit_grid: self.explicit_timestamps.then_some(self.grid),
        })
    }

    fn fleet(&self) -> anyhow::Result<Fleet> {
        let shape = self.shape()?;
        if self.pages.is_empty() {
            return Ok(Fleet::new(shape));
        }
        let read = |path: &PathBuf| {
            std::fs::read(path).with_context(|| format!("read the page {}", path.display()))
        };
        let pages: Vec<_> = self.pages.iter().map(read).collect::<Result<_, _>>()?;
        Fleet::recorded(shape, &pages).map_err(|(i, error)| {
            let page = self.pages[i].display();
            anyhow::anyhow!("read the page {page}: {error}")
        })
    }
}

/// Serves the fleet until SIGTERM or Ctrl-C.
///
/// # Errors
/// If an argument is invalid, the server cannot listen, or the file cannot be written.
pub async fn run(args: Args) -> anyhow::Result<()> {
    let fleet = Arc::new(args.fleet()?);
    let addresses = if args.ports {
        Addresses::PortPerTarget
    } else {
        Addresses::PathPerTarget
    };
    let server = Server::bind(fleet, args.listen, addresses, args.gzip)
        .await
        .with_context(|| format!("listen on {}", args.listen))?
        .advertised_as(args.advertise)
        .named(args.name);
    if let Some(file) = &args.write_file_sd {
        replace_file(file, &server.targets_json())
            .with_context(|| format!("write the targets to {}", file.display()))?;
    }
    print_line(&format!("listening on {}", server.address()));
    tokio::select! {
        result = server.run() => result.context("serve the fleet"),
        result = shutdown_signal() => result.context("wait for signals"),
    }
}

/// Replaces a file atomically, so that service discovery never reads a part of it.
fn replace_file(file: &std::path::Path, text: &str) -> std::io::Result<()> {
    let new = file.with_extension("new");
    std::fs::write(&new, text)?;
    std::fs::rename(new, file)
}
