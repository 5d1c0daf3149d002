//! Data directories of processes that do not run.
use std::path::Path;

use harness::{ShiftedClock, command, run};
use tempfile::TempDir;
use tokio::process::Command;

use super::{binary, now, pleiades};

/// Returns a directory with the files of a tar `archive`.
pub(crate) async fn unpack(archive: &Path) -> TempDir {
    let dir = tempfile::tempdir().unwrap();
    let mut unpack = command("tar");
    unpack.arg("-xf").arg(archive).arg("-C").arg(dir.path());
    run(&mut unpack).await.unwrap();
    dir
}

/// Returns the problems that `tsdb verify` finds in the data directory `data`.
pub(crate) async fn problems(data: &Path) -> Vec<String> {
    let verified = pleiades(&["tsdb", "verify", "--data-dir", &data.display().to_string()]).await;
    let mut lines = Vec::from_iter(
        String::from_utf8_lossy(&verified.stdout)
            .lines()
            .map(str::to_owned),
    );
    // The last line has the totals.
    lines.pop();
    assert_eq!(verified.status.success(), lines.is_empty(), "{verified:?}");
    lines
}

/// Returns the sorted samples of the data directory `data`.
pub(crate) async fn stored_samples(data: &Path) -> Vec<String> {
    let dumped = pleiades(&["tsdb", "dump", &data.display().to_string()]).await;
    assert!(dumped.status.success(), "{dumped:?}");
    let lines = std::str::from_utf8(&dumped.stdout).unwrap().lines();
    let mut samples: Vec<_> = lines.map(str::to_owned).collect();
    samples.sort_unstable();
    samples
}

/// Asserts that the data directory `data` is undamaged and has exactly the sorted samples `expected`.
pub(crate) async fn assert_samples(data: &Path, expected: &[impl AsRef<str>]) {
    assert_eq!(problems(data).await, [""; 0]);
    // The dumps of earlier releases have a NaN in the place of each deleted sample.
    let mut expected: Vec<&str> = expected.iter().map(AsRef::as_ref).collect();
    expected.retain(|line| !(line.contains(r#"__name__="doomed""#) && line.contains("} NaN ")));
    assert_same_samples(&stored_samples(data).await, &expected);
}

/// Asserts that two sorted lists of samples are equal, and shows only their first difference.
pub(crate) fn assert_same_samples(found: &[String], expected: &[impl AsRef<str>]) {
    let mut pairs = found.iter().zip(expected.iter().map(AsRef::as_ref));
    assert_eq!(pairs.find(|(have, wanted)| have != wanted), None);
    assert_eq!(found.len(), expected.len());
}

/// Returns a command for `pleiades` whose wall clock starts at `seconds`.
pub(crate) async fn pleiades_at(seconds: i64, dir: &Path) -> Command {
    let clock = ShiftedClock::new(dir, seconds - now() as i64).await;
    clock.unwrap().command(binary())
}
