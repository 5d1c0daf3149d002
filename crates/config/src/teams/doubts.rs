//! What is valid in a teams file, but probably not meant.
use model::quote::quote;

use super::{Principal, Teams};
use crate::{
    WebConfig,
    decode::{Decode, Fields},
    yaml::{self, Node},
};

impl Teams {
    /// Returns the doubts about `text`, which is a valid file, each with its line. With `web`, that includes logins that cannot succeed.
    pub fn doubts(text: &str, web: Option<&WebConfig>) -> Vec<String> {
        let Ok(root) = yaml::parse(text) else {
            return Vec::new();
        };
        let (mut doubts, mut left) = (Vec::new(), entries(&root));
        while let Some((name, line, node)) = left.pop() {
            let mut check = |node: &Node, doubt: &dyn Fn(&Node) -> Option<String>| {
                doubts.extend(
                    node.items()
                        .iter()
                        .filter_map(|item| Some((item.position.line, doubt(item)?))),
                );
            };
            let of_pattern = |item: &Node| doubt_about_pattern(&String::decode(item).ok()?);
            match name {
                "shared_metrics" => check(node, &of_pattern),
                "labels" => entries(node).iter().for_each(|(.., values)| check(values, &of_pattern)),
                "admins" | "metrics_readers" | "read" | "write" => check(node, &|item| doubt_about_principal(&Principal::decode(item).ok()?, web)),
                "kubernetes" if node.is_null() => doubts.push((line, "an empty section kubernetes has no effect; write `kubernetes: {}` to make each namespace a team".to_owned())),
                "kubernetes" => left.extend(entries(node)),
                "teams" => left.extend(entries(node).iter().flat_map(|(.., team)| entries(team))),
                _ => {}
            }
        }
        doubts.extend(yaml::unread_line(text).map(|line| {
            (
                line,
                "only the first YAML document counts, and this line is not a part of it".to_owned(),
            )
        }));
        doubts.sort();
        doubts
            .iter()
            .map(|(line, doubt)| format!("line {line}: {doubt}"))
            .collect()
    }
}

fn entries(node: &Node) -> Vec<(&str, usize, &Node)> {
    Fields::new(node, "")
        .map(|mut fields| fields.take_matching(|_| true))
        .unwrap_or_default()
}

fn doubt_about_principal(principal: &Principal, web: Option<&WebConfig>) -> Option<String> {
    let why = match principal {
        _ if principal.to_string().contains('*') => {
            "is compared as it stands, and * is no wildcard here"
        }
        Principal::User(name) if !web?.users.contains_key(name) => {
            "is not among basic_auth_users of the web configuration"
        }
        Principal::Certificate(_)
            if web?.tls.as_ref().is_none_or(|tls| tls.client_ca.is_none()) =>
        {
            "needs client_ca_file in the web configuration"
        }
        _ => return None,
    };
    Some(format!("{} {why}", quote(&principal.to_string())))
}

/// Says why a regular expression was probably written as a plain text, a pattern of the shell, or a list.
pub fn doubt_about_pattern(pattern: &str) -> Option<String> {
    let (mut chars, mut follows_literal) = (pattern.chars().peekable(), false);
    while let Some(c) = chars.next() {
        let why = match c {
            '.' if chars.peek().is_none_or(|next| !"*+?{".contains(*next)) => {
                "the dot matches any character; write [.] for a dot"
            }
            '*' if follows_literal => "* repeats the character before it; write .* for any text",
            ',' => "the comma is a part of the value; write a|b for either",
            _ => {
                match c {
                    '\\' => chars.next(),
                    '[' => chars.find(|c| *c == ']'),
                    '{' => chars.find(|c| *c == '}'),
                    _ => None,
                };
                follows_literal = !".)[\\".contains(c);
                continue;
            }
        };
        return Some(format!(
            "{} is a regular expression, in which {why}",
            quote(pattern)
        ));
    }
    None
}
