//! Compares the panels with those of Prometheus over the history, where all systems have the same samples.
use std::collections::BTreeMap;

use anyhow::ensure;
use serde_json::Value;

use super::{candidate::RunningSystem, dashboards::Screen};
use crate::{
    bench::{kubernetes::grafana::Cache, system::System},
    compare::{EQUAL, verdict},
    print_line,
};

/// The outcome of one query in one system.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Outcome {
    Equal,
    /// VictoriaMetrics defines rates and the lookback differently, so its values are not compared.
    BothHaveSeries,
    Empty,
    NoReference,
    Different,
}

/// The numbers of queries within their dashboard, by the name of the screen.
type QueryNumbers = BTreeMap<String, Vec<usize>>;

/// The outcomes of all queries.
#[derive(Default)]
pub(super) struct Comparison {
    /// The queries by the name of the system and their outcome.
    outcomes: BTreeMap<(String, Outcome), QueryNumbers>,
    /// A line for each result of Pleiades that differs.
    differences: Vec<String>,
}

impl Comparison {
    pub(super) async fn of(
        systems: &[RunningSystem],
        screens: &[Screen<'_>],
    ) -> anyhow::Result<Self> {
        let (references, others): (Vec<_>, Vec<_>) = systems
            .iter()
            .partition(|system| system.kind == System::Prometheus);
        let mut comparison = Self::default();
        for screen in screens {
            for (query, number) in screen.queries(0)?.iter().zip(1..) {
                let path = query.path_and_query() + Cache::Bypassed.parameters();
                let expected = match references.first() {
                    Some(prometheus) => prometheus.receiver.client.get(&path).await?,
                    None => Value::Null,
                };
                for RunningSystem { kind, receiver } in &others {
                    let answer = receiver.client.get(&path).await?;
                    let outcome = judge(*kind, &answer, &expected);
                    if (*kind, outcome) == (System::Pleiades, Outcome::Different) {
                        let why = verdict(&answer, &expected);
                        comparison.differences.push(format!(
                            "{}, {}, {query}: {why}",
                            receiver.name, screen.name
                        ));
                    }
                    let queries = comparison
                        .outcomes
                        .entry((receiver.name.clone(), outcome))
                        .or_default();
                    queries.entry(screen.name.clone()).or_default().push(number);
                }
            }
        }
        Ok(comparison)
    }

    /// Prints the number of queries with each outcome, and names those that prove nothing. Fails if a result of Pleiades differs.
    pub(super) fn report(&self) -> anyhow::Result<()> {
        let mut last_named = None;
        for ((system, outcome), queries) in &self.outcomes {
            let (text, is_named) = match outcome {
                Outcome::Equal => ("have the series and values of Prometheus", false),
                Outcome::BothHaveSeries => ("have series, whose values are not compared", false),
                Outcome::Empty => ("are empty or only NaN, as in Prometheus", true),
                Outcome::NoReference => (
                    "are not compared, for lack of a result from Prometheus",
                    true,
                ),
                Outcome::Different => ("fail or differ from Prometheus", true),
            };
            let n_queries: usize = queries.values().map(Vec::len).sum();
            print_line(&format!("{system}: {n_queries} queries {text}"));
            if is_named && last_named.replace(queries) == Some(queries) {
                print_line("  the same as above");
            } else if is_named {
                for (screen, numbers) in queries {
                    print_line(&format!("  {screen}: queries {numbers:?}"));
                }
            }
        }
        ensure!(
            self.differences.is_empty(),
            "results differ from those of Prometheus:\n{}",
            self.differences.join("\n")
        );
        Ok(())
    }
}

fn judge(kind: System, answer: &Value, expected: &Value) -> Outcome {
    let Some(is_expected_empty) = is_empty(expected) else {
        return Outcome::NoReference;
    };
    let (agrees, outcome) = if kind == System::VictoriaMetrics {
        (
            is_empty(answer) == Some(is_expected_empty),
            Outcome::BothHaveSeries,
        )
    } else {
        (
            answer["data"] == expected["data"] || verdict(answer, expected) == EQUAL,
            Outcome::Equal,
        )
    };
    match (agrees, is_expected_empty) {
        (false, _) => Outcome::Different,
        (true, true) => Outcome::Empty,
        (true, false) => outcome,
    }
}

/// Returns whether a panel would draw nothing, or `None` if its query has failed.
fn is_empty(answer: &Value) -> Option<bool> {
    let series = answer["data"]["result"].as_array()?.iter();
    let mut points = series.flat_map(|one| {
        one["values"]
            .as_array()
            .into_iter()
            .flatten()
            .chain(one.get("value"))
    });
    Some(points.all(|point| point[1] == "NaN"))
}
