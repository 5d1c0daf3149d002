//! The documents in `testdata/config`: each is valid, or is rejected with the message in its first lines.
use std::fs;

use config::{Bundle, Config, LoadError, ParseContext, parse_rules};
use model::NameValidation;
use template::{ALERT_DEFINITIONS, Template};

/// A document of a test file and its expected verdict.
struct Case {
    /// The file and the first line of the document, such as `scrape.yml:34`.
    position: String,
    text: String,
    verdict: String,
}

/// Returns the documents of all files in `folder`.
fn cases(folder: &str) -> Vec<Case> {
    let files = testdata::files(&testdata::own("config").join(folder), ".yml");
    let mut cases = Vec::new();
    for file in files {
        let texts = fs::read_to_string(&file).unwrap();
        let name = file.file_name().unwrap().to_string_lossy();
        let mut line = 1;
        for text in texts.split("\n---\n") {
            cases.push(Case {
                position: format!("{name}:{line}"),
                text: text.to_owned(),
                verdict: verdict(text),
            });
            line += text.lines().count() + 1;
        }
    }
    cases
}

/// Returns the comment that begins with `# error: ` or `# warning: `, or an empty string for a valid document.
fn verdict(text: &str) -> String {
    let comment = text.lines().map_while(|line| line.strip_prefix("# "));
    let verdict =
        comment.skip_while(|line| !line.starts_with("error: ") && !line.starts_with("warning: "));
    verdict.collect::<Vec<_>>().join("\n")
}

/// Compares all verdicts before it fails, so that one run reports all differences.
#[track_caller]
fn check(cases: &[Case], judge: impl Fn(&str) -> String) {
    let mut differences = String::new();
    for case in cases {
        let found = judge(&case.text);
        if found.trim_end() != case.verdict {
            let Case {
                position, verdict, ..
            } = case;
            differences.push_str(&format!(
                "{position}\n  expected {verdict}\n  found {found}\n"
            ));
        }
    }
    assert!(differences.is_empty(), "{differences}");
}

#[test]
fn configurations() {
    check(&cases("configurations"), |text| {
        let bundle = Bundle {
            main: text.to_owned(),
            ..Bundle::default()
        };
        match Config::from_bundle(&bundle, &ParseContext::default()) {
            Ok(config) => {
                let warnings = config.unsupported();
                let warnings: Vec<_> = warnings.iter().map(ToString::to_string).collect();
                if warnings.is_empty() {
                    String::new()
                } else {
                    format!("warning: {}", warnings.join("\n"))
                }
            }
            Err(LoadError::Main { cause, .. }) => format!("error: {cause}"),
            Err(other) => format!("another error: {other}"),
        }
    });
}

#[test]
fn rule_files() {
    let context = ParseContext {
        template: &|alert, text| {
            let name = format!("__alert_{alert}");
            let template = Template::parse(&name, &format!("{ALERT_DEFINITIONS}{text}"));
            template.map(drop).map_err(|error| error.to_string())
        },
        ..ParseContext::default()
    };
    check(&cases("rule-files"), |text| {
        match parse_rules("rules.yml", text, NameValidation::Utf8, &context) {
            Ok(_) => String::new(),
            Err(errors) => {
                let errors: Vec<_> = errors.iter().map(ToString::to_string).collect();
                format!("error: {}", errors.join("\n"))
            }
        }
    });
}
