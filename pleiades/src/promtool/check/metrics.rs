//! `pleiades check metrics`: lints metrics in the text format and counts their series.
//!
//! Source: `CheckMetrics` in Prometheus, `cmd/promtool/main.go`.
mod cardinality;
mod family;
mod lint;

use std::io;

use anyhow::{Context as _, ensure};
use model::NameValidation;

/// Read a metrics page from standard input, and warn of names, types and help texts that break conventions.
#[derive(Debug, clap::Args)]
pub(crate) struct Metrics {
    /// Also print how many series each metric has.
    #[arg(long)]
    extended: bool,
    /// What to warn of: all or none.
    #[arg(long, default_value = "all")]
    lint: String,
}

/// The exit code if there are only lint errors.
const LINT_ERROR: u8 = 3;

/// Checks the metrics in `input`, prints the result and returns the exit code.
pub(super) fn run(args: &Metrics, input: impl io::Read) -> u8 {
    check(args, input).unwrap_or_else(|error| {
        crate::print_error(&format!("{error:#}"));
        1
    })
}

fn check(args: &Metrics, mut input: impl io::Read) -> anyhow::Result<u8> {
    let lints = args.lint != "none";
    ensure!(
        args.extended || lints,
        "error: at least one of --extended or linting must be enabled\n\
         Use --extended for cardinality analysis, or remove --lint=none to enable linting"
    );
    let (mut page, mut exit_code) = (Vec::new(), 0);
    let read = input.read_to_end(&mut page);
    read.context("error while reading standard input")?;
    if lints {
        let families =
            family::read(&page, NameValidation::Legacy).context("error while linting")?;
        for lint::Problem { metric, text } in lint::problems(&families) {
            crate::print_error(&format!("{metric} {text}"));
            exit_code = LINT_ERROR;
        }
    }
    if args.extended {
        let families = family::read(&page, NameValidation::Utf8);
        let families = families.context("error while parsing text to metric families")?;
        crate::print(cardinality::table(&families).trim_end_matches('\n'));
    }
    Ok(exit_code)
}
