//! The data directory into which `create-blocks-from` stores history.
use std::path::Path;

use anyhow::bail;
use model::Series;
use tsdb::{Tsdb, TsdbError};

use super::open;

/// A database, with an account of the samples that it was given.
pub(crate) struct Destination {
    db: Tsdb,
    n_samples: u64,
    n_rejected: u64,
    /// The first rejected sample with the reason.
    first_rejection: Option<String>,
}

impl Destination {
    pub(crate) fn open(path: &Path) -> anyhow::Result<Self> {
        Ok(Self {
            db: open::or_new(path)?,
            n_samples: 0,
            n_rejected: 0,
            first_rejection: None,
        })
    }

    /// Stores `all` durably.
    pub(crate) fn store(&mut self, all: Vec<Series>) -> Result<(), TsdbError> {
        let now = open::now();
        self.db.set_clock(now);
        if let Some(newest) = all.iter().flat_map(Series::points).map(|(at, _)| at).max() {
            self.db.record_unreplicated(newest.min(now))?;
        }
        let n_samples = all.iter().map(Series::n_samples).sum::<usize>();
        let rejected = self.db.store_history(all)?;
        self.n_samples += n_samples as u64;
        self.n_rejected += rejected.n_refused + rejected.n_conflicting;
        self.first_rejection = self.first_rejection.take().or(rejected.first);
        Ok(())
    }

    pub(crate) const fn n_stored(&self) -> u64 {
        self.n_samples - self.n_rejected
    }

    /// Returns the database, or fails if it has rejected any sample.
    pub(crate) fn finish(self) -> anyhow::Result<Tsdb> {
        self.db.compact(open::now())?;
        match self.first_rejection {
            None => Ok(self.db),
            Some(first) => bail!(
                "{} of {} samples were not stored, the first: {first}",
                self.n_rejected,
                self.n_samples
            ),
        }
    }
}
