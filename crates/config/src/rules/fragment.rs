//! Rules as people copy them: a rule, a group, a list of either, a file, or a `PrometheusRule`.
use model::NameValidation;

use super::{RuleError, RuleGroup, UnknownFields, checked, decode_root};
use crate::{
    ParseContext,
    yaml::{self, Key, Node, Value},
};

fn field<'n>(node: &'n Node, name: &str) -> Option<&'n Node> {
    match &node.value {
        Value::Mapping(pairs) => Some(&pairs.iter().find(|(key, _)| key.text == name)?.1),
        Value::Sequence(items) => field(items.first()?, name),
        _ => None,
    }
}

/// Like [`parse_rules`](super::parse_rules), for any part of a file. Rules without a group get one with the name `group`.
///
/// # Errors
/// All errors, with their lines in `text`.
pub fn parse_rule_fragment(
    file: &str,
    group: &str,
    text: &str,
    ignores_unknown_fields: bool,
    context: &ParseContext<'_>,
) -> Result<Vec<RuleGroup>, Vec<RuleError>> {
    let root = yaml::parse_as(text, yaml::Dialect::V3)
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
        let parse =
            |text: &str| parse_rule_fragment("f", "g", text, false, &ParseContext::default());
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
}
