//! `--url` for the commands that take their server by position, as those of promtool do.
//!
//! clap cannot tell an optional first argument from the second one when flags stand between them. So the definition depends on
//! the command line: with `--url`, the argument `server` is that flag.
use std::ffi::OsString;

use clap::Command;

/// Returns the form of `cli` that parses `args`.
pub(crate) fn accept(cli: Command, args: &[OsString]) -> Command {
    let texts = args.iter().filter_map(|arg| arg.to_str());
    let mut flags = texts.take_while(|arg| *arg != "--");
    if flags.any(|arg| arg == "--url" || arg.starts_with("--url=")) {
        with_flag(cli)
    } else {
        cli
    }
}

fn with_flag(command: Command) -> Command {
    command.mut_subcommands(with_flag).mut_args(|arg| {
        if arg.get_id() == "server" {
            arg.long("url")
        } else {
            arg
        }
    })
}

#[cfg(test)]
mod tests {
    use clap::{CommandFactory as _, FromArgMatches as _};

    use super::*;
    use crate::Cli;

    fn parsed(line: &str) -> String {
        let args = Vec::from_iter(format!("pleiades {line}").split(' ').map(OsString::from));
        let matches = accept(Cli::command(), &args).try_get_matches_from(&args);
        format!("{:?}", Cli::from_arg_matches(&matches.unwrap()).unwrap())
    }

    #[test]
    fn the_flag_means_the_same_as_the_form_of_promtool() {
        for (promtool, flag) in [
            (
                "query instant a:1 --time 5 up",
                "query instant up --time 5 --url a:1",
            ),
            ("query labels a:1 job", "query labels --url=a:1 job"),
            ("push metrics a:1 b c", "push metrics --url a:1 b c"),
            (
                "push metrics a:1 -- --url",
                "push metrics --url a:1 -- --url",
            ),
            ("debug all a:1", "debug --url a:1 all"),
            (
                "query analyze --server a:1 --type histogram --match b",
                "query analyze --url a:1 --type histogram --match b",
            ),
        ] {
            assert_eq!(parsed(promtool), parsed(flag));
        }
    }
}
