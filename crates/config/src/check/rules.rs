//! The checks of rule files.
//!
//! Source: `CheckRules` in Prometheus, `cmd/promtool/main.go`.
use std::path::Path;

use model::{Labels, NameValidation, quote::quote};

use super::{CheckOptions, Report};
use crate::{ParseContext, RuleGroup, UnreadDocument, absent_own_metrics, read_text, rules};

/// Checks rule files.
pub fn check_rules(
    paths: &[impl AsRef<Path>],
    options: &CheckOptions,
    context: &ParseContext<'_>,
) -> Report {
    let paths = paths.iter().map(|path| path.as_ref().display().to_string());
    let paths: Vec<String> = paths.collect();
    let mut report = Report::default();
    check_files(&paths, NameValidation::Utf8, options, context, &mut report);
    report
}

/// Checks a rule file that was read from standard input.
pub fn check_rules_text(text: &str, options: &CheckOptions, context: &ParseContext<'_>) -> Report {
    let mut report = Report::default();
    report.out("Checking standard input");
    check_content(
        "",
        text,
        NameValidation::Utf8,
        options,
        context,
        &mut report,
    );
    report
}

/// Checks the rule files at `paths`.
pub(super) fn check_files(
    paths: &[String],
    names: NameValidation,
    options: &CheckOptions,
    context: &ParseContext<'_>,
    report: &mut Report,
) {
    for path in paths {
        report.out(format!("Checking {path}"));
        match read_text(Path::new(path)) {
            Ok(text) => check_content(path, &text, names, options, context, report),
            Err(error) => {
                report.fail("  FAILED:");
                report.fail(format!("{path}: open {path}: {error}"));
            }
        }
    }
}

/// Checks `text`, the content of the rule file at `path`. The path is empty for standard input.
fn check_content(
    path: &str,
    text: &str,
    names: NameValidation,
    options: &CheckOptions,
    context: &ParseContext<'_>,
    report: &mut Report,
) {
    let unknown = if options.ignore_unknown_fields {
        rules::UnknownFields::Ignore
    } else {
        rules::UnknownFields::Reject
    };
    if let Some(unread) = UnreadDocument::find(path, text) {
        report.out(format!("  WARNING: {unread}"));
    }
    let groups = match rules::parse(path, text, names, context, unknown) {
        Ok(groups) => groups,
        Err(errors) => {
            report.fail("  FAILED:");
            for error in errors {
                report.fail(match path {
                    "" => error.to_string(),
                    _ => format!("{path}: {error}"),
                });
            }
            return;
        }
    };
    for rule in groups.iter().flat_map(|group| &group.rules) {
        for what in absent_own_metrics(&rule.expr) {
            report.out(format!(
                "  WARNING: the rule {} reads {what}",
                quote(rule.name())
            ));
        }
    }
    let duplicates = if options.duplicate_rules {
        duplicates(&groups)
    } else {
        Vec::new()
    };
    if duplicates.is_empty() {
        let n_rules: usize = groups.iter().map(|group| group.rules.len()).sum();
        report.out(format!("  SUCCESS: {n_rules} rules found"));
    } else {
        report.err("  FAILED:");
        report.err(duplicates_message(&duplicates));
        report.lint_failure(options.fatal);
    }
    report.out("");
}

/// Returns the names and labels that several rules produce, each once. Such rules are a lint error.
fn duplicates(groups: &[RuleGroup]) -> Vec<(String, Labels)> {
    let mut all: Vec<(String, Labels)> = groups
        .iter()
        .flat_map(|group| {
            group.rules.iter().map(|rule| {
                let labels = group.labels.iter().chain(&rule.labels).collect();
                (rule.name().to_owned(), labels)
            })
        })
        .collect();
    all.sort();
    let mut repeated: Vec<_> = all
        .windows(2)
        .filter(|pair| pair[0] == pair[1])
        .map(|pair| pair[0].clone())
        .collect();
    repeated.dedup();
    repeated
}

fn duplicates_message(duplicates: &[(String, Labels)]) -> String {
    let mut text = format!("lint error {} duplicate rule(s) found.\n", duplicates.len());
    for (name, labels) in duplicates {
        text.push_str(&format!("Metric: {name}\nLabel(s):\n"));
        for (name, value) in labels.iter() {
            text.push_str(&format!("\t{name}: {value}\n"));
        }
    }
    text + "Might cause inconsistency while recording expressions"
}
