//! `pleiades test rules`, on the shipped alerts and on tests that fail.
use std::{collections::BTreeSet, fs, path::Path};

use config::{ParseContext, RuleKind, rule_tests::TestFile};
use expect_test::expect;

use crate::support::{assert_prints, printed};

async fn run(path: &Path, flags: &[&str]) -> (i32, String) {
    printed(&[&["test", "rules", path.to_str().unwrap()], flags].concat()).await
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
    let (all, _) = TestFile::parse(
        "rule_files: [../base/rules.yml, ../base/rules/*.yml]",
        &folder,
    )
    .unwrap();
    let rules = all
        .groups(false, &ParseContext::default())
        .unwrap()
        .into_iter()
        .flat_map(|group| group.rules);
    let alerts = rules.filter(|rule| matches!(rule.kind, RuleKind::Alert { .. }));
    assert_eq!(
        firing,
        alerts
            .map(|rule| (rule.name().to_owned(), rule.labels["severity"].clone()))
            .collect()
    );
    assert_eq!(quiet, firing.into_iter().map(|(name, _)| name).collect());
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
