//! The differences, grouped by their causes.
use std::collections::BTreeMap;

use serde::Serialize;
use serde_json::json;

const MAX_EXAMPLES: usize = 3;
/// The text has so many causes, and JSON all.
const MAX_CAUSES: usize = 20;

/// What is compared.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "lowercase")]
pub(super) enum Area {
    Targets,
    Series,
    Rules,
    Alerts,
    Panels,
}

/// The differences with one cause.
#[derive(Default, Serialize)]
struct Finding {
    cause: String,
    affected: BTreeMap<Area, usize>,
    examples: Vec<String>,
}

/// The result of a comparison.
#[derive(Default)]
pub(super) struct Report {
    compared: BTreeMap<Area, usize>,
    findings: BTreeMap<String, Finding>,
    /// The number of rules and panels without a result on both sides, which prove nothing.
    pub(super) n_empty: usize,
    /// The queries that could not be compared, with the reasons.
    pub(super) skipped: Vec<String>,
}

fn counts(all: &BTreeMap<Area, usize>) -> String {
    let describe = |(area, n): (&Area, &usize)| {
        let name = format!("{area:?}").to_lowercase();
        format!(
            "{n} {}",
            if *n == 1 && *area != Area::Series {
                name.trim_end_matches('s')
            } else {
                &name
            }
        )
    };
    Vec::from_iter(all.iter().map(describe)).join(", ")
}

impl Report {
    pub(super) fn count(&mut self, area: Area, n: usize) {
        *self.compared.entry(area).or_default() += n;
    }

    pub(super) fn add(&mut self, area: Area, cause: &str, example: String) {
        let finding = self
            .findings
            .entry(cause.to_owned())
            .or_insert_with(|| Finding {
                cause: cause.to_owned(),
                ..Finding::default()
            });
        let n_affected = finding.affected.entry(area).or_default();
        *n_affected += 1;
        if *n_affected == 1 || finding.examples.len() < MAX_EXAMPLES {
            finding.examples.push(example);
        }
    }

    pub(super) fn is_equal(&self) -> bool {
        self.findings.is_empty()
    }

    fn largest_first(&self) -> Vec<&Finding> {
        let mut all = Vec::from_iter(self.findings.values());
        all.sort_by_key(|finding| std::cmp::Reverse(finding.affected.values().sum::<usize>()));
        all
    }

    pub(super) fn json(&self) -> String {
        json!({"equal": self.is_equal(), "compared": self.compared, "empty": self.n_empty, "skipped": self.skipped, "differences": self.largest_first()}).to_string()
    }

    pub(super) fn text(&self) -> String {
        let mut lines = vec![format!("Compared {}.", counts(&self.compared))];
        lines.extend(
            (self.n_empty > 0)
                .then(|| format!("Queries without a result on both sides: {}.", self.n_empty)),
        );
        lines.extend(self.skipped.first().map(|first| {
            format!(
                "Queries that were skipped: {}, such as {first}",
                self.skipped.len()
            )
        }));
        for finding in self.largest_first().into_iter().take(MAX_CAUSES) {
            lines.extend([
                String::new(),
                format!("{} ({})", finding.cause, counts(&finding.affected)),
            ]);
            lines.extend(
                finding
                    .examples
                    .iter()
                    .map(|example| format!("    {example}")),
            );
        }
        lines.extend([
            String::new(),
            match self.findings.len() {
                0 => "Nothing differs.".to_owned(),
                1 => "The differences have one cause.".to_owned(),
                n @ ..=MAX_CAUSES => format!("The differences have {n} causes."),
                n => format!("The differences have {n} causes. --json lists all."),
            },
        ]);
        Vec::from_iter(lines.iter().map(|line| line.replace(char::is_control, " "))).join("\n")
    }
}
