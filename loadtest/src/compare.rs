//! Sends the same queries to two Prometheus APIs and compares the results. Values must be equal as strings.

mod difference;
mod queries;

use std::path::PathBuf;

use anyhow::Context as _;
use harness::Api;
use http::Uri;
use model::Millis;

use crate::{duration, print_line};

pub(crate) use self::difference::{EQUAL, distance, verdict};
pub use self::{difference::differences, queries::BUILT_IN};
/// Arguments of `compare`.
#[derive(Clone, Debug, clap::Args)]
pub struct Args {
    /// The URL of the first server.
    #[arg(long)]
    pub left: Uri,
    /// The URL of the second server.
    #[arg(long)]
    pub right: Uri,
    /// A file with a query on each line. Lines that begin with # are skipped. The default is a list of queries for the
    /// series of `loadtest fleet`.
    #[arg(long)]
    pub queries: Option<PathBuf>,
    /// The evaluation time as a Unix timestamp, at which both servers must have all samples.
    #[arg(long)]
    pub time: f64,
    /// The range of range queries, which end at --time.
    #[arg(long, default_value = "10m", value_parser = duration)]
    pub range: Millis,
    /// The step of range queries.
    #[arg(long, default_value = "15s", value_parser = duration)]
    pub step: Millis,
    /// Label to ignore in the comparison. Can be specified multiple times.
    #[arg(long = "without-label")]
    pub without_labels: Vec<String>,
    /// The maximum number of differences to print for each query.
    #[arg(long, default_value_t = 5)]
    pub show: usize,
}

/// Runs all queries and prints the differences. Returns true if there are none.
///
/// # Errors
/// If the queries cannot be read, or a response is not one of a Prometheus API.
pub async fn run(args: Args) -> anyhow::Result<bool> {
    let texts = match &args.queries {
        Some(file) => std::fs::read_to_string(file)
            .with_context(|| format!("read the queries in {}", file.display()))?,
        None => BUILT_IN.to_owned(),
    };
    let (left, right) = (
        Api::from_url(&args.left.to_string()),
        Api::from_url(&args.right.to_string()),
    );
    let (mut n_queries, mut n_different) = (0, 0);
    for query in queries::parse(&texts, args.time, args.range, args.step) {
        let (ours, theirs) = tokio::try_join!(left.answer(&query), right.answer(&query))?;
        let differences = differences(&query, &ours, &theirs, &args.without_labels);
        n_queries += 1;
        if differences.is_empty() {
            continue;
        }
        n_different += 1;
        print_line(&format!("{query}: {} differences", differences.len()));
        for difference in differences.iter().take(args.show) {
            print_line(&format!("  {difference}"));
        }
    }
    print_line(&format!(
        "{n_queries} queries, {n_different} with differences"
    ));
    anyhow::ensure!(n_queries > 0, "there are no queries");
    Ok(n_different == 0)
}
