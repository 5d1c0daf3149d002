//! Finds the programs that tests start. A test fails without its program, and is never skipped.
use std::{env, iter, path::PathBuf};

/// Returns the path of the foreign program `name` in `bin/` of the repository or in `PATH`.
///
/// # Panics
/// Panics if it is not installed.
pub fn program(name: &str) -> PathBuf {
    let path = env::var_os("PATH").unwrap_or_default();
    let directories = iter::once(crate::own("../bin")).chain(env::split_paths(&path));
    directories
        .map(|directory| directory.join(name))
        .find(|file| file.is_file())
        .unwrap_or_else(|| panic!("{name} is not installed: see docs/internals/testing.md"))
}

/// Returns the path of the workspace's binary `name`.
///
/// It is in the directory that `TESTED_BINARIES` names, so that unoptimized tests can start optimized programs. By default, it is the one
/// that cargo has built with the test.
///
/// # Panics
/// Panics if it does not exist.
pub fn binary(name: &str) -> PathBuf {
    let path = match env::var_os("TESTED_BINARIES") {
        Some(directory) => PathBuf::from(directory).join(name),
        None => {
            let mut test = env::current_exe().expect("find the running test");
            test.pop();
            test.with_file_name(name)
        }
    };
    assert!(
        path.is_file(),
        "{} is missing: run `cargo build -p {name}`, or correct TESTED_BINARIES",
        path.display()
    );
    path
}
