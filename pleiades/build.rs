//! Passes the commit of the sources to the program, as `PLEIADES_COMMIT`.
//!
//! A build without the repository, such as that of the container image, sets this variable itself. Debug builds do not ask git,
//! since each commit would recompile the program and its tests.
use std::{env, path::Path, process::Command};

fn main() {
    println!("cargo::rerun-if-env-changed=PLEIADES_COMMIT");
    let is_release = env::var("PROFILE").is_ok_and(|profile| profile == "release");
    // Unpacked sources may lie within another repository.
    if env::var_os("PLEIADES_COMMIT").is_some() || !is_release || !Path::new("../.git").exists() {
        return;
    }
    // A repository without commits has no log, and cargo takes a missing file for a changed one in every build.
    let Some(commit) = rev_parse(["--short=8", "HEAD"]) else {
        return;
    };
    println!("cargo::rustc-env=PLEIADES_COMMIT={commit}");
    // Every commit and checkout appends to this log.
    if let Some(log) = rev_parse(["--git-path", "logs/HEAD"]) {
        println!("cargo::rerun-if-changed={log}");
    }
}

/// Returns what `git rev-parse` prints, unless it fails or git is not installed.
fn rev_parse(arguments: [&str; 2]) -> Option<String> {
    let output = Command::new("git")
        .arg("rev-parse")
        .args(arguments)
        .output();
    let output = output.ok().filter(|output| output.status.success())?;
    Some(String::from_utf8_lossy(&output.stdout).trim().to_owned())
}
