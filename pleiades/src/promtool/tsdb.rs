//! `pleiades tsdb`: promtool's commands for the data directory of an ingester that is not running.
//!
//! What promtool calls a block is a UTC day here. Each command opens the directory as the ingester does, and fails if it
//! is in use or is not a data directory.
mod analyze;
mod backfill;
mod compact;
mod days;
mod destination;
mod dump;
mod open;
mod rules;
mod verify;

pub(crate) use destination::Destination;

use std::path::PathBuf;

use clap::{Args, Subcommand};

/// Inspects and changes data directories.
#[derive(Debug, Subcommand)]
pub(crate) enum Command {
    /// Store the samples of a file in a data directory.
    #[command(name = "create-blocks-from")]
    CreateBlocksFrom(CreateBlocksFrom),
    /// List the stored days, with the columns of `promtool tsdb list`.
    List(days::List),
    /// Dump series and samples.
    Dump(dump::Dump),
    /// Dump floats as `create-blocks-from openmetrics` reads them, without native histograms and staleness markers.
    DumpOpenmetrics(dump::Selected),
    /// Show which metrics and labels have the most series on a day, and which change most.
    Analyze(analyze::Analyze),
    /// Run all pending flushes and compactions, which the ingester would spread over the next hours.
    Compact(compact::Compact),
    /// Read all data and check its consistency. Fails if anything is corrupt, missing or contradictory.
    Verify(verify::Verify),
}

/// Arguments of `create-blocks-from`.
#[derive(Debug, Args)]
pub(crate) struct CreateBlocksFrom {
    /// Print times as dates, and sizes with units.
    #[arg(short = 'r', long, global = true)]
    human_readable: bool,
    /// Print no table of the stored days afterwards.
    #[arg(short, long, global = true)]
    quiet: bool,
    /// Has no effect, since each block is a day.
    #[arg(long = "max-block-duration", global = true, hide = true)]
    _max_block_duration: Option<String>,
    #[command(subcommand)]
    source: Source,
}

#[derive(Debug, Subcommand)]
enum Source {
    /// Read a file in the OpenMetrics format.
    Openmetrics(backfill::OpenMetrics),
    /// Evaluate recording rules on any server with Prometheus' API. Rules do not see the results of each other.
    Rules(rules::Rules),
}

/// The data directory argument.
#[derive(Clone, Debug, Args)]
pub(crate) struct Directory {
    /// The data directory of an ingester, or that of `pleiades all`.
    #[arg(value_name = "db path", default_value = "data/")]
    path: PathBuf,
}

/// Runs a command.
pub(crate) async fn run(command: Command) -> anyhow::Result<()> {
    match command {
        Command::CreateBlocksFrom(args) => {
            let db = match args.source {
                Source::Openmetrics(source) => source.run()?,
                Source::Rules(source) => {
                    tokio::task::spawn_blocking(move || source.run()).await??
                }
            };
            if args.quiet {
                Ok(())
            } else {
                days::print(&db, args.human_readable)
            }
        }
        Command::List(args) => args.run(),
        Command::Dump(args) => args.run(),
        Command::DumpOpenmetrics(args) => args.dump_open_metrics(),
        Command::Analyze(args) => args.run(),
        Command::Compact(args) => args.run(),
        Command::Verify(args) => verify::verify(&args),
    }
}
