//! `pleiades test rules`: promtool's unit tests, with its output and exit codes.
//!
//! Source: Prometheus, `cmd/promtool/unittest.go`.
mod case;
mod junit;
mod notation;

use std::{
    fs,
    path::{Path, PathBuf},
    process::ExitCode,
};

use config::rule_tests::TestFile;
use model::{Millis, regex::Regex};

use self::junit::Suite;
use crate::{print, print_error};

/// The arguments of `test`.
#[derive(Debug, clap::Args)]
pub(crate) struct Test {
    /// Also write the results to this file, in the XML of `JUnit`.
    #[arg(long, global = true, value_name = "FILE")]
    junit: Option<PathBuf>,
    #[command(subcommand)]
    subject: Subject,
}

#[derive(Debug, clap::Subcommand)]
enum Subject {
    /// Evaluate rules over made-up series, and compare their alerts and results with the expected ones.
    Rules(Settings),
}

#[derive(Debug, clap::Args)]
struct Settings {
    /// Files with tests.
    #[arg(required = true)]
    files: Vec<PathBuf>,
    /// Run only the tests whose names have a match of this regular expression. May be repeated.
    #[arg(long, value_name = "REGEX", value_parser = |text: &str| Regex::new(&format!(".*(?:{text}).*")))]
    run: Vec<Regex>,
    /// Print all series after each test.
    #[arg(long)]
    debug: bool,
    /// Show only the labels and annotations in which alerts differ.
    #[arg(long)]
    diff: bool,
    /// Accept fields in rule files that a server would refuse as unknown.
    #[arg(long)]
    ignore_unknown_fields: bool,
    /// Feature flags of PromQL.
    #[command(flatten)]
    features: cluster::FeatureArgs,
}

pub(crate) fn run(
    Test {
        junit,
        subject: Subject::Rules(settings),
    }: &Test,
) -> ExitCode {
    let (mut suites, mut code) = (Vec::new(), ExitCode::SUCCESS);
    for path in &settings.files {
        let suite = Suite {
            name: path.display().to_string(),
            outcome: run_file(path, settings),
        };
        let errors = suite.errors();
        if errors.is_empty() {
            print("  SUCCESS");
        } else {
            print_error("  FAILED:");
            code = ExitCode::FAILURE;
        }
        for error in errors {
            print_error(error);
            print("");
        }
        print("");
        suites.push(suite);
    }
    if let Some(path) = junit
        && let Err(error) = fs::write(path, junit::xml(&suites))
    {
        print_error(&format!(
            "failed to write JUnit XML: {}: {error}",
            path.display()
        ));
        return ExitCode::FAILURE;
    }
    code
}

/// Returns the name and the failures of each test.
fn run_file(path: &Path, settings: &Settings) -> Result<Vec<(String, Vec<String>)>, String> {
    let in_file = |error: &dyn ToString| format!("{}: {}", path.display(), error.to_string());
    let text = config::read_text(path).map_err(|error| in_file(&error))?;
    let (mut file, unmatched) =
        TestFile::parse(&text, path.parent().unwrap_or(path)).map_err(|error| in_file(&error))?;
    unmatched
        .iter()
        .for_each(|pattern| print_error(&format!("  WARNING: no file match pattern {pattern}")));
    if file.evaluation_interval == Millis::ZERO {
        file.evaluation_interval = Millis::from_seconds(60);
    }
    let order = &file.group_eval_order;
    if let Some((_, name)) = order
        .iter()
        .enumerate()
        .find(|(index, name)| order[..*index].contains(name))
    {
        return Err(format!("group name repeated in evaluation order: {name}"));
    }
    let groups = file.groups(
        settings.ignore_unknown_fields,
        &cluster::parse_context(settings.features.language()),
    );
    let groups = groups.and_then(|mut all| {
        all.iter_mut().for_each(|group| group.interval = None);
        rules::convert(
            &all,
            file.evaluation_interval,
            Millis::ZERO,
            rules::AlertTiming::default(),
        )
        .map_err(|error| vec![error.to_string()])
    });
    let chosen = file.tests.iter().enumerate().filter(|(_, test)| {
        settings.run.is_empty() || settings.run.iter().any(|regex| regex.is_match(&test.name))
    });
    Ok(Vec::from_iter(chosen.map(|(index, test)| {
        let name = if test.name.is_empty() {
            format!("unnamed#{index}")
        } else {
            test.name.clone()
        };
        if settings.debug {
            print_error(&format!("DEBUG: Starting test {name}"));
        }
        let failures = match &groups {
            Ok(groups) => {
                case::run(&file, test, groups, settings).unwrap_or_else(|error| vec![error])
            }
            Err(errors) => errors.clone(),
        };
        (name, failures)
    })))
}
