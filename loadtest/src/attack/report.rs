//! The table of all attacks, and the goals that they missed.
use std::{fmt, time::Duration};

use super::{users::Measurement, victim::MEMORY_LIMIT};
use crate::table::{Table, format_number, with_ratio};

/// How long a health check may take.
const MAX_HEALTH_CHECK: Duration = Duration::from_millis(100);
/// By which factor an attack may increase the p99 of queries.
const MAX_SLOWDOWN: u32 = 2;

/// The results of the attacks.
#[derive(Debug)]
pub(super) struct Report {
    /// The p99 of queries without an attack.
    normal_p99: Duration,
    table: Table,
    problems: Vec<String>,
}

impl Report {
    /// Returns a report that begins with the measurement without an attack.
    pub(super) fn new(baseline: Measurement) -> Self {
        let mut report = Self {
            normal_p99: baseline.query_p99,
            table: Table::new([
                "attack",
                "the attacker gets",
                "slowest health check, ms",
                "p99 of queries, ms",
                "largest process, MiB",
            ]),
            problems: Vec::new(),
        };
        report.add("none", Ok(String::new()), &baseline);
        report
    }

    /// Adds an attack with its rejection, or with what happened instead.
    pub(super) fn add(
        &mut self,
        name: &str,
        rejection: anyhow::Result<String>,
        measured: &Measurement,
    ) {
        let problems = [
            rejection.as_ref().err().map(|error| format!("{error:#}")),
            measured.failure.clone(),
            (measured.slowest_health_check > MAX_HEALTH_CHECK)
                .then(|| format!("a health check took more than {MAX_HEALTH_CHECK:?}")),
            (measured.query_p99 > self.normal_p99 * MAX_SLOWDOWN)
                .then(|| format!("queries took more than {MAX_SLOWDOWN} times as long")),
            (measured.peak_bytes > MEMORY_LIMIT)
                .then(|| format!("a process took more than {} MiB", MEMORY_LIMIT >> 20)),
        ];
        for problem in problems.into_iter().flatten() {
            self.problems.push(format!("{name}: {problem}"));
        }
        let millis = |time: Duration| time.as_secs_f64() * 1000.0;
        self.table.push([
            name.to_owned(),
            rejection.unwrap_or_else(|_| "not the expected error".to_owned()),
            format_number(millis(measured.slowest_health_check)),
            with_ratio(millis(measured.query_p99), millis(self.normal_p99)),
            (measured.peak_bytes >> 20).to_string(),
        ]);
    }

    /// Returns true if all goals were met.
    pub(super) fn is_success(&self) -> bool {
        self.problems.is_empty()
    }
}

impl fmt::Display for Report {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}\n{}", self.table, self.problems.join("\n"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_missed_goal_is_reported() {
        let measured = |health, p99, peak_bytes| Measurement {
            slowest_health_check: Duration::from_millis(health),
            query_p99: Duration::from_millis(p99),
            peak_bytes,
            failure: None,
        };
        let mut report = Report::new(measured(1, 10, 0));
        report.add("a", Ok("400".to_owned()), &measured(100, 20, MEMORY_LIMIT));
        assert!(report.is_success());
        let harmed = Measurement {
            failure: Some("a query failed".to_owned()),
            ..measured(101, 21, MEMORY_LIMIT + 1)
        };
        report.add("b", Err(anyhow::anyhow!("accepted")), &harmed);
        assert_eq!(
            report.problems,
            [
                "b: accepted",
                "b: a query failed",
                "b: a health check took more than 100ms",
                "b: queries took more than 2 times as long",
                "b: a process took more than 512 MiB"
            ]
        );
    }
}
