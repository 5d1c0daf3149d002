//! Scripts in Prometheus' test language, run by this crate's engine.
use std::{fmt::Write, fs, path::Path};

use promql::script::{BuiltinEngine, Verdict, read, run};

/// Runs all scripts in `folder` and returns the number of their evaluations, all of which must pass.
#[track_caller]
fn run_all(folder: &Path) -> usize {
    let (mut n_passed, mut failures) = (0, String::new());
    for file in testdata::files(folder, ".test") {
        let file_name = file.display();
        let commands = read(&fs::read_to_string(&file).unwrap());
        let commands = commands.unwrap_or_else(|e| panic!("{file_name}: {e}"));
        for outcome in run(&commands, &BuiltinEngine::default()) {
            match outcome.verdict {
                Verdict::Passed => n_passed += 1,
                Verdict::Failed(message) => {
                    writeln!(failures, "{file_name}:{}: {}", outcome.line, outcome.query).unwrap();
                    writeln!(failures, "    {message}").unwrap();
                }
            }
        }
    }
    assert!(failures.is_empty(), "\n{failures}");
    n_passed
}

#[test]
fn own_scripts_pass() {
    run_all(&testdata::own("promql"));
}

#[test]
#[ignore = "needs a corpus: make conformance CORPUS=dir"]
fn public_scripts_pass() {
    assert_eq!(run_all(&testdata::corpus("promqltest/public")), 1640);
}
