//! The layout of `--help`: commands in groups, the flags of servers under headings, and an example for each command.
use clap::{Arg, Command, CommandFactory as _};

use crate::Cli;

/// The groups of `pleiades --help`, each with the names of its commands.
const GROUPS: &[(&str, &str)] = &[
    ("Run Pleiades", "demo all local"),
    (
        "Run one role of a cluster",
        "discoverer ingester querier ruler",
    ),
    ("Query and send samples", "query why push promql"),
    ("Check files and rules", "check test backtest promqltest"),
    ("Move from Prometheus and back", "import compare export"),
    ("Manage stored data", "usage backfill archive tsdb"),
    (
        "Operate a cluster",
        "size ring scale test-alert certificates",
    ),
    ("Other commands", "debug completion version"),
];

/// The commands that run roles in their own process.
pub(crate) const SERVERS: [&str; 5] = ["all", "discoverer", "ingester", "querier", "ruler"];

/// The headings of flags, each with the prefixes of its flags. The longest prefix of a flag decides.
pub(crate) const HEADINGS: &[(&str, &str)] = &[
    ("Configuration", "config. operator. teams. enable-feature"),
    ("Storage", "storage. data-dir"),
    ("Archive", "archive."),
    ("Web server and API", "web."),
    (
        "Receiving samples",
        "ha. web.enable-otlp web.enable-remote-write web.remote-write",
    ),
    ("Queries", "query. usage. storage.remote."),
    ("Rules and alerts", "rules. alertmanager."),
    ("Limits", "limits. scrape. memory."),
    ("Running beside another system", "shadow"),
    (
        "Cluster",
        "id zone grpc. raft. cluster. replication-factor discoverer ingester querier ruler",
    ),
    ("Logs and traces", "log. tracing."),
];

/// One command line on each line. It belongs to the command with whose name it begins.
const EXAMPLES: &str = include_str!("help/examples.txt");

/// Returns the definition of the command line, with its help pages laid out.
pub(crate) fn command() -> Command {
    let cli = Cli::command().mut_args(with_heading);
    let template = overview(&cli);
    (cli.help_template(template)).mut_subcommands(|command| lay_out("pleiades", command))
}

/// Returns the examples of the command `path`, such as `pleiades check config`.
pub(crate) fn examples(path: &str) -> impl Iterator<Item = &'static str> {
    EXAMPLES.lines().filter(move |line| {
        let rest = line.strip_prefix(path);
        rest.is_some_and(|rest| rest.is_empty() || rest.starts_with(' '))
    })
}

/// Returns the template of `pleiades --help`, which has the first sentence about each command.
fn overview(cli: &Command) -> String {
    let (header, literal) = (
        cli.get_styles().get_header(),
        cli.get_styles().get_literal(),
    );
    let mut lines = vec!["{about}\n\n{usage-heading} {usage}".to_owned()];
    for (group, names) in GROUPS {
        lines.push(format!("\n{header}{group}:{header:#}"));
        for name in names.split(' ') {
            let about = cli.find_subcommand(name).and_then(Command::get_about);
            let about = about.expect("the groups name commands").to_string();
            let sentence = about.split(". ").next().unwrap_or_default();
            lines.push(format!("  {literal}{name:14}{literal:#}{sentence}"));
        }
    }
    lines
        .push("\n`pleiades help COMMAND` shows the flags of a command, and an example.".to_owned());
    lines.push(format!("\n{header}Options:{header:#}\n{{options}}"));
    lines.join("\n")
}

fn lay_out(parent: &str, mut command: Command) -> Command {
    let path = format!("{parent} {}", command.get_name());
    if command.has_subcommands() {
        return command.mut_subcommands(|subcommand| lay_out(&path, subcommand));
    }
    if SERVERS.contains(&command.get_name()) || path == "pleiades local up" {
        command = command.mut_args(with_heading);
    }
    let header = *command.get_styles().get_header();
    let lines = Vec::from_iter(examples(&path)).join("\n  ");
    command.after_help(format!("{header}Examples:{header:#}\n  {lines}"))
}

fn with_heading(flag: Arg) -> Arg {
    let name = flag.get_long().unwrap_or_default();
    let prefixes = (HEADINGS.iter())
        .flat_map(|(heading, prefixes)| prefixes.split(' ').map(move |prefix| (*heading, prefix)));
    let longest = prefixes
        .filter(|(_, prefix)| name.starts_with(prefix))
        .max_by_key(|(_, prefix)| prefix.len());
    flag.help_heading(longest.map(|(heading, _)| heading))
}

#[cfg(test)]
mod tests {
    use std::ffi::OsString;

    use clap::FromArgMatches as _;

    use super::*;
    use crate::url_flag;

    /// Returns the path and the help page of each command that has no subcommands.
    fn leaves(parent: &str, command: &Command) -> Vec<(String, String)> {
        let path = format!("{parent}{}", command.get_name());
        if !command.has_subcommands() {
            return vec![(path, command.clone().render_help().to_string())];
        }
        let shown = command.get_subcommands().filter(|one| !one.is_hide_set());
        shown
            .flat_map(|one| leaves(&format!("{path} "), one))
            .collect()
    }

    /// Splits `line` as a shell does, up to a redirection. Quotes must enclose whole words.
    fn words(line: &str) -> Vec<OsString> {
        let parts = line.split('\'').enumerate();
        let words = parts.flat_map(|(i, part)| match i % 2 {
            0 => part.split_whitespace().collect(),
            _ => vec![part],
        });
        words
            .take_while(|word| !["<", ">"].contains(word))
            .map(OsString::from)
            .collect()
    }

    #[test]
    fn the_overview_lists_each_command_once() {
        let page = command().render_help().to_string();
        for one in command().get_subcommands().filter(|one| !one.is_hide_set()) {
            let name = one.get_name();
            assert_eq!(page.matches(&format!("\n  {name} ")).count(), 1, "{name}");
        }
    }

    #[test]
    fn each_flag_of_a_server_has_a_heading() {
        let cli = command();
        for server in SERVERS {
            for flag in cli.find_subcommand(server).unwrap().get_arguments() {
                let is_placed = flag.is_hide_set() || flag.get_help_heading().is_some();
                assert!(is_placed, "{server} {}", flag.get_id());
            }
        }
    }

    #[test]
    fn each_command_shows_an_example() {
        for (path, page) in leaves("", &command()) {
            assert!(page.contains(&format!("Examples:\n  {path}")), "{path}");
        }
    }

    #[test]
    fn each_example_parses() {
        for line in EXAMPLES.lines() {
            let args = words(line);
            let matches = url_flag::accept(command(), &args).try_get_matches_from(&args);
            if let Err(error) = matches.and_then(|matches| Cli::from_arg_matches(&matches)) {
                panic!("{line}: {error}");
            }
        }
    }
}
