//! The settings of an ingester.
use std::{path::PathBuf, time::Duration};

use cluster::MemberSettings;
use model::Millis;

use crate::Limits;

/// The settings of an ingester.
#[derive(Clone, Debug)]
pub struct Settings {
    /// Its name, its addresses, and the discoverers.
    pub member: MemberSettings,
    /// Whether the cluster never has another ingester, as in `pleiades all`.
    pub is_only_ingester: bool,
    /// Whether a disk that belongs to another cluster joins this one. Otherwise the ingester ends with an error.
    pub adopt_disk: bool,
    /// How long samples are kept; `None` keeps them forever.
    pub retention: Option<Millis>,
    /// The maximum size of stored samples in bytes; `None` sets no limit.
    pub retention_bytes: Option<u64>,
    /// How often scraped rows are made durable; zero syncs each row when it is appended.
    pub sync_interval: Duration,
    /// How often two hours of rows are compared with other replicas; `None` never compares them.
    pub scrub_interval: Option<Duration>,
    /// Pages of this many bytes or more fail the scrape, whatever the job allows.
    pub max_body_size: u64,
    /// The limits for new series.
    pub limits: Limits,
    /// Whether exemplars are stored.
    pub exemplar_storage: bool,
    /// Whether the start timestamps of scraped samples are stored.
    pub start_timestamps: bool,
    /// Whether scraped series get the labels `__type__` and `__unit__`.
    pub type_and_unit_labels: bool,
    /// Whether all jobs have the series of `extra_scrape_metrics`.
    pub extra_scrape_metrics: bool,
    /// The directory of snapshots. A snapshot is written to `<snapshot_dir>/<name>/<snapshot_subdir>`.
    pub snapshot_dir: PathBuf,
    /// The directory of this store within a snapshot; empty if the snapshot consists of this store alone.
    pub snapshot_subdir: &'static str,
    /// How long tasks may take to end after shutdown.
    pub grace: Duration,
}

/// Features of scraping that are enabled by flags.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct ScrapeFeatures {
    /// Store exemplars.
    pub(crate) exemplars: bool,
    /// Store the start timestamps of samples.
    pub(crate) start_timestamps: bool,
    /// Add the labels `__type__` and `__unit__` to series.
    pub(crate) type_and_unit_labels: bool,
    pub(crate) extra_scrape_metrics: bool,
}
