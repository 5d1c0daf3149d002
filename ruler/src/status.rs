//! Describes groups, rules and alerts for the HTTP API.
use model::{Labels, Millis, Timestamp};
use proto::v1;
use rules::{Alert, AlertState, Alerting, GroupState, Rule, RuleState};

pub(crate) fn group(GroupState { group, rules }: &GroupState, with_alerts: bool) -> v1::RuleGroup {
    let progress = || rules.iter().map(|state| &state.progress);
    let describe = |(one, state)| rule(one, state, with_alerts);
    v1::RuleGroup {
        name: group.config.name.clone(),
        file: group.config.file.clone(),
        interval_seconds: group.interval.as_seconds(),
        limit: group.limit as u64,
        rules: group.rules.iter().zip(rules).map(describe).collect(),
        evaluation_seconds: progress()
            .fold(Millis::ZERO, |sum, one| sum + one.took)
            .as_seconds(),
        last_evaluation_millis: millis(progress().filter_map(|one| one.attempted_at).max()),
    }
}

fn rule(rule: &Rule, state: &RuleState, with_alerts: bool) -> v1::Rule {
    let progress = &state.progress;
    let health = match (progress.attempted_at, &progress.error) {
        (None, _) => "unknown",
        (_, None) => "ok",
        (_, Some(_)) => "err",
    };
    let labels: Labels = rule.labels.iter().cloned().collect();
    v1::Rule {
        name: rule.name.clone(),
        query: rule.expr.clone(),
        labels: Some((&labels).into()),
        health: health.to_owned(),
        last_error: progress.error.clone().unwrap_or_default(),
        warning: progress.warning.clone().unwrap_or_default(),
        evaluation_seconds: progress.took.as_seconds(),
        last_evaluation_millis: millis(progress.attempted_at),
        alerting: rule
            .alerting
            .as_ref()
            .map(|rule| alerting(rule, state, with_alerts)),
    }
}

fn alerting(rule: &Alerting, state: &RuleState, with_alerts: bool) -> v1::AlertingRule {
    let without_alerts = state.progress.attempted_at.map(|_| AlertState::Inactive);
    let worst = state
        .alerts
        .active()
        .map(Alert::state)
        .max()
        .or(without_alerts);
    let annotations = rule.annotations.iter();
    let annotations: Labels = annotations
        .map(|(name, text)| (name, text.source()))
        .collect();
    let alerts = state.alerts.active().take_while(|_| with_alerts);
    v1::AlertingRule {
        state: worst.map_or("unknown", AlertState::as_str).to_owned(),
        for_seconds: rule.hold.as_seconds(),
        keep_firing_for_seconds: rule.keep_firing_for.as_seconds(),
        annotations: Some((&annotations).into()),
        alerts: alerts.map(alert).collect(),
    }
}

fn alert(alert: &Alert) -> v1::Alert {
    v1::Alert {
        labels: Some((&alert.labels).into()),
        annotations: Some((&alert.annotations).into()),
        state: alert.state().as_str().to_owned(),
        active_at_millis: alert.active_at.as_millis(),
        value: alert.value,
        keep_firing_since_millis: millis(alert.keep_firing_since),
    }
}

fn millis(at: Option<Timestamp>) -> i64 {
    at.map_or(0, Timestamp::as_millis)
}
