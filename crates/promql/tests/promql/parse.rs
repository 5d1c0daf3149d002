//! The parser over the queries of scripts, of the compliance suite, and over random texts.
use std::{fs, path::Path};

use promql::{
    Options, parse, parse_with,
    script::{self, Command, Expectation},
};
use proptest::prelude::*;

const ALL: Options = Options::ALL;

/// Parses and prints the queries of all scripts in `folder`, and returns how many there are.
///
/// Parsing and printing the printed text must return the same text.
#[track_caller]
fn parse_and_print(folder: &Path) -> usize {
    let mut n_queries = 0;
    for file in testdata::files(folder, ".test") {
        let commands = script::read(&fs::read_to_string(&file).unwrap());
        let commands = commands.unwrap_or_else(|e| panic!("{}: {e}", file.display()));
        for command in commands {
            let Command::Eval(eval) = command else {
                continue;
            };
            let place = format!("{}:{}: {}", file.display(), eval.line, eval.query);
            match parse_with(&eval.query, ALL) {
                Ok(expr) => {
                    let printed = expr.to_string();
                    let again = parse_with(&printed, ALL).map(|expr| expr.to_string());
                    assert_eq!(again, Ok(printed), "{place}");
                }
                Err(error) => assert!(
                    matches!(eval.expected, Expectation::Failure(_)),
                    "{place}: {error}"
                ),
            }
            n_queries += 1;
        }
    }
    n_queries
}

#[test]
fn own_queries_are_parsed_and_printed() {
    parse_and_print(&testdata::own("promql"));
}

#[test]
#[ignore = "needs a corpus: make conformance CORPUS=dir"]
fn public_queries_are_parsed_and_printed() {
    let folder = testdata::corpus("promqltest/public");
    assert_eq!(parse_and_print(&folder), 1640);
}

#[test]
#[ignore = "needs a corpus: make conformance CORPUS=dir"]
fn compliance_queries_are_valid_or_invalid_as_expected() {
    let text = fs::read_to_string(testdata::corpus("compliance/public.jsonl")).unwrap();
    let mut n_parsed = 0;
    for line in text.lines() {
        let query: serde_json::Value = serde_json::from_str(line).unwrap();
        let text = query["query"].as_str().unwrap();
        match parse(text) {
            Ok(_) => n_parsed += 1,
            Err(error) => assert!(query["should_fail"].as_bool().unwrap(), "{text}: {error}"),
        }
    }
    assert!(n_parsed > 350, "{n_parsed}");
}

/// Generates texts, most of which are valid queries.
fn queries() -> impl Strategy<Value = String> {
    let leaf = prop_oneof![
        "[0-9]{1,3}(\\.[0-9])?",
        Just("0x1F".to_owned()),
        // Prometheus prints `Inf ^ 1` as `+Inf ^ 1`, which has a different syntax tree, hence the parentheses.
        Just("(Inf)".to_owned()),
        Just("5m30s".to_owned()),
        "[a-c:]{1,3}",
        Just("sum".to_owned()),
        Just("{\"a.b\",c!~'d.*'}".to_owned()),
        "[a-c]\\{[a-c]=\"[a-c\\u{e9}]*\"\\}",
    ];
    leaf.prop_recursive(5, 24, 3, |inner| {
        let op = prop::sample::select(vec![
            "+",
            "-",
            "*",
            "/",
            "%",
            "^",
            "atan2",
            "==",
            "!=",
            ">",
            "<=",
            "and",
            "or",
            "unless",
            "> bool",
            "+ on(a)",
            "* ignoring(b) group_left(c)",
            "or on(a, \"b.c\")",
            "+ fill(0)",
            "> bool on(a) fill_left(-1) fill_right(Inf)",
        ]);
        let modifier = prop::sample::select(vec![
            " offset 5m",
            " offset -1h",
            " @ 12.5",
            " @ start()",
            " anchored",
            " smoothed",
            "[5m] smoothed",
            "[5m]",
            "[5m:30s]",
            "[1h:] @ end()",
            "[2m] offset 1m",
            "[5m*2+(step()-1)]",
            "[-1m^2+range():min_of(5, 1m)]",
            " offset -(2*3)",
            " offset +max_of(-step(), 1)",
        ]);
        let call = prop::sample::select(vec![
            "rate",
            "abs",
            "sum",
            "sum by (a)",
            "max without (b, c)",
            "topk",
            "absent",
            "scalar",
            "count_values",
        ]);
        prop_oneof![
            (inner.clone(), op, inner.clone()).prop_map(|(l, op, r)| format!("{l} {op} {r}")),
            (inner.clone(), modifier).prop_map(|(e, m)| format!("{e}{m}")),
            (call.clone(), inner.clone()).prop_map(|(f, e)| format!("{f}({e})")),
            (call, inner.clone(), inner.clone()).prop_map(|(f, a, b)| format!("{f}({a}, {b})")),
            inner.clone().prop_map(|e| format!("({e})")),
            inner.prop_map(|e| format!("-{e}")),
        ]
    })
}

proptest! {
    #![proptest_config(ProptestConfig {
        cases: 512,
        failure_persistence: None,
        ..ProptestConfig::default()
    })]

    #[test]
    fn printed_queries_are_parsed_and_printed_unchanged(query in queries()) {
        if let Ok(expr) = parse_with(&query, ALL) {
            let printed = expr.to_string();
            let again = parse_with(&printed, ALL);
            prop_assert!(again.is_ok(), "{} -> {}: {:?}", query, printed, again);
            prop_assert_eq!(again.unwrap().to_string(), printed);
        }
    }

    #[test]
    fn arbitrary_text_does_not_cause_a_panic(text in any::<String>()) {
        let _ = parse_with(&text, ALL);
        let _ = script::read(&text);
    }

    #[test]
    fn arbitrary_tokens_do_not_cause_a_panic(
        words in prop::collection::vec(prop::sample::select(vec![
            "a", "sum", "by", "on", "(", ")", "{", "}", "[", "]", "5m", "1", "'x'", "=", "=~", "==", "-", "^",
            "@", "offset", ",", ":", "start", "step", "bool", "group_left", "fill", "#", "\n", "\\", "\u{e9}",
            "rate", "0x", "1e", "*", "%", "min_of", "_", ".", "</", "or", "\"",
        ]), 0..24),
    ) {
        for separator in ["", " "] {
            let text = words.join(separator);
            if let Err(error) = parse_with(&text, ALL) {
                prop_assert!(error.span.start <= error.span.end && error.span.end <= text.len(), "{:?}: {:?}", text, error);
            }
            let _ = script::read(&format!("eval instant at 1m x\n{text}\nload 5m\n{text}"));
        }
    }
}
