//! The labels and annotations of alerts.
use model::Millis;

use crate::support::{NOTHING, Ruler, group};

const TEAM: &str = r#"{alert: A, expr: up == 0, labels: {team: '{{ with printf "owner{job=%q}" $labels.job | query }}{{ . | first | label "team" }}{{ end }}'}}"#;

/// Returns a ruler with `n` targets that are down, each of which has an owner.
fn with_owners(n: usize) -> Ruler {
    let mut ruler = Ruler::new(&group(TEAM));
    for i in 0..n {
        ruler.set(&format!(r#"up{{job="งี้{i}"}}"#), 0.0);
        ruler.set(&format!(r#"owner{{job="งี้{i}", team="t"}}"#), 1.0);
    }
    ruler
}

fn n_routed(ruler: &Ruler) -> usize {
    ruler
        .alerts()
        .iter()
        .filter(|a| a.labels.value("team") == "t")
        .count()
}

#[test]
fn templates_see_the_series_its_value_and_the_installation() {
    let labels = r#"{severity: '{{ if eq $labels.job "db" }}page{{ end }}', alertname: ignored}"#;
    let text = "{{ $labels.__name__ }} is {{ $value }} in {{ $externalLabels.region }}: {{ $externalURL }} {{ pathPrefix }}";
    let mut ruler = Ruler::new(&group(&format!(
        "{{alert: A, expr: up, labels: {labels}, annotations: {{s: '{text}'}}}}"
    )));
    ruler.set(r#"up{job="a"}"#, 1.0);
    ruler.set(r#"up{job="db"}"#, 2.0);
    ruler.run(10);
    assert_eq!(
        ruler.sent(),
        [
            r#"firing {alertname="A", job="a"} {s="up is 1 in eu: http://pleiades/path /path"}"#,
            r#"firing {alertname="A", job="db", severity="page"} {s="up is 2 in eu: http://pleiades/path /path"}"#,
        ]
    );
}

#[test]
fn a_label_that_changes_with_the_value_makes_another_alert() {
    let mut ruler = Ruler::new(&group(
        "{alert: A, expr: up, labels: {level: '{{ $value }}'}}",
    ));
    for value in [1.0, 2.0] {
        ruler.set("up", value);
        ruler.run(10);
    }
    let sent = ruler.sent();
    let expected = [
        r#"resolved {alertname="A", level="1"} {}"#,
        r#"firing {alertname="A", level="2"} {}"#,
    ];
    assert_eq!(sent[1..], expected);
}

#[test]
fn each_of_many_alerts_gets_the_answer_to_its_own_query() {
    let mut ruler = with_owners(300);
    ruler.run(10);
    assert_eq!((n_routed(&ruler), ruler.errors()), (300, vec![]));
    // The rule, the lookup of its previous alerts, and each template once.
    assert_eq!(ruler.store.0.lock().n_queries, 302);
}

#[test]
fn queries_that_take_too_long_show_in_the_health_and_known_alerts_keep_their_labels() {
    let mut ruler = with_owners(100);
    ruler.run(10);
    ruler.sent();
    ruler.store.0.lock().latency = Millis::from_seconds(2);
    ruler.run(10);
    let error = "a query in a template failed: the queries of these templates take more than 60 s";
    assert_eq!(ruler.errors(), [error]);
    assert_eq!((n_routed(&ruler), ruler.sent()), (100, vec![]));
}

#[test]
fn the_results_of_queries_are_limited_in_size() {
    let rule = r#"{alert: A, expr: up, annotations: {a: '{{ printf "large + %s" $labels.job | query | len }}'}}"#;
    let mut ruler = Ruler::new(&group(rule));
    ruler.set(&format!(r#"large{{text="{}"}}"#, "x".repeat(4 << 20)), 1.0);
    for i in 0..20 {
        ruler.set(&format!(r#"up{{job="{i}"}}"#), 1.0);
    }
    ruler.run(10);
    assert!(ruler.errors()[0].ends_with("return over 64 MiB"));
    assert_eq!(ruler.alerts().len(), 20);
}

#[test]
fn missing_data_does_not_change_the_labels_of_an_alert() {
    let mut ruler = with_owners(1);
    ruler.run(10);
    ruler.sent();
    ruler.store.0.lock().missing = Some("owner");
    ruler.run(10);
    assert_eq!((n_routed(&ruler), ruler.sent()), (1, vec![]));
}

#[test]
fn the_error_of_a_template_becomes_its_text_and_only_a_failed_query_is_unhealthy() {
    let ruler = |template: &str| {
        let rule = format!("{{alert: A, expr: vector(1), annotations: {{a: '{template}'}}}}");
        let mut ruler = Ruler::new(&group(&rule));
        ruler.run(10);
        assert!(ruler.sent()[0].contains("<error expanding template: "));
        ruler
    };
    assert_eq!(ruler(r#"{{ query "nothing" | first }}"#).errors(), NOTHING);
    assert!(ruler(r#"{{ query "a(" }}"#).errors()[0].contains("parse error"));
}
