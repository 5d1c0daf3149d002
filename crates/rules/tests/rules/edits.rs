//! Changes of rule files.
use crate::support::{NOTHING, Ruler, group, send_states};

const ALERT: &str = "{alert: A, expr: up == 0, for: 30s, labels: {severity: page}}";
const RECORD: &str = "{record: r, expr: up}";
const RECORDED: &str = r#"r{job="a"}"#;

/// Returns a ruler that has evaluated `groups` for a minute while a target was down.
fn running(groups: &str) -> Ruler {
    let mut ruler = Ruler::new(groups);
    ruler.set(r#"up{job="a"}"#, 0.0);
    ruler.run(60);
    ruler.sent();
    ruler
}

#[test]
fn alerts_and_series_go_on_through_edits_that_keep_their_rules() {
    let both = format!("{ALERT}, {RECORD}");
    for edited in [
        group(&format!(
            "{{record: new, expr: vector(1)}}, {RECORD}, {ALERT}"
        )),
        group(&both.replace("up == 0", "up < 1")),
        group(&both.replace("page", r#"'{{ "page" }}'"#)),
        format!("[{{name: renamed, rules: [{both}]}}]"),
        format!("[{{name: g, interval: 5s, rules: [{both}]}}]"),
        format!("[{{name: g, rules: [{ALERT}]}}, {{name: h, rules: [{RECORD}]}}]"),
        group(&format!(
            "{ALERT}, {{record: r, expr: sum(up), labels: {{job: a}}}}"
        )),
    ] {
        let mut ruler = running(&group(&both));
        let before = ruler.alerts();
        ruler.load(&edited);
        assert_eq!(ruler.alerts(), before, "{edited}");
        ruler.run(30);
        assert_eq!(ruler.alerts(), before, "{edited}");
        assert!(!ruler.raw(RECORDED).contains('x'), "{edited}");
        assert_eq!(ruler.sent(), NOTHING, "{edited}");
    }
}

#[test]
fn an_alert_that_no_longer_holds_is_resolved_and_its_series_end() {
    for edited in [
        group(&ALERT.replace("up == 0", "up == 1")),
        group(&ALERT.replace("up == 0", "up == 1")).replace("name: g", "name: renamed"),
        group(
            &ALERT
                .replace("page", "mail")
                .replace("for: 30s", "for: 1h, keep_firing_for: 1h"),
        ),
        group(RECORD),
        "[]".to_owned(),
    ] {
        let mut ruler = running(&group(ALERT));
        ruler.load(&edited);
        ruler.run(10);
        let resolved = r#"resolved {alertname="A", job="a", severity="page"} {}"#;
        assert_eq!(ruler.sent(), [resolved], "{edited}");
        assert_eq!(ruler.query(r#"{severity="page"}"#), NOTHING, "{edited}");
    }
}

#[test]
fn the_series_of_a_removed_rule_or_group_end_at_once() {
    for edited in [group(ALERT), "[]".to_owned()] {
        let mut ruler = running(&group(&format!("{RECORD}, {ALERT}")));
        ruler.load(&edited);
        assert_eq!(ruler.raw(RECORDED), "......x");
    }
}

#[test]
fn a_relabeled_series_is_replaced_in_one_evaluation_so_that_joins_go_on() {
    let rules = |team| {
        let owner = format!("{{record: owner, expr: up, labels: {{team: {team}}}}}");
        group(&format!(
            "{owner}, {{record: joined, expr: up + on (job) group_left owner}}"
        ))
    };
    let mut ruler = running(&rules("red"));
    ruler.load(&rules("blue"));
    assert_eq!(ruler.query("owner").len(), 1);
    ruler.run(10);
    assert_eq!(
        ruler.query("owner"),
        [r#"{__name__="owner", job="a", team="blue"} 0"#]
    );
    assert_eq!(
        (ruler.raw(r#"joined{job="a"}"#), ruler.errors()),
        (".......".to_owned(), vec![])
    );
}

#[test]
fn rules_with_the_same_name_and_labels_keep_their_own_alerts() {
    let rule = |job| format!(r#"{{alert: A, expr: 'up{{job="{job}"}}', for: 30s}}"#);
    let mut ruler = running(&group(&format!("{}, {}", rule("b"), rule("a"))));
    ruler.set(r#"up{job="b"}"#, 0.0);
    ruler.run(10);
    ruler.load(&group(&rule("a")));
    ruler.run(10);
    assert_eq!(
        (ruler.summary(), ruler.sent()),
        (vec!["firing a".to_owned()], vec![])
    );
}

#[test]
fn removing_one_of_two_copies_of_a_rule_ends_nothing() {
    let copy = |name| format!("{{name: {name}, rules: [{ALERT}, {RECORD}]}}");
    let mut ruler = running(&format!("[{}, {}]", copy("g"), copy("h")));
    ruler.load(&format!("[{}]", copy("h")));
    ruler.run(20);
    assert!(ruler.sent().iter().all(|sent| sent.starts_with("firing")));
    assert!(!ruler.raw(RECORDED).contains('x'));
}

#[test]
fn a_firing_alert_is_pending_again_if_for_is_raised_beyond_its_age() {
    let mut ruler = running(&group(ALERT));
    let active_at = ruler.alerts()[0].active_at;
    ruler.load(&group(&ALERT.replace("30s", "100s")));
    ruler.run(40);
    assert_eq!(
        (ruler.summary(), ruler.sent()),
        (vec!["pending a".to_owned()], vec![])
    );
    ruler.run(10);
    assert_eq!(
        (ruler.sent().len(), ruler.alerts()[0].active_at),
        (1, active_at)
    );
}

#[test]
fn a_standby_that_takes_over_a_renamed_group_ends_the_series_that_it_never_wrote() {
    let mut ruler = running(&group(RECORD));
    ruler.hand_over();
    ruler.set(r#"up{job="a"}"#, f64::NAN);
    ruler.load(&format!("[{{name: renamed, rules: [{RECORD}]}}]"));
    ruler.run(10);
    assert_eq!(ruler.raw(RECORDED), "......x");
}

#[test]
fn a_process_that_starts_right_after_an_edit_ends_what_the_old_rules_have_left() {
    let rules = |group, team| {
        let fields = format!("expr: up < 1, labels: {{team: {team}}}");
        format!("[{{name: {group}, rules: [{{record: r, {fields}}}, {{alert: A, {fields}}}]}}]")
    };
    for edited in [rules("g", "new"), rules("renamed", "old")] {
        let mut ruler = running(&rules("g", "old"));
        ruler.sent();
        ruler.set(r#"up{job="a"}"#, 1.0);
        ruler.load(&edited);
        ruler.hand_over();
        ruler.run(10);
        assert_eq!(ruler.query(r#"{team="old"}"#), NOTHING, "{edited}");
        assert_eq!(
            ruler.sent(),
            [r#"resolved {alertname="A", job="a", team="old"} {}"#]
        );
    }
}

#[test]
fn a_process_that_evaluates_a_relabeled_rule_before_it_hears_of_the_old_alert_resolves_it_once() {
    let edited = group(&ALERT.replace("page", "mail").replace("30s", "1h"));
    for does_standby_hear_first in [false, true] {
        let mut ruler = running(&group(ALERT));
        ruler.load(&edited);
        let mut standby = ruler.rules.clone();
        ruler.crash();
        ruler.load(&edited);
        ruler.run(10);
        if does_standby_hear_first {
            send_states(&ruler.rules, &mut standby);
        }
        for _ in 0..2 {
            send_states(&standby, &mut ruler.rules);
            ruler.run(10);
        }
        let resolved = r#"resolved {alertname="A", job="a", severity="page"} {}"#;
        assert_eq!(ruler.sent(), [resolved]);
        assert_eq!(ruler.query(r#"{severity="page"}"#), NOTHING);
        send_states(&ruler.rules, &mut standby);
        ruler.rules = standby;
        assert_eq!(ruler.summary(), ["pending a"]);
    }
}

#[test]
fn a_rule_that_returns_within_minutes_fires_again_at_once() {
    for (absence, is_continued) in [(60, true), (310, false)] {
        let mut ruler = running(&group(ALERT));
        let since = ruler.alerts()[0].active_at;
        ruler.load("[]");
        ruler.run(absence);
        ruler.sent();
        ruler.load(&group(ALERT));
        ruler.run(10);
        assert_eq!(ruler.alerts()[0].active_at == since, is_continued);
        assert_eq!(ruler.sent().len(), usize::from(is_continued));
    }
}
