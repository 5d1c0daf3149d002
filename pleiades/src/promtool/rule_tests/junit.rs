//! The results of tests as XML.
use quick_xml::escape::escape;
use runtime::{Clock as _, SystemClock};

use crate::time::date;

/// The results of one file.
pub(super) struct Suite {
    pub(super) name: String,
    /// The name and the failures of each test, or why none has run.
    pub(super) outcome: Result<Vec<(String, Vec<String>)>, String>,
}

/// XML has no way to write most control characters.
fn escaped(text: &str) -> String {
    escape(text.replace(
        |c: char| c.is_control() && !"\t\n\r".contains(c),
        "\u{fffd}",
    ))
    .into_owned()
}

impl Suite {
    pub(super) fn errors(&self) -> Vec<&String> {
        self.outcome.as_ref().map_or_else(
            |error| vec![error],
            |tests| tests.iter().flat_map(|(_, failures)| failures).collect(),
        )
    }

    fn xml(&self) -> String {
        let case = |name: &str, tag: &str, texts: &[String]| {
            format!(
                "<testcase name=\"{}\">{}</testcase>",
                escaped(name),
                String::from_iter(
                    texts
                        .iter()
                        .map(|text| format!("<{tag}>{}</{tag}>", escaped(text)))
                )
            )
        };
        let (cases, n_failures, n_errors) = match &self.outcome {
            Ok(tests) => (
                tests
                    .iter()
                    .map(|(name, failures)| case(name, "failure", failures))
                    .collect(),
                self.errors().len(),
                0,
            ),
            Err(error) => (
                vec![case("unknown", "error", std::slice::from_ref(error))],
                0,
                1,
            ),
        };
        let (name, n_tests, now) = (
            escaped(&self.name),
            cases.len(),
            date(SystemClock.now()).replace('Z', ""),
        );
        format!(
            r#"<testsuite name="{name}" tests="{n_tests}" failures="{n_failures}" errors="{n_errors}" skipped="0" timestamp="{now}">{}</testsuite>"#,
            cases.concat()
        )
    }
}

pub(super) fn xml(suites: &[Suite]) -> String {
    format!(
        "<testsuites>{}</testsuites>",
        String::from_iter(suites.iter().map(Suite::xml))
    )
}
