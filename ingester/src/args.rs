//! The command-line flags of the role `ingester`. Each has an environment variable.
use std::{path::PathBuf, time::Duration};

use cluster::{Feature, FeatureArgs, MemberArgs};
use config::parse_size;
use model::{Millis, parse_duration};
use proto::v1::Role;

use crate::{Limits, Settings};

/// Flags of the role `ingester`.
#[derive(Clone, Debug, clap::Args)]
pub struct Args {
    /// Name, addresses and discoverers.
    #[command(flatten)]
    pub member: MemberArgs,
    /// Directory of the data.
    #[arg(long = "data-dir", env = "PLEIADES_DATA_DIR", default_value = "data")]
    pub data_dir: PathBuf,
    /// Join although the data directory belongs to another cluster. Its samples stay, and get no further copies.
    #[arg(long = "cluster.adopt-disk", env = "PLEIADES_CLUSTER_ADOPT_DISK")]
    pub adopt_disk: bool,
    /// How long to retain samples; 0 retains them forever.
    #[arg(long = "storage.tsdb.retention.time", env = "PLEIADES_STORAGE_TSDB_RETENTION_TIME", default_value = "15d", value_parser = duration)]
    pub retention_time: Millis,
    /// Maximum size of the stored samples, such as 512MB; 0 sets no limit.
    #[arg(long = "storage.tsdb.retention.size", env = "PLEIADES_STORAGE_TSDB_RETENTION_SIZE", default_value = "0", value_parser = parse_size)]
    pub retention_size: u64,
    /// How often scraped samples are synced to disk, so that they survive a crash of the machine; 0s syncs after each
    /// scrape. Pushed samples are always synced before they are acknowledged.
    #[arg(long = "storage.sync-interval", env = "PLEIADES_STORAGE_SYNC_INTERVAL", default_value = "1s", value_parser = duration)]
    pub sync_interval: Millis,
    /// How often two hours of samples are verified and compared with other replicas; 0s turns this off.
    #[arg(long = "storage.scrub-interval", env = "PLEIADES_STORAGE_SCRUB_INTERVAL", default_value = "1h", value_parser = duration)]
    pub scrub_interval: Millis,
    /// Fail scrapes with a body of this size or more, even if the job's body_size_limit is higher or not set.
    #[arg(long = "scrape.max-body-size", env = "PLEIADES_SCRAPE_MAX_BODY_SIZE", default_value = "256MB", value_parser = parse_size)]
    pub max_body_size: u64,
    /// Limits for new series.
    #[command(flatten)]
    pub limits: Limits,
    /// Features that are not stable yet.
    #[command(flatten)]
    pub features: FeatureArgs,
}

fn duration(text: &str) -> Result<Millis, String> {
    parse_duration(text).map_err(|error| error.to_string())
}

impl From<Args> for Settings {
    fn from(args: Args) -> Self {
        Self {
            member: args.member.settings(Role::Ingester),
            retention: Some(args.retention_time).filter(|time| *time > Millis::ZERO),
            retention_bytes: Some(args.retention_size).filter(|size| *size > 0),
            sync_interval: args.sync_interval.to_std(),
            scrub_interval: Some(args.scrub_interval.to_std()).filter(|time| !time.is_zero()),
            max_body_size: args.max_body_size,
            limits: args.limits,
            exemplar_storage: args.features.has(Feature::ExemplarStorage),
            start_timestamps: args.features.has(Feature::StStorage),
            extra_scrape_metrics: args.features.has(Feature::ExtraScrapeMetrics),
            type_and_unit_labels: args.features.has(Feature::TypeAndUnitLabels),
            snapshot_dir: args.data_dir.join("snapshots"),
            snapshot_subdir: "",
            is_only_ingester: false,
            adopt_disk: args.adopt_disk,
            grace: Duration::from_secs(10),
        }
    }
}

#[cfg(test)]
mod tests {
    use clap::Parser;

    use super::*;

    #[derive(clap::Parser)]
    struct Cli {
        #[command(flatten)]
        args: Args,
    }

    #[test]
    fn flags_become_settings() {
        use clap::CommandFactory as _;
        Cli::command().debug_assert();
        let line = "ingester --id ingester-0 --discoverers a:1,b:1 --storage.tsdb.retention.size 1GB --storage.tsdb.retention.time 0s";
        let settings = Settings::from(Cli::parse_from(line.split(' ')).args);
        assert_eq!(settings.member.discoverers, ["a:1", "b:1"]);
        assert_eq!(settings.member.identity.grpc, "0.0.0.0:9095");
        assert_eq!(settings.retention, None);
        assert_eq!(settings.retention_bytes, Some(1 << 30));
        assert_eq!(settings.sync_interval, Duration::from_secs(1));
    }
}
