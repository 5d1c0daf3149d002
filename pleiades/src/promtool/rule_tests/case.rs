//! Runs one test: loads its series, evaluates the groups step by step, and compares.
use std::collections::BTreeMap;

use cluster::Feature;
use config::rule_tests::{AlertTest, ExpectedSample, QueryTest, Test, TestFile};
use model::{
    Labels, Millis, Steps, Timestamp, Value, format_duration, number::decimal, quote::quote,
};
use promql::{
    QueryOptions,
    script::{SeriesValue, read_first_values, read_series},
};
use rules::{ALERT_NAME, AlertState, Environment, Group, Memory, RuleState, replay::Overlay};

use super::{
    Settings,
    notation::{self, Alert},
};
use crate::{print_error, time::timestamp};

/// The most evaluations of a test.
const MAX_STEPS: i64 = 10_000_000;

/// Returns the failures of `test`, or why it cannot run.
pub(super) fn run(
    file: &TestFile,
    test: &Test,
    groups: &[Group],
    settings: &Settings,
) -> Result<Vec<String>, String> {
    let (mut memory, start) = load(file, test, settings)?;
    if let Some(unnamed) = test
        .alert_rule_test
        .iter()
        .find(|one| one.alertname.is_empty())
    {
        let place = if test.name.is_empty() {
            String::new()
        } else {
            format!(" (in TestGroup {})", test.name)
        };
        return Err(format!(
            "an item under alert_rule_test misses required attribute alertname at eval_time {}{place}",
            format_duration(unnamed.eval_time)
        ));
    }
    let mut expected = Vec::from_iter(&test.alert_rule_test);
    expected.sort_by_key(|one| one.eval_time);
    let length = length(test);
    let interval = file.evaluation_interval.as_millis();
    if length.as_millis() / interval > MAX_STEPS {
        return Err(format!(
            "eval_time {} needs more than {MAX_STEPS} evaluations: raise evaluation_interval",
            format_duration(length)
        ));
    }
    let environment = Environment {
        external_labels: &Labels::from_pairs(&test.external_labels),
        external_url: &test.external_url,
    };
    let (mut states, mut failures) = (
        Vec::from_iter(
            groups
                .iter()
                .map(|group| vec![RuleState::default(); group.rules.len()]),
        ),
        Vec::new(),
    );
    for step in 0..=length.as_millis() / interval {
        memory.now = start + Millis::new(step * interval);
        groups
            .iter()
            .zip(&mut states)
            .for_each(|(group, states)| memory.evaluate(group, states, &environment));
        let rules = || {
            groups
                .iter()
                .flat_map(|group| &group.rules)
                .zip(states.iter().flatten())
        };
        let errors =
            rules().filter_map(|(rule, state)| Some((&rule.name, state.progress.error.as_ref()?)));
        let errors = Vec::from_iter(errors.map(|(name, error)| {
            format!(
                "    rule: {name}, time: {}, err: {error}",
                notation::since_epoch(memory.now)
            )
        }));
        if !errors.is_empty() {
            return Ok([failures, errors].concat());
        }
        for one in expected
            .iter()
            .filter(|one| one.eval_time.as_millis() / interval == step)
        {
            let alerts = rules()
                .filter(|(rule, _)| rule.name == one.alertname)
                .flat_map(|(rule, state)| state.alerts.iter().map(move |alert| (rule, alert)));
            let firing = alerts
                .filter(|(_, alert)| alert.state() == AlertState::Firing)
                .map(|(rule, alert)| {
                    let templates = rule.alerting.iter().flat_map(|one| &one.annotations);
                    let texts = templates.map(|(name, _)| (&**name, alert.annotations.value(name)));
                    [alert.labels.clone(), with_empty_values(texts)]
                });
            failures.extend(compare_alerts(test, one, firing.collect(), settings.diff));
        }
    }
    for one in &test.promql_expr_test {
        let difference = compare_result(&memory, start, one, file.fuzzy_compare)
            .unwrap_or_else(|error| Some(format!(" err: {error}")));
        failures.extend(difference.map(|text| {
            format!(
                "    expr: {}, time: {},{text}",
                quote(&one.expr),
                format_duration(one.eval_time)
            )
        }));
    }
    if settings.debug {
        dump(&memory, start)?;
    }
    Ok(failures)
}

/// Returns the last `eval_time` of `test`.
fn length(test: &Test) -> Millis {
    let of_alerts = test.alert_rule_test.iter().map(|one| one.eval_time);
    of_alerts
        .chain(test.promql_expr_test.iter().map(|one| one.eval_time))
        .max()
        .unwrap_or_default()
}

/// Returns the store with the series of `test`, and the time of their first values.
fn load(
    file: &TestFile,
    test: &Test,
    Settings { features, .. }: &Settings,
) -> Result<(Memory, Timestamp), String> {
    let start = Some(&test.start_timestamp)
        .filter(|text| !text.is_empty())
        .map(|text| timestamp(text))
        .transpose();
    let start = start
        .map_err(|error| format!("start_timestamp: {error:#}"))?
        .unwrap_or_default();
    let options = QueryOptions {
        subquery_step: file.evaluation_interval,
        delayed_name_removal: features.has(Feature::PromqlDelayedNameRemoval),
        ..QueryOptions::default()
    };
    let (memory, mut loaded) = (Memory::new(features.language(), options), BTreeMap::new());
    let interval = Some(test.interval)
        .filter(|own| *own != Millis::ZERO)
        .unwrap_or(file.evaluation_interval);
    let n_wanted = (length(test).as_millis() / interval.as_millis()).min(MAX_STEPS) as usize + 2;
    for input in &test.input_series {
        let line = format!("{} {}", input.series.trim(), input.values.trim());
        loaded.extend([read_first_values(&line, n_wanted).map_err(|error| {
            format!(
                "input_series {}: parse error: {error}",
                quote(&input.series)
            )
        })?]);
    }
    for (labels, values) in loaded {
        if values.len() > MAX_STEPS as usize + 1 {
            return Err(format!(
                "{labels} has more than {MAX_STEPS} values up to the last eval_time: raise interval"
            ));
        }
        let times = std::iter::successors(Some(start), |at| Some(*at + interval));
        memory.write(
            times
                .zip(values)
                .filter_map(|(at, value)| Some((labels.clone(), at, value_of(value)?))),
        );
    }
    Ok((memory, start))
}

fn value_of(written: SeriesValue) -> Option<Value> {
    match written {
        SeriesValue::Missing => None,
        SeriesValue::Float(value) => Some(Value::Float(value)),
        SeriesValue::Histogram(literal) => Some(Value::Histogram(literal.histogram)),
    }
}

/// Converts annotations to labels and keeps empty values, since promtool distinguishes an empty annotation from a missing one.
fn with_empty_values<'a>(annotations: impl Iterator<Item = (&'a str, &'a str)>) -> Labels {
    let sorted = BTreeMap::from_iter(annotations);
    Labels::from_sorted(sorted.iter().map(|(name, text)| (*name, *text)))
}

fn compare_alerts(
    test: &Test,
    wanted: &AlertTest,
    mut got: Vec<Alert>,
    as_diff: bool,
) -> Option<String> {
    let mut expected = Vec::from_iter(wanted.exp_alerts.iter().map(|one| {
        [
            Labels::from_pairs(&one.exp_labels).with(ALERT_NAME, &wanted.alertname),
            with_empty_values(
                one.exp_annotations
                    .iter()
                    .map(|(name, text)| (&**name, &**text)),
            ),
        ]
    }));
    expected.sort();
    got.sort();
    (expected != got).then(|| {
        let name = if test.name.is_empty() {
            String::new()
        } else {
            format!("    name: {},\n", test.name)
        };
        let details = if as_diff {
            format!("diff: {}", notation::differences(&expected, &got))
        } else {
            format!(
                "exp:{}, \n        got:{}",
                notation::alerts(&expected),
                notation::alerts(&got)
            )
        };
        format!(
            "{name}    alertname: {}, time: {}, \n        {details}",
            wanted.alertname,
            format_duration(wanted.eval_time)
        )
    })
}

fn compare_result(
    memory: &Memory,
    start: Timestamp,
    wanted: &QueryTest,
    is_fuzzy: bool,
) -> Result<Option<String>, String> {
    let mut got = memory
        .vector(&wanted.expr, start + wanted.eval_time)?
        .series;
    let parse = |one: &ExpectedSample| {
        expected_sample(one).map_err(|error| format!("labels {}: {error}", quote(&one.labels)))
    };
    let mut expected = wanted
        .exp_samples
        .iter()
        .map(parse)
        .collect::<Result<Vec<_>, _>>()?;
    for all in [&mut got, &mut expected] {
        all.sort_by(|a, b| a.0.cmp(&b.0));
    }
    let is_same = |a: &Value, b: &Value| match (a, b) {
        (Value::Float(a), Value::Float(b)) => {
            a == b || is_fuzzy && [a.next_down(), a.next_up()].contains(b)
        }
        _ => notation::value(a) == notation::value(b),
    };
    let is_equal = got.len() == expected.len()
        && got
            .iter()
            .zip(&expected)
            .all(|(a, b)| a.0 == b.0 && is_same(&a.1, &b.1));
    Ok((!is_equal).then(|| {
        format!(
            "\n        exp: {}\n        got: {}",
            notation::samples(&expected),
            notation::samples(&got)
        )
    }))
}

fn expected_sample(
    ExpectedSample {
        labels,
        value,
        histogram,
    }: &ExpectedSample,
) -> Result<(Labels, Value), String> {
    let (labels, values) = read_series(&format!(
        "{} {}",
        Some(labels.trim())
            .filter(|text| !text.is_empty())
            .unwrap_or("{}"),
        histogram.trim()
    ))?;
    match &values[..] {
        [] => Ok((labels, Value::Float(value.0))),
        [SeriesValue::Histogram(literal)] => Ok((
            labels,
            Value::Histogram(std::sync::Arc::clone(&literal.histogram)),
        )),
        [_] => Err(format!("expected histogram, got {histogram}")),
        _ => Err(format!("expected 1 value, got {}", values.len())),
    }
}

fn dump(memory: &Memory, start: Timestamp) -> Result<(), String> {
    let length = format_duration(memory.now - start + Millis::from_seconds(1));
    print_error(&format!(
        "DEBUG: Dump of all data (input_series and rules) at {length}:"
    ));
    for series in memory
        .query(
            &format!("{{__name__=~'.+'}}[{length}]"),
            Steps::Instant(memory.now),
            &Overlay::default(),
        )?
        .into_series()
    {
        print_error(&format!("{} =>", series.labels));
        for (at, value) in series.points() {
            let value = match value {
                Value::Float(value) => decimal(value),
                Value::Histogram(native) => native.to_string(),
            };
            print_error(&format!("{value} @[{}]", at.as_millis()));
        }
    }
    Ok(())
}
