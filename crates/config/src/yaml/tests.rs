use expect_test::{Expect, expect};
use proptest::prelude::*;

use super::*;

fn describe(node: &Node) -> String {
    let position = format!("{}:{}", node.position.line, node.position.column);
    match &node.value {
        Value::Null => format!("{position} null"),
        Value::Scalar { text, plain } => {
            format!("{position} {}{text:?}", if *plain { "" } else { "quoted " })
        }
        Value::Sequence(items) => {
            let items: Vec<_> = items.iter().map(describe).collect();
            format!("{position} [{}]", items.join(", "))
        }
        Value::Mapping(pairs) => {
            let pairs = pairs
                .iter()
                .map(|(key, node)| format!("{}@{}: {}", key.text, key.line, describe(node)));
            format!("{position} {{{}}}", pairs.collect::<Vec<_>>().join(", "))
        }
    }
}

#[track_caller]
fn check(text: &str, expected: Expect) {
    let description = match parse(text) {
        Ok(node) => describe(&node),
        Err(error) => format!("error: {error}"),
    };
    expected.assert_eq(&description);
}

#[test]
fn nodes_keep_their_positions_and_the_text_of_scalars() {
    check("", expect!["1:1 null"]);
    check(
        "a: 1.50\nb:\n  - x: \"1\"\n    y:\n",
        expect![[r#"1:1 {a@1: 1:4 "1.50", b@2: 3:3 [3:5 {x@3: 3:8 quoted "1", y@4: 4:6 null}]}"#]],
    );
    check("a: 1\n---\nb: 2\n", expect![[r#"1:1 {a@1: 1:4 "1"}"#]]);
    check(
        "a: 1\na: 2",
        expect![[r#"1:1 {a@1: 1:4 "1", a@2: 2:4 "2"}"#]],
    );
}

#[test]
fn aliases_and_merge_keys_are_expanded() {
    check(
        "a: &x {b: 1, c: 2}\nd: *x\ne: {<<: *x, c: 3}",
        expect![[
            r#"1:1 {a@1: 1:7 {b@1: 1:11 "1", c@1: 1:17 "2"}, d@2: 1:7 {b@1: 1:11 "1", c@1: 1:17 "2"}, e@3: 3:4 {b@1: 1:11 "1", c@1: 3:16 "3"}}"#
        ]],
    );
}

/// Returns the values of `text` without positions.
fn values(text: &str, dialect: Dialect) -> String {
    fn show(node: &Node) -> String {
        let all = |items: Vec<String>| items.join(", ");
        match &node.value {
            Value::Null => "~".to_owned(),
            Value::Scalar { text, plain: true } => text.clone(),
            Value::Scalar { text, .. } => format!("{text:?}"),
            Value::Sequence(items) => format!("[{}]", all(items.iter().map(show).collect())),
            Value::Mapping(pairs) => {
                let pair = |(key, node): &(Key, Node)| format!("{}: {}", key.text, show(node));
                format!("{{{}}}", all(pairs.iter().map(pair).collect()))
            }
        }
    }
    parse_as(text, dialect).map_or_else(|error| error.to_string(), |document| show(&document.root))
}

#[test]
fn a_merge_key_overrides_earlier_keys_except_in_rule_files() {
    for (text, v2, v3) in [
        ("{a: 1, <<: {a: 2}}", "{a: 2}", "{a: 1}"),
        ("{<<: {a: 2}, a: 1}", "{a: 1}", "{a: 1}"),
        ("{<<: [{a: 1}, {a: 2}]}", "{a: 1}", "{a: 1}"),
        ("{<<: {a: 1}, <<: {a: 2}}", "{a: 2}", "{a: 1}"),
        (
            "{<<: {p: {a: 1}}, p: {b: 2}}",
            "{p: {a: 1, b: 2}}",
            "{p: {b: 2}}",
        ),
        ("{<<: {a: 1}, a: 2, a: 3}", "{a: 2, a: 3}", "{a: 2, a: 3}"),
        ("{'<<': 1}", "{<<: 1}", "{<<: 1}"),
    ] {
        assert_eq!(
            [Dialect::V2, Dialect::V3].map(|dialect| values(text, dialect)),
            [v2, v3],
            "{text}"
        );
    }
}

#[test]
fn spellings_that_only_go_accepts_are_read() {
    for (text, expected) in [
        (
            "a: ['ä']# c\nb: 'x'#c\nc: [#c\n  d]",
            r#"{a: ["ä"], b: "x", c: [d]}"#,
        ),
        ("a: |# c\n  x\n", r#"{a: "x\n"}"#),
        ("a: |\n  x", r#"{a: "x"}"#),
        (
            "a:\n  b: [\n\tx,\n\ty\n\t]\n  c: 1",
            "{a: {b: [x, y], c: 1}}",
        ),
        ("a: {b: -, c: -}", r#"{a: {b: "-", c: "-"}}"#),
        ("a: &k v\n*k: w", "{a: v, v: w}"),
        ("[!!binary aGk=, !!int '5', !!str 5]", r#"["hi", 5, "5"]"#),
    ] {
        assert_eq!(values(text, Dialect::V2), expected, "{text:?}");
    }
    let outside_brackets = values("a:\n  b: 1\n\tc: 2", Dialect::V2);
    assert!(
        outside_brackets.starts_with("yaml: line "),
        "{outside_brackets}"
    );
}

#[test]
fn a_further_document_with_content_is_found() {
    assert_eq!(unread_line("a: []# c\n---\n\nb: 1"), Some(4));
    assert_eq!(unread_line("---\n# nothing\n---\nb: 1"), Some(4));
    assert_eq!(unread_line("---\na: []\n---\n# nothing\n"), None);
}

#[test]
fn invalid_yaml_is_rejected() {
    check(
        "a: [1",
        expect!["error: yaml: line 1: unclosed bracket '['"],
    );
    check(
        "a: b: c",
        expect!["error: yaml: line 1: mapping values are not allowed in this context"],
    );
    check(
        "a: *x",
        expect!["error: yaml: line 1: while parsing node, found unknown anchor"],
    );
    check(
        &"[".repeat(200),
        expect!["error: yaml: line 1: unclosed bracket '['"],
    );
    check(
        "a: &x [*x]",
        expect!["error: yaml: line 1: anchor value contains itself"],
    );
}

#[test]
fn excessive_aliasing_is_rejected() {
    let mut text = "a0: &a0 [x, x, x, x, x, x, x, x, x, x]\n".to_owned();
    for i in 1..10 {
        let aliases = vec![format!("*a{}", i - 1); 10].join(", ");
        text.push_str(&format!("a{i}: &a{i} [{aliases}]\n"));
    }
    let error = parse(&text).unwrap_err().to_string();
    assert!(error.contains("excessive aliasing"), "{error}");

    let long = "x".repeat(1 << 20);
    for anchored in [format!("{{? {long} : 1}}"), long] {
        let text = format!("a: &a {anchored}\nb: [{}]", "*a, ".repeat(100));
        let error = parse(&text).err().unwrap().to_string();
        assert!(error.contains("excessive aliasing"), "{error}");
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 300, ..ProptestConfig::default() })]
    #[test]
    fn any_text_parses_or_fails(text in r#"([a-c:\-\[\]{},&*!"'|>#%?<~ ]|\n|: |- |\t){0,40}"#) {
        let _ = parse(&text);
    }
}
