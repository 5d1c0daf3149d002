//! Recording rules and the ends of their series.
use std::sync::Arc;

use model::{Histogram, Value};

use crate::support::{Ruler, at, group, labels, parse_groups};

#[test]
fn results_get_the_name_and_the_labels_of_the_rule_and_its_group() {
    let rule = "{record: r, expr: up + 1, labels: {team: own, gone: ''}}";
    let mut ruler = Ruler::new(&format!(
        "[{{name: g, labels: {{team: all, tier: x}}, rules: [{rule}]}}]"
    ));
    ruler.set(r#"up{job="a", gone="soon"}"#, 1.0);
    ruler.run(10);
    assert_eq!(
        ruler.query("r"),
        [r#"{__name__="r", job="a", team="own", tier="x"} 2"#]
    );
}

#[test]
fn a_rule_sees_the_results_and_the_markers_of_the_rules_before_it() {
    let mut ruler = Ruler::new(&group(
        "{record: first, expr: up}, {record: second, expr: first}",
    ));
    ruler.set("up", 1.0);
    ruler.run(20);
    ruler.set("up", f64::NAN);
    ruler.run(30);
    assert_eq!([ruler.raw("first"), ruler.raw("second")], ["..x", "..x"]);
}

#[test]
fn the_query_offset_moves_the_query_and_its_samples() {
    let mut ruler = Ruler::new("[{name: g, query_offset: 1m, rules: [{record: r, expr: time()}]}]");
    ruler.run(10);
    assert_eq!(ruler.query("scalar(timestamp(r) - r)"), ["{} 0"]);
    assert_eq!(ruler.query("count(time() - r > 60 <= 70)"), ["{} 1"]);
}

#[test]
fn duplicate_series_and_too_many_series_are_errors() {
    let rules = "[{record: a, expr: up, labels: {job: same}}, {record: b, expr: up}, {record: c, expr: sum(up)}]";
    let mut ruler = Ruler::new(&format!("[{{name: g, limit: 1, rules: {rules}}}]"));
    ruler.set(r#"up{job="x"}"#, 1.0);
    ruler.set(r#"up{job="y"}"#, 1.0);
    ruler.run(10);
    let same = "vector contains metrics with the same labelset after applying rule labels";
    assert_eq!(ruler.errors(), [same, "exceeded limit of 1 with 2 series"]);
    assert_eq!(
        ruler.query(r#"{__name__=~"a|b|c"}"#),
        [r#"{__name__="c"} 2"#]
    );
}

#[test]
fn histograms_are_recorded_and_printed_by_templates() {
    let alert = "{alert: A, expr: r, annotations: {v: '{{ $value }}'}}";
    let mut ruler = Ruler::new(&group(&format!("{{record: r, expr: h * 2}}, {alert}")));
    let histogram = Histogram {
        sum: 1.5,
        ..Histogram::default()
    };
    ruler
        .store
        .0
        .lock()
        .write([(labels("h"), at(0), Value::Histogram(Arc::new(histogram)))]);
    ruler.run(10);
    assert_eq!(ruler.query("histogram_sum(r)"), ["{} 3"]);
    assert_eq!(ruler.alerts()[0].annotations.value("v"), "{count:0, sum:3}");
}

#[test]
fn a_series_that_passes_between_two_rules_of_a_group_has_no_gap() {
    let mut ruler = Ruler::new(&group(
        "{record: r, expr: up == 0}, {record: r, expr: up == 1}",
    ));
    for value in [0.0, 1.0, 0.0, 2.0] {
        ruler.set("up", value);
        ruler.run(10);
    }
    assert_eq!(ruler.raw("r"), "...x");
}

#[test]
fn a_series_that_ends_during_a_restart_gets_its_marker_and_those_of_other_groups_do_not() {
    let groups =
        "[{name: g, rules: [{record: r, expr: up}]}, {name: h, rules: [{record: r, expr: other}]}]";
    let mut ruler = Ruler::new(groups);
    ruler.set(r#"up{job="a"}"#, 1.0);
    ruler.set(r#"other{job="b"}"#, 1.0);
    ruler.run(20);
    ruler.crash();
    ruler.set(r#"up{job="a"}"#, f64::NAN);
    ruler.run(20);
    ruler.load(groups);
    ruler.run(20);
    assert_eq!(
        [ruler.raw(r#"r{job="a"}"#), ruler.raw(r#"r{job="b"}"#)],
        ["..x", "...."]
    );
}

#[test]
fn an_edit_that_only_removes_a_label_changes_the_known_series() {
    let mut ruler = Ruler::new(&group("{record: r, expr: up}"));
    ruler.set(r#"up{job="a"}"#, 1.0);
    ruler.run(20);
    ruler.load(&group("{record: r, expr: up, labels: {job: ''}}"));
    ruler.run(40);
    assert_eq!(ruler.query("r"), [r#"{__name__="r"} 1"#]);
}

#[test]
fn a_rule_has_dependents_if_a_later_one_may_use_its_series() {
    for (later, expected) in [
        ("{record: b, expr: up}, {alert: A, expr: b}", false),
        (
            "{record: b, expr: up}, {record: c, expr: 'sum(rate(a[1m]))'}",
            true,
        ),
        ("{record: a, expr: down}", true),
        (r#"{record: b, expr: '{job="x"}'}"#, true),
        (
            r#"{alert: A, expr: up, annotations: {x: '{{ query "a" }}'}}"#,
            true,
        ),
    ] {
        let groups = parse_groups(&group(&format!("{{record: a, expr: up}}, {later}")));
        assert_eq!(groups[0].rules[0].has_dependents, expected, "{later}");
    }
}
