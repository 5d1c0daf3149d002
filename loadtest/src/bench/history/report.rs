//! Presents the outcomes of all servers side by side, and compares their answers.
use std::{fmt::Write as _, iter::once};

use super::{
    panels::Panel,
    trial::{Answer, Outcome},
};
use crate::{
    bench::system::System,
    compare::{EQUAL, verdict},
    table::{Table, format_number, with_ratio},
};

/// Returns a table with a column for each server, and the reasons of refusals. Ratios refer to VictoriaMetrics if it ran.
pub(super) fn table(panels: &[Panel], outcomes: &[Outcome]) -> String {
    let reference = of(outcomes, System::VictoriaMetrics).unwrap_or(&outcomes[0]);
    let mut table = Table::default();
    let mut row = |name: &str, cell: &dyn Fn(&Outcome) -> String| {
        table.push(once(name.to_owned()).chain(outcomes.iter().map(cell)));
    };
    row("", &|outcome| outcome.name.clone());
    for (i, (name, cost)) in reference.costs.iter().enumerate() {
        row(name, &|outcome| with_ratio(outcome.costs[i].1, *cost));
    }
    row("the first query after the restart, ms", &|outcome| {
        latency(&outcome.first_answer, &reference.first_answer)
    });
    for (i, panel) in panels.iter().enumerate() {
        row(&format!("{}, ms", panel.name), &|outcome| {
            latency(&outcome.answers[i], &reference.answers[i])
        });
    }
    let mut text = format!("(ratios to {})\n\n{table}", reference.name);
    for outcome in outcomes {
        let answers = panels.iter().zip(&outcome.answers);
        for (panel, answer) in answers.filter(|(_, answer)| answer.is_refusal()) {
            let error = &answer.body["error"];
            let _ = write!(text, "\n{} refused {}: {error}", outcome.name, panel.name);
        }
    }
    let comparisons = comparisons(panels, outcomes);
    let n_equal = comparisons.iter().filter(|(_, result)| result == EQUAL);
    let (n_equal, n) = (n_equal.count(), comparisons.len());
    if n > 0 {
        let _ = write!(text, "\n{n_equal} of {n} results equal those of Prometheus");
    }
    text
}

/// Describes each answer of Pleiades that differs from that of Prometheus.
pub(super) fn differences(panels: &[Panel], outcomes: &[Outcome]) -> Vec<String> {
    let comparisons = comparisons(panels, outcomes).into_iter();
    let different = comparisons.filter(|(_, result)| result != EQUAL);
    Vec::from_iter(different.map(|(subject, result)| format!("{subject}: {result}")))
}

/// Compares the answers that both Pleiades and Prometheus gave. Returns what was compared, and the result.
fn comparisons(panels: &[Panel], outcomes: &[Outcome]) -> Vec<(String, String)> {
    let Some(prometheus) = of(outcomes, System::Prometheus) else {
        return Vec::new();
    };
    let mut comparisons = Vec::new();
    for outcome in outcomes.iter().filter(|o| o.system == System::Pleiades) {
        let answers = outcome.answers.iter().zip(&prometheus.answers);
        for (panel, (ours, theirs)) in panels.iter().zip(answers) {
            if !ours.is_refusal() && !theirs.is_refusal() {
                let subject = format!("{}, {}", outcome.name, panel.name);
                comparisons.push((subject, verdict(&ours.body, &theirs.body)));
            }
        }
    }
    comparisons
}

fn of(outcomes: &[Outcome], system: System) -> Option<&Outcome> {
    outcomes.iter().find(|outcome| outcome.system == system)
}

fn latency(answer: &Answer, reference: &Answer) -> String {
    match (answer.is_refusal(), reference.is_refusal()) {
        (true, _) => "refused".to_owned(),
        (false, true) => format_number(answer.millis),
        (false, false) => with_ratio(answer.millis, reference.millis),
    }
}

#[cfg(test)]
mod tests {
    use expect_test::expect;
    use harness::Query;
    use serde_json::json;

    use super::*;

    fn outcome(system: System, millis: f64, values: [Option<&str>; 3]) -> Outcome {
        let answer = |value| Answer {
            body: match value {
                Some(v) => {
                    json!({ "status": "success", "data": { "result": [{ "value": [1, v] }] } })
                }
                None => json!({ "status": "error", "error": "too many samples" }),
            },
            millis,
        };
        Outcome {
            name: system.to_string(),
            system,
            costs: vec![("CPU s", millis)],
            first_answer: answer(values[0]),
            answers: values.map(answer).into(),
        }
    }

    #[test]
    fn refusals_are_shown_and_only_other_values_are_differences() {
        let panels = ["a", "b", "c"].map(|name| Panel {
            name,
            query: Query::instant(name, 1.0),
        });
        let outcomes = [
            outcome(System::Pleiades, 1.0, [Some("1"), Some("1"), None]),
            outcome(System::Prometheus, 4.0, [Some("1"), Some("2"), Some("1")]),
            outcome(System::VictoriaMetrics, 2.0, [Some("3"), None, Some("1")]),
        ];
        assert_eq!(
            differences(&panels, &outcomes),
            ["pleiades, b: differ by 5.0e-1"]
        );
        expect![[r#"
            (ratios to victoria-metrics)

            |                                       |    pleiades |  prometheus | victoria-metrics |
            | ------------------------------------- | ----------: | ----------: | ---------------: |
            | CPU s                                 | 1.00 (0.5x) | 4.00 (2.0x) |             2.00 |
            | the first query after the restart, ms | 1.00 (0.5x) | 4.00 (2.0x) |             2.00 |
            | a, ms                                 | 1.00 (0.5x) | 4.00 (2.0x) |             2.00 |
            | b, ms                                 |        1.00 |        4.00 |          refused |
            | c, ms                                 |     refused | 4.00 (2.0x) |             2.00 |

            pleiades refused c: "too many samples"
            victoria-metrics refused b: "too many samples"
            1 of 2 results equal those of Prometheus"#]]
        .assert_eq(&table(&panels, &outcomes));
    }
}
