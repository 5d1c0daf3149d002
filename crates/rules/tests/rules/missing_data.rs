//! Rules while shards or queriers are missing.
use rules::WaitingAlert;

use crate::support::{NOTHING, Ruler, group};

const LOST: &str = r#"up{job="lost"}"#;
const KEPT: &str = r#"up{job="kept"}"#;

/// Returns a ruler that has evaluated `groups` while two targets were down, and then loses the series of one.
fn degraded(groups: &str) -> Ruler {
    let mut ruler = Ruler::new(groups);
    ruler.set(LOST, 0.0);
    ruler.set(KEPT, 0.0);
    ruler.run(10);
    ruler.sent();
    ruler.store.0.lock().missing = Some(LOST);
    ruler
}

#[test]
fn a_rule_of_single_series_runs_and_resolves_only_what_it_sees() {
    for expr in ["up == 0", "max_over_time(up[10s]) + 1 < 2"] {
        let mut ruler = degraded(&group(&format!("{{alert: A, expr: '{expr}'}}")));
        ruler.set(KEPT, 1.0);
        ruler.set(r#"up{job="new"}"#, 0.0);
        ruler.run(600);
        assert_eq!(ruler.summary(), ["firing lost", "firing new"]);
        assert_eq!(ruler.errors(), NOTHING);
        ruler.set(LOST, 1.0);
        ruler.store.0.lock().missing = None;
        ruler.run(10);
        assert_eq!(ruler.summary(), ["firing new"]);
    }
}

#[test]
fn an_alert_stays_if_its_labels_do_not_name_its_series() {
    let expr = r#"label_replace(up == 0, "job", "kept", "job", "lost") < 1"#;
    let mut ruler = Ruler::new(&group(&format!("{{alert: A, expr: '{expr}'}}")));
    ruler.set(LOST, 0.0);
    ruler.set(KEPT, 1.0);
    ruler.run(10);
    ruler.store.0.lock().missing = Some(LOST);
    ruler.run(20);
    assert_eq!(ruler.summary(), ["firing kept"]);
}

#[test]
fn a_recorded_series_that_may_be_missing_gets_no_marker() {
    let mut ruler = degraded(&group("{record: r, expr: up == 0}"));
    ruler.set(KEPT, 1.0);
    ruler.run(20);
    assert_eq!(
        [ruler.raw(r#"r{job="lost"}"#), ruler.raw(r#"r{job="kept"}"#)],
        [".", ".x"]
    );
}

#[test]
fn other_rules_wait_and_their_firing_alerts_are_still_sent_and_written() {
    let rules = "{alert: Many, expr: count(up) > 1}, {alert: Few, expr: count(up) < 2}, {alert: Other, expr: absent(other)}";
    let mut ruler = degraded(&group(rules));
    ruler.run(600);
    assert_eq!(ruler.errors(), ["waiting for data: shards are missing"; 2]);
    let sent = ruler.sent();
    let n_sent = |name| {
        sent.iter()
            .filter(|s| **s == format!(r#"firing {{alertname="{name}"}} {{}}"#))
            .count()
    };
    assert_eq!([n_sent("Many"), n_sent("Other"), sent.len()], [8, 8, 16]);
    assert_eq!(ruler.query(r#"count(ALERTS{alertname="Many"})"#), ["{} 1"]);
}

#[test]
fn a_rule_that_waits_does_not_repeat_that_an_alert_was_resolved() {
    let mut ruler = degraded(&group("{alert: A, expr: up == 0}"));
    ruler.set(KEPT, 1.0);
    ruler.run(10);
    ruler.sent();
    ruler.store.0.lock().is_unreachable = true;
    ruler.run(70);
    assert_eq!(ruler.sent(), [r#"firing {alertname="A", job="lost"} {}"#]);
}

#[test]
fn firing_alerts_stay_through_a_restart_while_their_rule_waits() {
    let groups = group("{alert: Many, expr: count(up) > 1, annotations: {a: b}}");
    let mut ruler = degraded(&groups);
    ruler.run(600);
    ruler.sent();
    ruler.crash();
    ruler.load(&groups);
    ruler.run(10);
    assert_eq!(ruler.sent(), [r#"firing {alertname="Many"} {a="b"}"#]);
}

#[test]
fn a_pending_alert_does_not_fire_on_data_that_is_missing() {
    let mut ruler = degraded(&group(
        "{alert: A, expr: up == 0, for: 30s}, {alert: B, expr: count(up), for: 30s}",
    ));
    ruler.run(60);
    assert_eq!(ruler.summary(), ["firing kept", "pending lost", "pending"]);
}

#[test]
fn an_explicit_strategy_applies_to_all_rules_of_its_group() {
    let with = |strategy| {
        let mut ruler = degraded(&format!(
            "[{{name: g, partial_response_strategy: {strategy}, rules: [{{alert: A, expr: up == 0}}, {{alert: B, expr: count(up) < 2}}]}}]"
        ));
        ruler.run(10);
        (ruler.summary().join(", "), ruler.errors().len())
    };
    assert_eq!(with("warn"), ("firing kept, firing".to_owned(), 0));
    assert_eq!(with("abort"), ("firing kept, firing lost".to_owned(), 2));
}

#[test]
fn after_a_long_outage_an_alert_waits_for_the_recording_rules_of_other_groups() {
    for (first, second) in [("g", "h"), ("h", "g")] {
        let record = format!("{{name: {first}, rules: [{{record: total, expr: count(up)}}]}}");
        let alert = format!("{{name: {second}, rules: [{{alert: A, expr: total > 1}}]}}");
        let mut ruler = degraded(&format!("[{record}, {alert}]"));
        ruler.store.0.lock().missing = None;
        ruler.run(10);
        ruler.store.0.lock().is_unreachable = true;
        ruler.run(600);
        ruler.store.0.lock().is_unreachable = false;
        ruler.run(30);
        assert!(ruler.sent().iter().all(|sent| sent.starts_with("firing")));
        assert_eq!(
            (ruler.summary(), ruler.errors()),
            (vec!["firing".to_owned()], vec![])
        );
    }
}

#[test]
fn one_alert_says_that_rules_have_waited_for_two_minutes() {
    let mut ruler = degraded(&group(
        "{alert: A, expr: count(up)}, {record: r, expr: sum(up)}",
    ));
    let mut alert = WaitingAlert::default();
    let mut after = |ruler: &mut Ruler, seconds| {
        ruler.run(seconds);
        alert.update("ruler-1", &ruler.rules, ruler.now(), "http://a")
    };
    assert_eq!(after(&mut ruler, 120), None);
    let sent = after(&mut ruler, 10).unwrap();
    expect_test::expect![[r#"{alertname="PleiadesRulesWaiting", severity="critical"} {description="ruler-1 reports that A is waiting for data: shards are missing. If other members reach these ingesters, check the network of ruler-1 and of its querier", runbook_url="http://a/runbooks/pleiadesruleswaiting", summary="2 rules wait for missing data. Such alerts neither start nor end"}"#]]
        .assert_eq(&format!("{} {}", sent.labels, sent.annotations));
    assert_eq!(after(&mut ruler, 10), None);
    ruler.store.0.lock().missing = None;
    assert_eq!(after(&mut ruler, 10).unwrap().ends_at, ruler.now());
    assert_eq!(after(&mut ruler, 100), None);
}

#[test]
fn an_alert_that_has_ended_while_its_rule_waited_is_resolved_after_a_restart() {
    let groups = group("{alert: A, expr: min(up) == 0, annotations: {v: '{{ $value }}'}}");
    let mut ruler = degraded(&groups);
    ruler.set(LOST, 1.0);
    ruler.set(KEPT, 1.0);
    ruler.run(50);
    ruler.crash();
    ruler.store.0.lock().missing = None;
    ruler.load(&groups);
    ruler.sent();
    ruler.run(10);
    assert_eq!(ruler.sent(), [r#"resolved {alertname="A"} {v="0"}"#]);
    assert_eq!(ruler.query(r#"{alertname="A"}"#), NOTHING);
}

#[test]
fn an_end_that_is_found_late_after_a_wait_is_sent_only_if_it_is_still_true() {
    for (value, expected) in [(0.0, "firing"), (1.0, "resolved")] {
        let mut ruler = degraded(&group("{alert: A, expr: min(up) == 0}"));
        ruler.set(LOST, 1.0);
        ruler.set(KEPT, 1.0);
        ruler.run(20);
        ruler.store.0.lock().missing = None;
        ruler.store.0.lock().latency = model::Millis::from_seconds(15);
        ruler.run(10);
        ruler.store.0.lock().latency = model::Millis::ZERO;
        ruler.set(KEPT, value);
        ruler.run(10);
        assert_eq!(
            ruler.sent(),
            [format!(r#"{expected} {{alertname="A"}} {{}}"#)]
        );
    }
}
