//! What some tests need of the machine. Without it, they fail in CI and are reported as skipped elsewhere.
use std::{
    env,
    fs::OpenOptions,
    io::Write as _,
    iter,
    path::PathBuf,
    process::{Command, Stdio},
};

/// Returns the path of the program `name` in `bin/` of the repository or in `PATH`.
pub fn program(name: &str) -> Option<PathBuf> {
    let path = env::var_os("PATH").unwrap_or_default();
    let directories = iter::once(crate::own("../bin")).chain(env::split_paths(&path));
    directories
        .map(|directory| directory.join(name))
        .find(|file| file.is_file())
}

/// Returns true if [`program`] finds `name`. Otherwise the calling test counts as skipped and must return.
///
/// # Panics
/// Panics in CI if the program is missing.
pub fn has_program(name: &str) -> bool {
    require(program(name).is_some(), &format!("{name} is not installed"))
}

/// Returns true if a process may mount file systems in a user namespace. Otherwise the calling test counts as skipped
/// and must return.
///
/// # Panics
/// Panics in CI if it may not.
pub fn has_user_namespaces() -> bool {
    let mounted = Command::new("unshare")
        .args(["-rm", "mount", "-t", "tmpfs", "tmpfs"])
        .arg(env::temp_dir())
        .stderr(Stdio::null())
        .status();
    require(
        mounted.is_ok_and(|status| status.success()),
        "this machine does not permit mounts in a user namespace",
    )
}

/// Returns true if the variable `CI` is set, as CI services do.
pub fn is_ci() -> bool {
    env::var("CI").is_ok_and(|value| !["", "0", "false"].contains(&value.as_str()))
}

fn require(is_met: bool, reason: &str) -> bool {
    if is_met {
        return true;
    }
    assert!(!is_ci(), "{reason}, and no test may be skipped in CI");
    let thread = std::thread::current();
    let line = format!("skipped {}: {reason}\n", thread.name().unwrap_or("a test"));
    // The test harness hides the output of `eprintln!` for tests that pass.
    let _ = std::io::stderr().write_all(line.as_bytes());
    // `make test` lists this file at its end.
    if let Some(list) = env::var_os("SKIPPED_TESTS") {
        let list = OpenOptions::new().append(true).open(list);
        let written = list.and_then(|mut list| list.write_all(line.as_bytes()));
        written.expect("append to the file that SKIPPED_TESTS names");
    }
    false
}
