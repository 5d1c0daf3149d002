//! A backtest as text, with a timeline for each rule.
use std::collections::BTreeSet;

use model::{Millis, format_duration};
use serde_json::Value;

use crate::{
    api::{self, items, text},
    promtool::rule_files::troubles,
    time::date,
};

/// The characters of a timeline.
const WIDTH: usize = 72;

pub(super) fn lines(answer: &Value) -> Vec<String> {
    let [start, end] = ["start", "end"].map(|key| date(api::time(&answer[key])));
    let mut lines = vec![format!("  {start:<0$}{end:>0$}", WIDTH / 2)];
    let Some(old) = answer.get("against") else {
        for rule in items(&answer["rules"]) {
            lines.extend([
                String::new(),
                format!("{}: {}", text(&rule["name"]), summary(rule)),
                timeline(answer, rule),
            ]);
            lines.extend(
                firings(rule)
                    .iter()
                    .map(|firing| format!("  {firing}"))
                    .chain(troubles(rule)),
            );
        }
        return lines;
    };
    let mut n_equal = 0;
    for (old, new) in pairs(items(old), items(&answer["rules"])) {
        let (before, after) = (firings(old), firings(new));
        if before == after
            && summary(old) == summary(new)
            && old["query"] == new["query"]
            && new["error"].is_null()
        {
            n_equal += 1;
            continue;
        }
        lines.extend([
            String::new(),
            text(new.get("name").unwrap_or(&old["name"])).to_owned(),
        ]);
        for (when, rule) in [("before", old), ("after", new)] {
            lines.extend([
                format!("  {when}: {}", summary(rule)),
                timeline(answer, rule),
            ]);
        }
        lines.extend(
            before
                .symmetric_difference(&after)
                .map(|firing| {
                    format!(
                        "{} {firing}",
                        if after.contains(firing) { '+' } else { '-' }
                    )
                })
                .chain(troubles(new)),
        );
    }
    lines.extend([String::new(), format!("Unchanged rules: {n_equal}.")]);
    lines
}

/// Pairs the rules by name, and among namesakes by labels. A rule that one side lacks is null there.
fn pairs<'v>(old: &'v [Value], new: &'v [Value]) -> Vec<(&'v Value, &'v Value)> {
    let (mut left, mut pairs) = (
        Vec::from_iter(old),
        Vec::from_iter(new.iter().map(|rule| (&Value::Null, rule))),
    );
    for keys in [
        &["name", "labels", "query"][..],
        &["name", "labels"],
        &["name"],
    ] {
        for (old, new) in pairs.iter_mut().filter(|(old, _)| old.is_null()) {
            if let Some(index) = left
                .iter()
                .position(|rule| keys.iter().all(|key| rule[key] == new[key]))
            {
                *old = left.remove(index);
            }
        }
    }
    pairs.extend(left.into_iter().map(|rule| (rule, &Value::Null)));
    pairs
}

fn length(seconds: &Value) -> String {
    format_duration(Millis::from_seconds(
        api::millis(seconds).as_seconds().round() as i64,
    ))
}

fn summary(rule: &Value) -> String {
    let n_listed = items(&rule["firings"]).len() as u64;
    match rule["count"].as_u64() {
        None if rule.is_null() => "no such rule".to_owned(),
        None => "not evaluated".to_owned(),
        Some(0) => "no firings".to_owned(),
        Some(n) => {
            let (plural, listed) = (
                if n == 1 { "" } else { "s" },
                if n_listed < n {
                    format!("; the last {n_listed} are listed")
                } else {
                    String::new()
                },
            );
            format!(
                "{n} firing{plural}, {} in total, {} ended within 5 minutes{listed}",
                length(&rule["seconds"]),
                rule["endedWithin5m"]
            )
        }
    }
}

fn firings(rule: &Value) -> BTreeSet<String> {
    let describe = |firing: &Value| {
        let (start, labels) = (
            date(api::time(&firing["start"])),
            api::labels(&firing["labels"]).without(rules::ALERT_NAME),
        );
        format!(
            "{start} {:>10}  {labels}{}",
            length(&firing["seconds"]),
            if firing["ongoing"] == true {
                ", still firing"
            } else {
                ""
            }
        )
    };
    items(&rule["firings"]).iter().map(describe).collect()
}

/// Marks firings with a block, and missing data with a question mark.
fn timeline(answer: &Value, rule: &Value) -> String {
    let number = |value: &Value| value.as_f64().unwrap_or_default();
    let ([start, end, n_bins], mut line) = (
        ["start", "end", "bins"].map(|key| number(&answer[key])),
        ['·'; WIDTH],
    );
    let missing = items(&rule["missing"]).iter().map(|note| {
        (
            '?',
            ["start", "end"].map(|key| (number(&note[key]) - start) / (end - start)),
        )
    });
    let firing = items(&rule["timeline"]).iter().map(|run| {
        (
            '█',
            [number(&run[0]) + 0.5, number(&run[1]) - 0.5].map(|bin| bin / n_bins),
        )
    });
    for (mark, shares) in missing.chain(firing) {
        let [first, last] = shares.map(|share| ((share * WIDTH as f64) as usize).min(WIDTH - 1));
        line[first..=last.max(first)].fill(mark);
    }
    format!("  {}", String::from_iter(line))
}
