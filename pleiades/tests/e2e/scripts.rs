//! Runs PromQL scripts on a cluster of real processes.
use std::path::PathBuf;

use futures::{StreamExt as _, stream};

use crate::support::pleiades;

/// Runs `scripts` on a cluster and asserts that all evaluations pass.
async fn run(scripts: &[PathBuf]) {
    let paths = scripts.iter().map(|path| path.to_str().unwrap());
    let args: Vec<&str> = ["promqltest", "--source=cluster"]
        .into_iter()
        .chain(paths)
        .collect();
    let output = pleiades(&args).await;
    let report = String::from_utf8_lossy(&output.stdout);
    let errors = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success(), "{report}{errors}");
    let n_passed = report.matches(" passed, 0 failed").count();
    assert_eq!(n_passed, scripts.len(), "{report}");
}

/// These scripts cover histograms, staleness markers, start timestamps and joins. Running all of them would take minutes.
#[tokio::test(flavor = "multi_thread")]
async fn own_scripts_pass_on_a_cluster() {
    let names = ["info", "native_histograms", "staleness", "start_timestamps"];
    let scripts = names.map(|name| testdata::own(&format!("promql/{name}.test")));
    run(&scripts).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs a corpus: make conformance CORPUS=dir"]
async fn public_scripts_pass_on_a_cluster() {
    // A script mostly waits for its deletions, so several clusters share the scripts.
    let scripts = testdata::files(&testdata::corpus("promqltest/public"), ".test");
    stream::iter(scripts.chunks(1))
        .for_each_concurrent(6, run)
        .await;
}
