//! Lints names, types and help texts of metrics.
//!
//! Source: `prometheus/client_golang`, `prometheus/testutil/promlint`.
use std::collections::HashSet;

use model::{Labels, MetricType, quote::quote};

use super::family::MetricFamily;

/// Base units, each with the units that it replaces.
const UNITS: &[(&str, &[&str])] = &[
    ("amperes", &[]),
    ("bytes", &["bits"]),
    ("celsius", &["fahrenheit", "rankine"]),
    ("grams", &["pounds", "ounces"]),
    ("joules", &["calories"]),
    ("kelvin", &["kelvins"]),
    ("meters", &["inches", "yards", "miles"]),
    ("metres", &[]),
    ("seconds", &["minutes", "hours", "days", "weeks"]),
    ("volts", &[]),
];

/// Prefixes of units.
const PREFIXES: &[&str] = &[
    "pico", "nano", "micro", "milli", "centi", "deci", "deca", "hecto", "kilo", "kibi", "mega",
    "mibi", "giga", "gibi", "tera", "tebi", "peta", "pebi",
];

/// Abbreviated units, which metric names should not contain.
const ABBREVIATIONS: &[&str] = &[
    "s", "ms", "us", "ns", "sec", "b", "kb", "mb", "gb", "tb", "pb", "m", "h", "d",
];

/// The suffixes and labels that only some types of metrics may have.
const RESERVED: &[(&str, &[MetricType])] = &[
    ("_total", &[MetricType::Counter]),
    ("_bucket", &[MetricType::Histogram]),
    ("_count", &[MetricType::Histogram, MetricType::Summary]),
    ("_sum", &[MetricType::Histogram, MetricType::Summary]),
    ("le", &[MetricType::Histogram]),
    ("quantile", &[MetricType::Summary]),
];

/// A lint error. Problems are ordered by metric name.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Problem {
    pub(super) metric: String,
    pub(super) text: String,
}

/// Returns all problems of `families` in the order in which promtool prints them.
pub(super) fn problems(families: &[MetricFamily]) -> Vec<Problem> {
    let mut problems: Vec<Problem> = families
        .iter()
        .flat_map(|family| {
            texts(family).into_iter().map(|text| Problem {
                metric: family.name.clone(),
                text,
            })
        })
        .collect();
    problems.sort();
    problems
}

/// Returns the texts of all problems of a family.
fn texts(family: &MetricFamily) -> Vec<String> {
    let name = family.name.as_str();
    let kind = family.kind();
    let mut texts = Vec::new();
    let mut report = |text: &str| texts.push(text.to_owned());
    if !family.has_help {
        report("no help text");
    }
    if let Some((unit, base)) = unit(name).filter(|(unit, base)| unit != base) {
        report(&format!(
            "use base unit {} instead of {}",
            quote(base),
            quote(unit)
        ));
    }
    if kind != MetricType::Unknown {
        check_type(family, kind, &mut report);
    }
    if name.contains(':') {
        report("metric names should not contain ':'");
    }
    if is_camel_case(name) {
        report("metric names should be written in 'snake_case' not 'camelCase'");
    }
    for _ in label_names(family).filter(|label| is_camel_case(label)) {
        report("label names should be written in 'snake_case' not 'camelCase'");
    }
    let lower = name.to_lowercase();
    for _ in ABBREVIATIONS.iter().filter(|short| has_word(&lower, short)) {
        report("metric names should not contain abbreviated units");
    }
    let distinct: HashSet<&Labels> = family.metrics.iter().map(|m| &m.labels).collect();
    for _ in distinct.len()..family.metrics.len() {
        report("metric not unique");
    }
    texts
}

/// Reports names and labels that contradict the type of `family`.
fn check_type(family: &MetricFamily, kind: MetricType, report: &mut impl FnMut(&str)) {
    let name = family.name.as_str();
    if kind == MetricType::Counter && !name.ends_with("_total") {
        report("counter metrics should have \"_total\" suffix");
    }
    for &(word, owners) in RESERVED
        .iter()
        .filter(|(_, owners)| !owners.contains(&kind))
    {
        let (place, n_uses) = if word.starts_with('_') {
            ("suffix", usize::from(name.ends_with(word)))
        } else {
            ("label", label_names(family).filter(|l| *l == word).count())
        };
        for _ in 0..n_uses {
            let others = Vec::from_iter(owners.iter().map(|o| o.as_str())).join(" and non-");
            report(&format!(
                "non-{others} metrics should not have {word:?} {place}"
            ));
        }
    }
    let kind = kind.as_str();
    if has_word(&name.to_lowercase(), kind) {
        report(&format!("metric name should not include type '{kind}'"));
    }
}

/// Returns the label names of all metrics, repeated for each metric.
fn label_names(family: &MetricFamily) -> impl Iterator<Item = &str> {
    let labels = family.metrics.iter().map(|metric| &metric.labels);
    labels.flat_map(|labels| labels.iter().map(|(name, _)| name))
}

/// Returns true if `word` is one of the words of `name` after the first underscore.
fn has_word(name: &str, word: &str) -> bool {
    name.split('_').skip(1).any(|one| one == word)
}

fn is_camel_case(name: &str) -> bool {
    let mut pairs = name.as_bytes().windows(2);
    pairs.any(|pair| pair[0].is_ascii_lowercase() && pair[1].is_ascii_uppercase())
}

/// Returns the first unit in `name`, including its prefix, and the base unit to use instead.
fn unit(name: &str) -> Option<(&str, &'static str)> {
    let base = |word| {
        UNITS
            .iter()
            .find(|(base, others)| *base == word || others.contains(&word))
    };
    name.split('_').find_map(|word| {
        let without = PREFIXES
            .iter()
            .filter_map(|prefix| word.strip_prefix(prefix));
        let mut all = std::iter::once(word).chain(without);
        let (base, _) = all.find_map(base)?;
        Some((word, *base))
    })
}

#[cfg(test)]
mod tests {
    use expect_test::{Expect, expect};
    use model::NameValidation;

    use super::*;
    use crate::promtool::check::metrics::family;

    #[track_caller]
    fn check(page: &str, expected: Expect) {
        let families = family::read(page.as_bytes(), NameValidation::Legacy).unwrap();
        let lines = problems(&families).into_iter();
        let lines: Vec<String> = lines
            .map(|Problem { metric, text }| format!("{metric} {text}"))
            .collect();
        expected.assert_eq(&lines.join("\n"));
    }

    #[test]
    fn well_styled_metrics_have_no_problems() {
        check(
            "# HELP a_seconds x\n# TYPE a_seconds histogram\na_seconds_bucket{le=\"1\"} 1\na_seconds_sum 1\na_seconds_count 1\n# HELP b_total x\n# TYPE b_total counter\nb_total{c=\"1\"} 1\nb_total{c=\"2\"} 1\n# HELP c_sum x\nc_sum 1\n",
            expect![[""]],
        );
    }

    #[test]
    fn problems_are_worded_as_in_promtool() {
        check(
            "# TYPE x counter\nx 1\n# TYPE x_total gauge\nx_total 1\n# TYPE y_bucket gauge\ny_bucket{le=\"1\",quantile=\"1\"} 1\n# TYPE y_count gauge\ny_count 1\n# TYPE a_gauge gauge\na_gauge 1\n# TYPE a_histogram_x histogram\na_histogram_x_sum 1\n# HELP a:b x\na:b 1\n# HELP fooBar x\nfooBar{bazQux=\"1\"} 1\n# HELP a_ms_kb x\na_ms_kb 1\n# HELP d_milliseconds x\nd_milliseconds 1\n# HELP e_minutes x\ne_minutes 1\ne_minutes 2\ne_minutes 3\n# HELP s x\ns 1\n",
            expect![[r#"
                a:b metric names should not contain ':'
                a_gauge metric name should not include type 'gauge'
                a_gauge no help text
                a_histogram_x metric name should not include type 'histogram'
                a_histogram_x no help text
                a_ms_kb metric names should not contain abbreviated units
                a_ms_kb metric names should not contain abbreviated units
                d_milliseconds use base unit "seconds" instead of "milliseconds"
                e_minutes metric not unique
                e_minutes metric not unique
                e_minutes use base unit "seconds" instead of "minutes"
                fooBar label names should be written in 'snake_case' not 'camelCase'
                fooBar metric names should be written in 'snake_case' not 'camelCase'
                x counter metrics should have "_total" suffix
                x no help text
                x_total no help text
                x_total non-counter metrics should not have "_total" suffix
                y_bucket no help text
                y_bucket non-histogram metrics should not have "_bucket" suffix
                y_bucket non-histogram metrics should not have "le" label
                y_bucket non-summary metrics should not have "quantile" label
                y_count no help text
                y_count non-histogram and non-summary metrics should not have "_count" suffix"#]],
        );
    }
}
