//! Compares the public surface of this build with that of each release.
//!
//! `testdata/release/README.md` describes the files.
use std::{collections::BTreeSet, fs, path::PathBuf};

/// Returns the directories of the releases that have a file `name`.
///
/// # Panics
/// Panics if there is none.
pub fn releases_with(name: &str) -> Vec<PathBuf> {
    let entries = crate::own("release").read_dir().expect("list the releases");
    let mut releases: Vec<PathBuf> = entries
        .map(|entry| entry.expect("read a directory entry").path())
        .filter(|release| release.join(name).is_file())
        .collect();
    assert!(!releases.is_empty(), "no release has a file {name}");
    releases.sort();
    releases
}

/// Returns the release whose surface the tests write instead of only comparing it.
pub fn recorded_release() -> Option<String> {
    std::env::var("RECORD_RELEASE").ok()
}

/// Checks that `surface` has every line that any release has in its file `name`.
///
/// # Errors
/// The missing lines.
///
/// # Panics
/// Panics if a file cannot be read or written.
pub fn check_released(name: &str, surface: &BTreeSet<String>) -> Result<(), String> {
    if let Some(release) = recorded_release() {
        let text: String = surface.iter().map(|line| format!("{line}\n")).collect();
        let path = crate::own("release").join(release).join(name);
        fs::write(&path, text).unwrap_or_else(|e| panic!("write {}: {e}", path.display()));
    }
    let mut missing = BTreeSet::new();
    for release in releases_with(name) {
        let text = fs::read_to_string(release.join(name)).expect("read a released surface");
        let lines = text.lines().filter(|line| !surface.contains(*line));
        missing.extend(lines.map(|line| format!("\n  {line}")));
    }
    if missing.is_empty() {
        return Ok(());
    }
    Err(format!(
        "a release has these lines in testdata/release/*/{name}, and users may rely on them (docs/guides/upgrade.md):{}",
        String::from_iter(missing)
    ))
}

/// Like [`check_released`].
///
/// # Panics
/// Panics if a line is missing.
#[track_caller]
pub fn assert_released(name: &str, surface: &BTreeSet<String>) {
    if let Err(missing) = check_released(name, surface) {
        panic!("{missing}");
    }
}
