//! `pleiades tsdb compact`: runs the flushes and compactions of the next hours at once.
use clap::Args;

use super::{Directory, open};
use crate::print;

/// Run all pending flushes and compactions, which the ingester would spread over the next hours.
#[derive(Clone, Debug, Args)]
pub(crate) struct Compact {
    #[command(flatten)]
    directory: Directory,
}

impl Compact {
    pub(super) fn run(&self) -> anyhow::Result<()> {
        let db = open::existing(&self.directory.path)?;
        let compacted = db.compact(open::now())?;
        db.sync()?;
        print(&format!(
            "flushed {} segments, compacted {} blocks",
            compacted.n_segments, compacted.n_blocks
        ));
        Ok(())
    }
}
