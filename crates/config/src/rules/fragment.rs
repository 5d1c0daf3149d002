//! Rules as people copy them: a rule, a group, a list of either, a file, or a `PrometheusRule`.
use model::NameValidation;

use super::{RuleError, RuleGroup, UnknownFields, checked, decode_root};
use crate::{
    ParseContext,
    yaml::{self, Key, Node, Value},
};

/// Aliases may add this many nodes, and one for each byte of the text.
const MAX_ALIASED_NODES: usize = 20_000;
/// The memory of a node when it has become a part of a query or template.
const BYTES_PER_NODE: usize = 2048;

fn items<'n>(node: &'n Node, name: &str) -> &'n [Node] {
    match field(node, name).map(|list| &list.value) {
        Some(Value::Sequence(items)) => items,
        _ => &[],
    }
}

/// Returns the approximate memory of `rule` when it is ready for evaluation. Each rule gets a copy of the labels of its `group`.
fn n_bytes(group: &Node, rule: &Node) -> usize {
    let text = |name| match field(rule, name).map(|node| &node.value) {
        Some(Value::Scalar { text, .. }) => text.as_str(),
        _ => "",
    };
    let expr = promql::parse_with(text("expr"), promql::Options::ALL);
    let matchers = expr.iter().flat_map(|expr| expr.selectors()).flatten();
    let n_nodes = yaml::n_nodes(rule) + field(group, "labels").map_or(0, yaml::n_nodes);
    n_nodes * (BYTES_PER_NODE + text("alert").len())
        + matchers.map(model::Matcher::n_bytes).sum::<usize>()
}

fn field<'n>(node: &'n Node, name: &str) -> Option<&'n Node> {
    match &node.value {
        Value::Mapping(pairs) => Some(&pairs.iter().find(|(key, _)| key.text == name)?.1),
        Value::Sequence(items) => field(items.first()?, name),
        _ => None,
    }
}

/// Like [`parse_rules`](super::parse_rules), for any part of a file. Rules without a group get one with the name `group`.
///
/// `reserve` gets the memory that each rule will take, and may refuse it.
///
/// # Errors
/// All errors, with their lines in `text`.
pub fn parse_rule_fragment(
    file: &str,
    group: &str,
    text: &str,
    ignores_unknown_fields: bool,
    context: &ParseContext<'_>,
    reserve: &mut dyn FnMut(usize) -> Result<(), String>,
) -> Result<Vec<RuleGroup>, Vec<RuleError>> {
    let root = yaml::parse_within(text, yaml::Dialect::V3, MAX_ALIASED_NODES + text.len())
        .map_err(|error| vec![error.into()])?
        .root;
    let (position, mut root) = (root.position, field(&root, "spec").cloned().unwrap_or(root));
    let (node, key) = (
        |value| Node { position, value },
        |name: &str| Key {
            text: name.to_owned(),
            line: position.line,
        },
    );
    let list = |items: Node| {
        if matches!(items.value, Value::Sequence(_)) {
            items
        } else {
            node(Value::Sequence(vec![items]))
        }
    };
    if ["alert", "record", "expr"]
        .iter()
        .any(|name| field(&root, name).is_some())
    {
        let name = node(Value::Scalar {
            text: group.to_owned(),
            plain: false,
        });
        root = node(Value::Mapping(vec![
            (key("name"), name),
            (key("rules"), list(root)),
        ]));
    }
    if field(&root, "rules").is_some() {
        root = node(Value::Mapping(vec![(key("groups"), list(root))]));
    }
    let mut rules = items(&root, "groups")
        .iter()
        .flat_map(|group| items(group, "rules").iter().map(move |rule| (group, rule)));
    reserve(yaml::n_nodes(&root) * size_of::<(Key, Node)>())
        .and_then(|()| rules.try_for_each(|(group, rule)| reserve(n_bytes(group, rule))))
        .map_err(|error| vec![RuleError::Rule(error)])?;
    let unknown = if ignores_unknown_fields {
        UnknownFields::Ignore
    } else {
        UnknownFields::Reject
    };
    checked(
        file,
        decode_root(root, unknown).map_err(|error| vec![error.into()])?,
        NameValidation::default(),
        context,
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn all_parts_of_a_file_give_the_same_group() {
        let parse = |text: &str| {
            parse_rule_fragment("f", "g", text, false, &ParseContext::default(), &mut |_| {
                Ok(())
            })
        };
        let group = "{name: g, rules: [{alert: A, expr: up}]}";
        let whole = parse(&format!("groups: [{group}]")).unwrap();
        assert_eq!(whole[0].rules[0].name(), "A");
        for text in [
            "alert: A\nexpr: up",
            "    - alert: A\n      expr: up",
            group,
            &format!("- {group}"),
            &format!("kind: PrometheusRule\nspec: {{groups: [{group}]}}"),
        ] {
            assert_eq!(parse(text).unwrap(), whole, "{text}");
        }
        assert!(
            parse("alert: A\nexpr: up >").unwrap_err()[0]
                .to_string()
                .starts_with("2:7: ")
        );
    }

    #[test]
    fn a_short_text_that_would_take_much_memory_is_refused() {
        let labels = String::from_iter((0..500).map(|n| format!("l{n}: v,")));
        let rules = |rule: &str| {
            format!(
                "{{name: g, labels: &l {{{labels}}}, rules: [{}]}}",
                rule.repeat(500)
            )
        };
        let anchors = format!("{}{{{labels}}}{}", "&a [".repeat(90), "]".repeat(90));
        for (text, error) in [
            (rules("{alert: A, expr: up},"), "no room"),
            (
                rules("{alert: A, expr: up, annotations: *l},"),
                "excessive aliasing",
            ),
            (anchors, "excessive aliasing"),
        ] {
            let mut left: usize = 50 << 20;
            let reserve = &mut |n| {
                left.checked_sub(n)
                    .map(|rest| left = rest)
                    .ok_or("no room".to_owned())
            };
            let errors =
                parse_rule_fragment("f", "g", &text, false, &ParseContext::default(), reserve)
                    .unwrap_err();
            assert!(errors[0].to_string().contains(error), "{}", errors[0]);
        }
    }
}
