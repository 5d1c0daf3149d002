//! A backtest as text, with a timeline for each rule.
use std::collections::BTreeSet;

use model::{Millis, format_duration};
use querier::answers::{Backtest, BacktestRule, Firing, Number, Period};

use crate::{promtool::rule_files::troubles, time::date};

/// The characters of a timeline.
const WIDTH: usize = 72;

/// A rule before or after an edit, if it exists then.
type Side<'r> = Option<&'r BacktestRule>;

/// Describes the rules of `backtest`, or how they differ from the `old` ones.
pub(super) fn lines(backtest: &Backtest, old: Option<&[BacktestRule]>) -> Vec<String> {
    let [start, end] = [backtest.period.start, backtest.period.end].map(|at| date(at.time()));
    let mut lines = vec![format!("  {start:<0$}{end:>0$}", WIDTH / 2)];
    let Some(old) = old else {
        for one in &backtest.rules {
            lines.extend([
                String::new(),
                format!("{}: {}", one.rule.name, summary(Some(one))),
                timeline(backtest, Some(one)),
            ]);
            lines.extend(
                firings(Some(one))
                    .iter()
                    .map(|firing| format!("  {firing}")),
            );
            lines.extend(troubles(&one.troubles));
        }
        return lines;
    };
    let mut n_equal = 0;
    for (old, new) in pairs(old, &backtest.rules) {
        let (before, after) = (firings(old), firings(new));
        if before == after
            && summary(old) == summary(new)
            && let Some((old, new)) = old.zip(new)
            && old.rule.query == new.rule.query
            && new.troubles.error.is_none()
        {
            n_equal += 1;
            continue;
        }
        lines.push(String::new());
        lines.extend(new.or(old).map(|one| one.rule.name.clone()));
        for (when, rule) in [("before", old), ("after", new)] {
            lines.extend([
                format!("  {when}: {}", summary(rule)),
                timeline(backtest, rule),
            ]);
        }
        for firing in before.symmetric_difference(&after) {
            let sign = if after.contains(firing) { '+' } else { '-' };
            lines.push(format!("{sign} {firing}"));
        }
        lines.extend(new.iter().flat_map(|new| troubles(&new.troubles)));
    }
    lines.extend([String::new(), format!("Unchanged rules: {n_equal}.")]);
    lines
}

/// Pairs the rules by name, and among namesakes by labels and expression.
fn pairs<'r>(old: &'r [BacktestRule], new: &'r [BacktestRule]) -> Vec<(Side<'r>, Side<'r>)> {
    let mut left: Vec<_> = old.iter().collect();
    let mut partners = vec![None; new.len()];
    let likenesses: [fn(&BacktestRule, &BacktestRule) -> bool; 3] = [
        |a, b| a.labels == b.labels && a.rule.query == b.rule.query,
        |a, b| a.labels == b.labels,
        |_, _| true,
    ];
    for is_like in likenesses {
        for (partner, new) in partners
            .iter_mut()
            .zip(new)
            .filter(|(partner, _)| partner.is_none())
        {
            let index = left
                .iter()
                .position(|old| old.rule.name == new.rule.name && is_like(old, new));
            *partner = index.map(|index| left.remove(index));
        }
    }
    let removed = left.into_iter().map(|old| (Some(old), None));
    partners
        .into_iter()
        .zip(new.iter().map(Some))
        .chain(removed)
        .collect()
}

fn length(seconds: Number) -> String {
    format_duration(Millis::from_seconds(seconds.0.round() as i64))
}

fn summary(rule: Side<'_>) -> String {
    let Some(rule) = rule else {
        return "no such rule".to_owned();
    };
    let Some(tally) = &rule.tally else {
        return "not evaluated".to_owned();
    };
    let count = match tally.count {
        0 => return "no firings".to_owned(),
        1 => "1 firing".to_owned(),
        n => format!("{n} firings"),
    };
    let mut text = format!(
        "{count}, {} in total, {} ended within 5 minutes",
        length(tally.seconds),
        tally.ended_within5m
    );
    if tally.count > rule.firings.len() as u64 {
        text += &format!("; the last {} are listed", rule.firings.len());
    }
    text
}

fn firings(rule: Side<'_>) -> BTreeSet<String> {
    let describe = |firing: &Firing| {
        let start = date(firing.start.time());
        let labels = firing.labels.0.without(rules::ALERT_NAME);
        let state = if firing.ongoing { ", still firing" } else { "" };
        format!("{start} {:>10}  {labels}{state}", length(firing.seconds))
    };
    rule.iter()
        .flat_map(|rule| &rule.firings)
        .map(describe)
        .collect()
}

/// Marks firings with a block, and missing data with a question mark.
fn timeline(backtest: &Backtest, rule: Side<'_>) -> String {
    let mut line = ['·'; WIDTH];
    let mut mark = |mark: char, shares: [f64; 2]| {
        let [first, last] = shares.map(|share| ((share * WIDTH as f64) as usize).min(WIDTH - 1));
        line[first..=last.max(first)].fill(mark);
    };
    let Period { start, end } = backtest.period;
    for note in rule
        .iter()
        .flat_map(|rule| &rule.troubles.missing)
        .flatten()
    {
        mark(
            '?',
            [note.period.start, note.period.end].map(|at| (at.0 - start.0) / (end.0 - start.0)),
        );
    }
    for [first, after] in rule
        .iter()
        .flat_map(|rule| &rule.tally)
        .flat_map(|tally| &tally.timeline)
    {
        mark(
            '█',
            [*first as f64 + 0.5, *after as f64 - 0.5].map(|bin| bin / backtest.bins as f64),
        );
    }
    format!("  {}", String::from_iter(line))
}
