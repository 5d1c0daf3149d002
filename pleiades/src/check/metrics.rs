//! `pleiades check metrics`: lints metrics in the text format and counts their series.
//!
//! Source: `CheckMetrics` in Prometheus, `cmd/promtool/main.go`.
mod cardinality;
mod family;
mod lint;

use std::io;

use model::NameValidation;

/// Read a metrics page from standard input, and warn of names, types and help texts that break conventions.
///
/// For example: pleiades check metrics --extended < page.txt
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
pub(super) fn run(args: &Metrics, mut input: impl io::Read) -> u8 {
    let lints = args.lint != "none";
    if !args.extended && !lints {
        crate::print_error("error: at least one of --extended or linting must be enabled");
        crate::print_error(
            "Use --extended for cardinality analysis, or remove --lint=none to enable linting",
        );
        return 1;
    }
    let mut page = Vec::new();
    if let Err(error) = input.read_to_end(&mut page) {
        crate::print_error(&format!("error while reading standard input: {error}"));
        return 1;
    }
    let mut exit_code = 0;
    if lints {
        match family::read(&page, NameValidation::Legacy) {
            Err(error) => {
                crate::print_error(&format!("error while linting: {error}"));
                return 1;
            }
            Ok(families) => {
                for lint::Problem { metric, text } in lint::problems(&families) {
                    crate::print_error(&format!("{metric} {text}"));
                    exit_code = LINT_ERROR;
                }
            }
        }
    }
    if args.extended {
        match family::read(&page, NameValidation::Utf8) {
            Err(error) => {
                crate::print_error(&format!(
                    "error while parsing text to metric families: {error}"
                ));
                return 1;
            }
            Ok(families) => crate::print(cardinality::table(&families).trim_end_matches('\n')),
        }
    }
    exit_code
}
