//! The differences, grouped by their causes.
use std::collections::BTreeMap;

use model::{TimeRange, Timestamp};
use serde::Serialize;
use serde_json::json;

use crate::{progress::samples, time::date};

const MAX_EXAMPLES: usize = 3;
/// The text has so many causes, or items of a list, and JSON all.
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
    Settings,
    /// The metrics whose samples are counted over the whole time.
    Histories,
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
    /// The queries that fail in both servers, or need a time that neither has, with the reasons.
    pub(super) skipped: Vec<String>,
    /// What may differ but could not be compared, with the reasons.
    pub(super) uncompared: Vec<String>,
    /// What the user should know, although it is no difference.
    pub(super) notes: Vec<String>,
    /// The times whose samples were counted.
    pub(super) history: Option<TimeRange>,
    /// The end of each hour of which Pleiades lacks samples, and their number, by its start.
    lacking: BTreeMap<Timestamp, (Timestamp, u64)>,
    /// What to do about these samples.
    pub(super) remedies: Vec<String>,
}

fn counts(all: &BTreeMap<Area, usize>) -> String {
    let describe = |(area, n): (&Area, &usize)| {
        let name = format!("{area:?}").to_lowercase();
        match area {
            Area::Histories if *n == 1 => "the history of 1 metric".to_owned(),
            Area::Histories => format!("the history of {n} metrics"),
            _ if *n == 1 && *area != Area::Series => format!("1 {}", name.trim_end_matches('s')),
            _ => format!("{n} {name}"),
        }
    };
    Vec::from_iter(all.iter().map(describe)).join(", ")
}

/// Appends a paragraph with the first `items`, unless there are none.
fn add_list(lines: &mut Vec<String>, title: &str, items: &[String]) {
    if !items.is_empty() {
        lines.extend([String::new(), title.to_owned()]);
    }
    lines.extend(
        items
            .iter()
            .take(MAX_CAUSES)
            .map(|item| format!("    {item}")),
    );
    if let n @ 1.. = items.len().saturating_sub(MAX_CAUSES) {
        lines.push(format!("    and {n} more, which --json lists"));
    }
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

    pub(super) fn add_lacking(&mut self, range: TimeRange, n_samples: u64) {
        let hour = self.lacking.entry(range.start());
        hour.or_insert((range.end(), 0)).1 += n_samples;
    }

    /// Returns the times of which Pleiades lacks samples, with their numbers. Consecutive hours are joined.
    pub(super) fn lacking(&self) -> Vec<(TimeRange, u64)> {
        let mut all: Vec<(TimeRange, u64)> = Vec::new();
        for (start, (end, n_samples)) in &self.lacking {
            let hour = TimeRange::between(*start, *end);
            match all.last_mut().filter(|(range, _)| range.end() == *start) {
                Some((range, n)) => (*range, *n) = (range.union(hour), *n + n_samples),
                None => all.push((hour, *n_samples)),
            }
        }
        all
    }

    /// Returns 1 for differences, 2 if there are none but something could not be compared, and otherwise 0.
    pub(super) fn exit_code(&self) -> u8 {
        match (self.findings.is_empty(), self.uncompared.is_empty()) {
            (false, _) => 1,
            (true, false) => 2,
            (true, true) => 0,
        }
    }

    fn largest_first(&self) -> Vec<&Finding> {
        let mut all = Vec::from_iter(self.findings.values());
        all.sort_by_key(|finding| std::cmp::Reverse(finding.affected.values().sum::<usize>()));
        all
    }

    pub(super) fn json(&self) -> String {
        let lack = |(range, n_samples): (TimeRange, u64)| json!({"start": date(range.start()), "end": date(range.end()), "samples": n_samples});
        let report = json!({
            "equal": self.exit_code() == 0,
            "compared": self.compared,
            "empty": self.n_empty,
            "skipped": self.skipped,
            "uncompared": self.uncompared,
            "notes": self.notes,
            "differences": self.largest_first(),
            "lacking": Vec::from_iter(self.lacking().into_iter().map(lack)),
            "remedies": self.remedies,
        });
        report.to_string()
    }

    pub(super) fn text(&self) -> String {
        let mut lines = vec![format!("Compared {}.", counts(&self.compared))];
        lines.extend(self.history.map(|range| {
            format!(
                "The history reaches from {} to {}.",
                date(range.start()),
                date(range.end())
            )
        }));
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
        lines.extend(self.notes.iter().cloned());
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
        let lacking = self.lacking().into_iter().map(|(range, n_samples)| {
            format!(
                "{} to {}: {}",
                date(range.start()),
                date(range.end()),
                samples(n_samples)
            )
        });
        add_list(
            &mut lines,
            "Pleiades lacks samples of these times:",
            &Vec::from_iter(lacking),
        );
        add_list(&mut lines, "To fill them:", &self.remedies);
        add_list(&mut lines, "Could not be compared:", &self.uncompared);
        lines.extend([
            String::new(),
            match self.findings.len() {
                0 if !self.uncompared.is_empty() => {
                    "No difference was found, but not everything was compared.".to_owned()
                }
                0 => "Nothing differs.".to_owned(),
                1 => "The differences have one cause.".to_owned(),
                n @ ..=MAX_CAUSES => format!("The differences have {n} causes."),
                n => format!("The differences have {n} causes. --json lists all."),
            },
        ]);
        Vec::from_iter(lines.iter().map(|line| line.replace(char::is_control, " "))).join("\n")
    }
}
