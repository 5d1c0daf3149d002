//! Tools for tests and benchmarks of monitoring systems: targets to scrape, and a comparison of query results.
//!
//! ```text
//! fleet    many targets whose samples are a function of (seed, target, time)
//! hostile  targets that misbehave: they hang, send endless or invalid pages
//! soak     runs a server under series churn and reports its memory
//! compare  sends the same queries to two Prometheus APIs and reports differences
//! chaos    injects faults into a local cluster under load and checks that no sample is lost
//! age      lets a local cluster live through months of operation and accidents, by a stepped clock
//! twin     puts Prometheus and Pleiades through the same edits and failures, and compares series, alerts and notifications
//! simulate measures the work of the leading discoverer in a very large cluster
//! attack   sends hostile input to a local cluster under load and checks that only the sender suffers
//! bench    gives several systems the same work in turn and compares their costs
//! ```

pub mod age;
pub mod attack;
pub mod bench;
mod bucket;
pub mod chaos;
pub mod compare;
pub mod fleet;
mod fleet_process;
pub mod hostile;
mod processes;
mod series;
pub mod simulate;
pub mod soak;
mod table;
pub mod twin;
mod usage;

use std::{
    io::{self, Write as _},
    path::{Path, PathBuf},
};

use model::{Timestamp, parse_duration as duration};
use runtime::{Clock as _, SystemClock};

/// Prints a line to standard output and ignores a closed pipe.
fn print_line(line: &str) {
    let _ = writeln!(io::stdout(), "{line}");
}

/// Waits for SIGTERM or Ctrl-C.
///
/// # Errors
/// If the signal handlers cannot be installed.
async fn shutdown_signal() -> io::Result<()> {
    use tokio::signal::unix::{SignalKind, signal};
    let mut terminate = signal(SignalKind::terminate())?;
    tokio::select! {
        _ = terminate.recv() => Ok(()),
        result = tokio::signal::ctrl_c() => result,
    }
}

/// Returns the current time.
fn now() -> Timestamp {
    SystemClock.now()
}

/// Returns the pleiades binary: `path`, or the one in the directory of this program.
fn pleiades_binary(path: Option<&Path>) -> io::Result<PathBuf> {
    match path {
        Some(path) => Ok(path.to_owned()),
        None => Ok(std::env::current_exe()?.with_file_name("pleiades")),
    }
}
