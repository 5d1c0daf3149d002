//! `pleiades tsdb verify`: checks the consistency of all stored data.
use std::path::PathBuf;

use anyhow::bail;
use clap::Args;

use super::open;
use crate::print;

/// Read all data and check its consistency. Fails if anything is corrupt, missing or contradictory.
#[derive(Clone, Debug, Args)]
pub(crate) struct Verify {
    /// The data directory of an ingester, or that of `pleiades all`.
    #[arg(long = "data-dir", env = "PLEIADES_DATA_DIR", default_value = "data")]
    data_dir: PathBuf,
}

/// Verifies a data directory and prints the problems that it finds.
pub(super) fn verify(args: &Verify) -> anyhow::Result<()> {
    let db = open::existing(&args.data_dir)?;
    let verified = db.verify()?;
    for problem in &verified.problems {
        print(problem);
    }
    print(&format!(
        "{} rows, {} segments and blocks with {} columns, {} series in indexes, {} in memory",
        verified.n_rows,
        verified.n_blocks,
        verified.n_columns,
        verified.n_indexed,
        verified.n_active
    ));
    match verified.problems.len() {
        0 => Ok(()),
        n => bail!("{}: {n} problems", args.data_dir.display()),
    }
}
