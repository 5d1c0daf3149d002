//! Turns a command line of Prometheus into one of `pleiades all`. `docs/reference/flags.md` lists what becomes of each flag.
mod table;
#[cfg(test)]
mod tests;

use std::ffi::OsString;

use clap::{Arg, CommandFactory as _, ValueEnum as _};
use cluster::Feature;

use self::table::{COUNTS, FEATURES, FLAGS, Meaning, UNKNOWN_FEATURE};
use crate::Cli;

/// The arguments of this process, without those that only Prometheus has.
#[derive(Debug, Default)]
pub(crate) struct CommandLine {
    pub(crate) args: Vec<OsString>,
    /// The flags and features that were removed, with the reasons.
    pub(crate) without_effect: Vec<(String, &'static str)>,
}

/// Translates `args` if their command is `all`.
///
/// # Errors
/// The reason why a flag is refused.
pub(crate) fn translate(args: Vec<OsString>) -> Result<CommandLine, String> {
    let mut line = CommandLine::default();
    let mut rest = args.into_iter();
    line.args.extend(rest.next());
    // Each flag before the command has a value.
    let mut is_value = false;
    for arg in rest.by_ref() {
        let text = arg.to_string_lossy().into_owned();
        line.args.push(arg);
        match text.as_str() {
            _ if is_value => is_value = false,
            "all" => return line.with_flags(rest),
            flag if flag.starts_with('-') => {
                refuse_flag_of_all(flag)?;
                is_value = !flag.contains('=');
            }
            _ => break,
        }
    }
    line.args.extend(rest);
    Ok(line)
}

/// Refuses a flag of `all` that stands before any command, as in a command line of Prometheus.
fn refuse_flag_of_all(flag: &str) -> Result<(), String> {
    let name = flag
        .trim_start_matches('-')
        .split('=')
        .next()
        .unwrap_or_default();
    let cli = Cli::command();
    let all = cli.find_subcommand("all").expect("the command exists");
    if all.get_arguments().any(|arg| arg.get_long() == Some(name)) {
        return Err(format!(
            "--{name} must follow a command. To run Pleiades in one process, as Prometheus runs: pleiades all --{name} …"
        ));
    }
    Ok(())
}

impl CommandLine {
    fn with_flags(mut self, mut rest: impl Iterator<Item = OsString>) -> Result<Self, String> {
        let cli = Cli::command();
        let all = cli.find_subcommand("all").expect("the command exists");
        let own = |name: &str| all.get_arguments().find(|arg| arg.get_long() == Some(name));
        while let Some(arg) = rest.next() {
            let Some(flag) = arg.to_str().and_then(|text| text.strip_prefix("--")) else {
                self.args.push(arg);
                continue;
            };
            let (name, inline) = flag
                .split_once('=')
                .map_or((flag, None), |(name, value)| (name, Some(value)));
            let mut value = || {
                let next = || Some(rest.next()?.to_string_lossy().into_owned());
                (inline.map(str::to_owned).or_else(next))
                    .ok_or_else(|| format!("expected argument for flag '--{name}'"))
            };
            let negated = name.strip_prefix("no-");
            match (name, find(FLAGS, negated.unwrap_or(name))) {
                ("version", _) => {
                    self.args.truncate(1);
                    self.args.push(arg);
                    break;
                }
                ("help-long", _) => self.args.push("--help".into()),
                ("enable-feature", _) => {
                    value()?.split(',').try_for_each(|one| self.feature(one))?
                }
                _ if COUNTS.contains(&name) => self.count(name, &value()?),
                (_, Some(Meaning::Refused(_))) if negated.is_some() => {}
                (_, Some(meaning)) => {
                    if matches!(meaning, Meaning::IgnoredValue(_)) {
                        value()?;
                    }
                    self.apply(format!("--{name}"), meaning)?;
                }
                _ => match negated.and_then(own) {
                    Some(switch) if is_on_by_default(switch) => {
                        self.args
                            .push(format!("--{}=false", &name["no-".len()..]).into());
                    }
                    Some(switch) if !switch.get_action().takes_values() => {}
                    _ => self.args.push(arg),
                },
            }
        }
        Ok(self)
    }

    fn feature(&mut self, name: &str) -> Result<(), String> {
        let flag = format!("--enable-feature={name}");
        if Feature::from_str(name, false).is_ok() {
            self.args.push(flag.into());
        } else if !name.is_empty() {
            self.apply(flag, find(FEATURES, name).unwrap_or(UNKNOWN_FEATURE))?;
        }
        Ok(())
    }

    /// Prometheus reads whole numbers as floats, and Helm writes large ones so: `5e+07`.
    fn count(&mut self, name: &str, value: &str) {
        let number = value
            .parse()
            .ok()
            .filter(|n: &f64| n.fract() == 0.0 && value.contains(['e', 'E', '.']));
        let value = number.map_or_else(|| value.to_owned(), |n| n.to_string());
        self.args.push(format!("--{name}={value}").into());
    }

    fn apply(&mut self, flag: String, meaning: Meaning) -> Result<(), String> {
        match meaning {
            Meaning::Refused(reason) => return Err(format!("{flag} is refused: {reason}")),
            Meaning::Implies(other) => self.args.push(other.into()),
            Meaning::Given => {}
            Meaning::Ignored(reason) | Meaning::IgnoredValue(reason) => {
                if !self.without_effect.iter().any(|(known, _)| *known == flag) {
                    self.without_effect.push((flag, reason));
                }
            }
        }
        Ok(())
    }
}

fn is_on_by_default(switch: &Arg) -> bool {
    switch
        .get_default_values()
        .iter()
        .any(|value| value == "true")
}

fn find(table: &[(&[&str], Meaning)], name: &str) -> Option<Meaning> {
    let row = table.iter().find(|(names, _)| names.contains(&name));
    row.map(|(_, meaning)| *meaning)
}
