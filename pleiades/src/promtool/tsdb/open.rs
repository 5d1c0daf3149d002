//! Opens the data directory of an ingester that is not running.
use std::path::{Path, PathBuf};

use anyhow::bail;
use model::Timestamp;
use runtime::{Clock as _, SystemClock};
use tsdb::{Options, Tsdb};

use crate::data_dir::{DataDir, Kind, has_store};

/// Opens the existing store at `path`, which is the directory of an ingester or of `pleiades all`.
pub(super) fn existing(path: &Path) -> anyhow::Result<Tsdb> {
    let folder = folder(path);
    if !has_store(&folder) {
        bail!(
            "open {}: not the data directory of an ingester",
            path.display()
        );
    }
    open(&folder)
}

/// Opens the store at `path`, or creates it.
pub(super) fn or_new(path: &Path) -> anyhow::Result<Tsdb> {
    open(&folder(path))
}

/// Returns the directory of the ingester's store within `path`.
fn folder(path: &Path) -> PathBuf {
    let subdirectory = path.join("ingester");
    if has_store(&subdirectory) {
        subdirectory
    } else {
        path.to_owned()
    }
}

fn open(folder: &Path) -> anyhow::Result<Tsdb> {
    let store = DataDir::new("the data directory", folder).open(Kind::Ingester)?;
    // Retention is the business of the ingester: no command deletes data because of its age.
    let options = Options {
        retention: None,
        retention_bytes: None,
        ..Options::default()
    };
    Ok(Tsdb::open(store, options, now())?)
}

/// Returns the current time.
pub(super) fn now() -> Timestamp {
    SystemClock.now()
}
