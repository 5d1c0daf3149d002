//! `pleiades version` and `pleiades completion`.
use std::sync::LazyLock;

use clap::{Args, CommandFactory as _};
use clap_complete::Shell;
use runtime::BuildInfo;

use crate::Cli;

/// The version with the commit, as `--version` prints it.
pub(crate) static NAME: LazyLock<String> = LazyLock::new(|| BuildInfo::current().to_string());

/// Print a script that completes commands and flags in a shell.
///
/// For bash: source <(pleiades completion bash)
#[derive(Debug, Args)]
pub(crate) struct Completion {
    /// The shell.
    shell: Shell,
}

/// Tells all roles the commit that `build.rs` has found.
pub(crate) fn record_commit() {
    if let Some(commit) = option_env!("PLEIADES_COMMIT").filter(|commit| !commit.is_empty()) {
        BuildInfo::set_commit(commit);
    }
}

/// Prints the version.
pub(crate) fn version() {
    crate::print(Cli::command().render_version().trim_end());
}

/// Prints the completion script of a shell.
pub(crate) fn completion(args: &Completion) {
    let mut script = Vec::new();
    clap_complete::generate(args.shell, &mut Cli::command(), "pleiades", &mut script);
    crate::print(String::from_utf8_lossy(&script).trim_end());
}
