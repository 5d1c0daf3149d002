//! Generates `docs/reference/commands.md` from the help texts. The page describes each flag once.
use std::{ffi::OsStr, path::Path};

use clap::{Arg, Command};

use crate::help::{self, HEADINGS, SERVERS};

const INTRODUCTION: &str = "# Commands and flags

`UPDATE_EXPECT=1 cargo test -p pleiades reference` generates this page from the help texts. The flags of a command apply to its
subcommands. [flags.md](flags.md) says what `pleiades all` does with the other flags of Prometheus.
";
const SERVER_FLAGS: &str = "[the flags of servers](#flags-of-servers)";
const COLUMNS: [&str; 5] = ["argument", "servers", "default", "variable", "meaning"];

/// The cells of [`COLUMNS`].
type Row = [String; 5];

fn escaped(text: Option<impl ToString>) -> String {
    let text = text.map(|text| text.to_string()).unwrap_or_default();
    text.replace('|', "\\|").replace('<', "&lt;")
}

fn row(argument: &Arg) -> Row {
    let code = |text: &OsStr| format!("`{}`", text.display());
    let name = match argument.get_long() {
        Some(long) => format!("`--{long}`"),
        None => format!("`{}`", argument.get_id().as_str().to_uppercase()),
    };
    let defaults = argument
        .get_default_values()
        .iter()
        .filter(|value| !value.is_empty());
    let default = Vec::from_iter(defaults.map(|value| code(value))).join(", ");
    let variable = argument.get_env().map(code).unwrap_or_default();
    let mut meaning = escaped(argument.get_help());
    let values = argument.get_possible_values();
    let shown = values.iter().filter(|value| !value.is_hide_set());
    let values = Vec::from_iter(shown.map(|value| format!("`{}`", value.get_name())));
    if values.first().is_some_and(|first| first != "`true`") {
        meaning += &format!(". One of {}", values.join(", "));
    }
    [name, String::new(), default, variable, meaning]
}

/// Returns a table without its empty columns.
fn table(rows: &[Row]) -> String {
    if rows.is_empty() {
        return String::new();
    }
    let is_used = |i: &usize| rows.iter().any(|row| !row[*i].is_empty());
    let used = Vec::from_iter((0..COLUMNS.len()).filter(is_used));
    let line = |row: &Row| {
        let cells = Vec::from_iter(used.iter().map(|i| row[*i].as_str()));
        format!("| {} |\n", cells.join(" | "))
    };
    let (head, rule) = (line(&COLUMNS.map(str::to_owned)), "|---".repeat(used.len()));
    format!(
        "\n{head}{rule}|\n{}",
        String::from_iter(rows.iter().map(line))
    )
}

/// Returns the visible arguments of `command` that it does not inherit from `parent`.
fn own_arguments<'a>(parent: &Command, command: &'a Command) -> Vec<&'a Arg> {
    let is_inherited = |argument: &Arg| {
        (parent.get_arguments())
            .any(|other| other.is_global_set() && other.get_id() == argument.get_id())
    };
    let shown = command
        .get_arguments()
        .filter(|a| !a.is_hide_set() && a.get_id() != "help");
    shown.filter(|argument| !is_inherited(argument)).collect()
}

/// The rows that the page has so far, each with a link to its section.
#[derive(Default)]
struct Described(Vec<(Row, String)>);

impl Described {
    /// Returns the section with the flags of all servers.
    fn servers(&mut self, cli: &Command) -> String {
        let mut text = "\n## Flags of servers\n\nThe column \"servers\" names the commands that have the flag. In it, \"all\" is `pleiades all`, \"roles\" are the other four servers, and \"any\" is each of the five.\n".to_owned();
        for (heading, _) in HEADINGS {
            let mut flags: Vec<(Row, Vec<&str>)> = Vec::new();
            for server in SERVERS {
                let own = own_arguments(cli, cli.find_subcommand(server).unwrap()).into_iter();
                for new in own
                    .filter(|flag| flag.get_help_heading() == Some(heading))
                    .map(row)
                {
                    match flags.iter_mut().find(|(known, _)| *known == new) {
                        Some((_, servers)) => servers.push(server),
                        None => flags.push((new, vec![server])),
                    }
                }
            }
            let link = format!("[{heading}](#{})", heading.to_lowercase().replace(' ', "-"));
            let mut rows = Vec::new();
            for (mut row, servers) in flags {
                self.0.push((row.clone(), link.clone()));
                row[1] = match servers {
                    _ if servers == SERVERS => "any".to_owned(),
                    _ if servers == SERVERS[1..] => "roles".to_owned(),
                    _ => servers.join(", "),
                };
                rows.push(row);
            }
            if !rows.is_empty() {
                text += &format!("\n### {heading}\n{}", table(&rows));
            }
        }
        text
    }

    /// Returns the table of the command `path`, and links for the flags that other sections describe.
    fn arguments(&mut self, path: &str, arguments: Vec<&Arg>) -> String {
        let (mut rows, mut shared) = (Vec::new(), Vec::new());
        for argument in arguments {
            let new = row(argument);
            match self.0.iter().find(|(known, _)| *known == new) {
                Some((_, link)) if !argument.is_positional() => shared.push((link.clone(), new)),
                _ => rows.push(new),
            }
        }
        let mut text = table(&rows);
        shared.sort();
        for flags in shared.chunk_by(|a, b| a.0 == b.0) {
            let names = Vec::from_iter(flags.iter().map(|(_, row)| row[0].as_str()));
            text += &format!("\n{}: see {}.\n", names.join(", "), flags[0].0);
        }
        let link = format!("[{path}](#{})", path.replace(' ', "-"));
        self.0
            .extend(rows.into_iter().map(|row| (row, link.clone())));
        text
    }

    /// Returns the section of `command`, and those of its subcommands.
    fn command(&mut self, path: &str, parent: &Command, command: &Command) -> String {
        let mut text = format!("\n## {path}\n\n{}.\n", escaped(command.get_about()));
        if !command.has_subcommands() {
            let examples = Vec::from_iter(help::examples(path)).join("\n");
            text += &format!("\n```sh\n{examples}\n```\n");
        }
        if SERVERS.contains(&command.get_name()) {
            text += &format!("\nSee {SERVER_FLAGS}.\n");
        } else {
            text += &self.arguments(path, own_arguments(parent, command));
        }
        for subcommand in command.get_subcommands() {
            let name = subcommand.get_name();
            if name != "help" && !subcommand.is_hide_set() {
                text += &self.command(&format!("{path} {name}"), command, subcommand);
            }
        }
        text
    }
}

#[test]
fn the_reference_has_all_commands_and_flags() {
    let mut cli = help::command();
    cli.build();
    let mut described = Described::default();
    let servers = described.servers(&cli);
    let commands = described.command("pleiades", &Command::default(), &cli);
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("../docs/reference/commands.md");
    expect_test::expect_file![path].assert_eq(&format!("{INTRODUCTION}{servers}{commands}"));
}
