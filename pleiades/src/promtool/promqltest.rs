//! `pleiades promqltest`: runs scripts in the test language of Prometheus' PromQL engine.
mod cluster_engine;
mod storage_engine;

use std::{fmt::Write as _, fs, path::PathBuf, process::ExitCode};

use anyhow::Context as _;
use clap::{Args, ValueEnum};
use promql::script::{BuiltinEngine, Engine, Outcome, Verdict, read, run as evaluate};

use crate::promtool::promqltest::{cluster_engine::ClusterEngine, storage_engine::StorageEngine};

/// Arguments of `promqltest`.
#[derive(Debug, Args)]
pub(crate) struct PromqlTest {
    /// The scripts to run.
    #[arg(required = true, value_name = "FILE")]
    files: Vec<PathBuf>,
    /// Where to store the series that the scripts load.
    #[arg(long, value_enum, default_value_t)]
    source: Source,
}

/// Where the loaded series are stored.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, ValueEnum)]
enum Source {
    /// In memory.
    #[default]
    Memory,
    /// In the storage engine, with a temporary directory.
    Tsdb,
    /// On the ingesters of a temporary local cluster.
    Cluster,
}

impl Source {
    /// Returns an engine for this source. Must be called on a thread that may block.
    fn engine(self) -> anyhow::Result<Box<dyn Engine>> {
        Ok(match self {
            Self::Memory => Box::new(BuiltinEngine::default()),
            Self::Tsdb => Box::new(StorageEngine::default()),
            Self::Cluster => Box::new(ClusterEngine::start()?),
        })
    }
}

/// Runs the scripts and prints their results. The exit code is 1 if an evaluation failed or a script cannot be read.
pub(crate) async fn run(args: PromqlTest) -> ExitCode {
    let PromqlTest { files, source } = args;
    // Evaluation and storage block the thread.
    let all = tokio::task::spawn_blocking(move || {
        let engine = match source.engine() {
            Ok(engine) => engine,
            Err(error) => {
                crate::print_error(&format!("{error:#}"));
                return false;
            }
        };
        let mut all_passed = true;
        for file in files {
            match report(&file, &*engine) {
                Ok(report) => {
                    crate::print(report.text.trim_end());
                    all_passed &= report.n_failed == 0;
                }
                Err(error) => {
                    crate::print_error(&format!("{}: {error:#}", file.display()));
                    all_passed = false;
                }
            }
        }
        all_passed
    });
    match all.await {
        Ok(true) => ExitCode::SUCCESS,
        Ok(false) | Err(_) => ExitCode::FAILURE,
    }
}

/// The result of a script.
#[derive(Debug, PartialEq)]
struct Report {
    text: String,
    n_failed: usize,
}

/// Runs a script.
fn report(file: &std::path::Path, engine: &dyn Engine) -> anyhow::Result<Report> {
    let text = fs::read_to_string(file).context("read the script")?;
    let commands = read(&text)?;
    let outcomes = evaluate(&commands, engine);
    let failed: Vec<(&Outcome, &str)> = outcomes
        .iter()
        .filter_map(|outcome| match &outcome.verdict {
            Verdict::Passed => None,
            Verdict::Failed(message) => Some((outcome, message.as_str())),
        })
        .collect();
    let n_failed = failed.len();
    let mut text = format!(
        "{}: {} passed, {n_failed} failed\n",
        file.display(),
        outcomes.len() - n_failed
    );
    for (outcome, message) in failed {
        writeln!(text, "  line {}: {}", outcome.line, outcome.query)?;
        writeln!(text, "    {message}")?;
    }
    Ok(Report { text, n_failed })
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use super::*;

    /// Runs all scripts in `folder` with the storage engine. The tests of `promql` run them in memory.
    #[track_caller]
    fn run_stored(folder: &Path) {
        for file in testdata::files(folder, ".test") {
            let report = report(&file, &StorageEngine::default()).unwrap();
            assert_eq!(report.n_failed, 0, "{}", report.text);
        }
    }

    #[test]
    fn own_scripts_pass_with_the_storage_engine() {
        run_stored(&testdata::own("promql"));
    }

    #[test]
    #[ignore = "needs a corpus: make conformance CORPUS=dir"]
    fn public_scripts_pass_with_the_storage_engine() {
        run_stored(&testdata::corpus("promqltest/public"));
    }

    #[test]
    fn failures_are_reported_with_their_line() {
        let dir = tempfile::tempdir().unwrap();
        let file = dir.path().join("a.test");
        let script = "load 1m\n  x 1 2\n  h {{count:1}}\n\neval instant at 1m x\n  x 3\n\neval instant at 1m x\n  x 2\n";
        fs::write(&file, script).unwrap();
        let printed = |engine: &dyn Engine| {
            let text = report(&file, engine).unwrap().text;
            text.replace(&file.display().to_string(), "FILE")
        };
        expect_test::expect![[r#"
            FILE: 1 passed, 1 failed
              line 5: x
                x at 60.000: expected 3 for {__name__="x"}, got 2
        "#]]
        .assert_eq(&printed(&BuiltinEngine::default()));
        assert_eq!(
            printed(&StorageEngine::default()),
            printed(&BuiltinEngine::default())
        );
    }
}
