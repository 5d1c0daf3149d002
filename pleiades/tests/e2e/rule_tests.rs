//! `pleiades test rules`, on the shipped alerts and on tests that fail.
use std::{collections::BTreeSet, fs, path::Path};

use config::{ParseContext, Rule, RuleKind, rule_tests::TestFile};
use expect_test::expect;

use crate::support::{assert_prints, printed};

async fn run(path: &Path, flags: &[&str]) -> (i32, String) {
    printed(&[&["test", "rules", path.to_str().unwrap()], flags].concat()).await
}

fn shipped_rules() -> impl Iterator<Item = Rule> {
    let files = "rule_files: [rules.yml, rules/*.yml]";
    let (all, _) = TestFile::parse(files, &testdata::own("../deploy/base")).unwrap();
    let groups = all.groups(false, &ParseContext::default()).unwrap();
    groups.into_iter().flat_map(|group| group.rules)
}

#[tokio::test]
async fn every_shipped_alert_fires_and_stays_quiet_in_its_test() {
    let folder = testdata::own("../deploy/rule-tests");
    let (mut firing, mut quiet) = (BTreeSet::new(), BTreeSet::from(["Watchdog".to_owned()]));
    for path in testdata::files(&folder, ".yml") {
        assert_prints(run(&path, &[]).await, 0, "SUCCESS");
        let (file, _) = TestFile::parse(&fs::read_to_string(path).unwrap(), &folder).unwrap();
        for one in file.tests.iter().flat_map(|test| &test.alert_rule_test) {
            firing.extend(
                one.exp_alerts
                    .iter()
                    .map(|alert| (one.alertname.clone(), alert.exp_labels["severity"].clone())),
            );
            quiet.extend(one.exp_alerts.is_empty().then(|| one.alertname.clone()));
        }
    }
    assert_eq!(
        firing,
        shipped_rules()
            .filter(|rule| matches!(rule.kind, RuleKind::Alert { .. }))
            .map(|rule| (rule.name().to_owned(), rule.labels["severity"].clone()))
            .collect()
    );
    assert_eq!(quiet, firing.into_iter().map(|(name, _)| name).collect());
}

#[test]
fn every_shipped_alert_has_a_description_and_one_runbook() {
    let page = fs::read_to_string(testdata::own("../docs/guides/alerts.md")).unwrap();
    for rule in shipped_rules() {
        let RuleKind::Alert {
            name, annotations, ..
        } = &rule.kind
        else {
            continue;
        };
        let keys: Vec<_> = annotations.keys().map(String::as_str).collect();
        assert_eq!(keys, ["description", "runbook_url", "summary"], "{name}");
        let summary = annotations["summary"].as_str();
        assert!(!annotations["description"].contains(summary), "{name}");
        // The chart replaces the beginning as text.
        let url = format!("{{{{ $externalURL }}}}/runbooks/{}", name.to_lowercase());
        assert_eq!(annotations["runbook_url"], url);
        let heading = format!("\n### {name}\n");
        assert_eq!(page.matches(heading.as_str()).count(), 1, "{name}");
    }
}

/// promtool 3.12 prints the same.
#[tokio::test]
async fn failures_are_printed_as_in_promtool() {
    let (path, report) = (
        testdata::own("config/unit-tests/failing.yml"),
        tempfile::NamedTempFile::new().unwrap(),
    );
    let (code, output) = run(&path, &["--junit", report.path().to_str().unwrap()]).await;
    assert_eq!(code, 1);
    expect![[r#"
        FAILED:
            name: wrong,
            alertname: Long, time: 3m30s,
                exp:[
                    0:
                      Labels:{alertname="Long", queue="all"}
                      Annotations:{summary="2 in eu"}
                    ],
                got:[
                    0:
                      Labels:{alertname="Long", queue="all"}
                      Annotations:{summary="3 in eu"}
                    ]
            expr: "queue:length", time: 4m,
                exp: {__name__="queue:length"} 2.5E-02
                got: nil
            expr: "length[1m]", time: 0s, err: rule result is not a vector or scalar
            rule: queue:length, time: 2m0s, err: vector contains metrics with the same labelset after applying rule labels"#]].assert_eq(output.replace(" \n", "\n").trim());
    let xml = fs::read_to_string(report).unwrap();
    assert!(
        xml.contains(r#"tests="3" failures="4" errors="0""#)
            && xml.contains(r#"<testcase name="&lt;passes&gt;"></testcase>"#),
        "{xml}"
    );
    assert_prints(run(&path, &["--run=^<pass"]).await, 0, "SUCCESS");
    assert_prints(
        run(&path, &["--diff"]).await,
        1,
        r#"0: Annotations: "summary": "2 in eu" => "3 in eu""#,
    );
}

#[tokio::test]
async fn an_empty_annotation_differs_from_none() {
    let folder = tempfile::tempdir().unwrap();
    let rules = "groups: [{name: g, rules: [{alert: A, expr: vector(1), annotations: {pod: '{{ $labels.pod }}'}}]}]";
    fs::write(folder.path().join("rules.yml"), rules).unwrap();
    let path = folder.path().join("test.yml");
    for (annotations, code, text) in [
        ("{pod: ''}", 0, "SUCCESS"),
        ("{}", 1, r#"Annotations:{pod=""}"#),
        (
            "{pod: '', other: ''}",
            1,
            r#"Annotations:{other="", pod=""}"#,
        ),
    ] {
        let test = format!(
            "{{eval_time: 1m, alertname: A, exp_alerts: [{{exp_annotations: {annotations}}}]}}"
        );
        let file = format!("rule_files: [rules.yml]\ntests: [{{alert_rule_test: [{test}]}}]");
        fs::write(&path, file).unwrap();
        assert_prints(run(&path, &[]).await, code, text);
    }
}

#[tokio::test]
#[ignore = "needs a corpus: make conformance CORPUS=dir"]
async fn the_unit_tests_of_promtool_have_its_outcomes() {
    let failing = [
        "bad-promql",
        "bad-rules-error-test",
        "failing",
        "rules_run_fuzzy",
        "rules_run_no_fuzzy",
    ];
    let passing = [
        "negative-offset-test",
        "no-test-group-interval",
        "start-time-test",
    ];
    for (names, code, text) in [(&failing[..], 1, "FAILED:\n    "), (&passing, 0, "SUCCESS")] {
        for name in names {
            assert_prints(
                run(
                    &testdata::corpus(&format!("config/promtool/{name}.yml")),
                    &[],
                )
                .await,
                code,
                text,
            );
        }
    }
}
