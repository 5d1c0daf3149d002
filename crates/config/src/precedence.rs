//! Rule files whose first line says that they yield to rules of the same name, or replace them.
//!
//! kustomize cannot edit the text of a rule file. With these marks, the shipped alerts do not fire twice beside those of
//! kube-prometheus, and an overlay can change or switch off one of them.
use std::collections::BTreeMap;

use crate::{Config, RuleGroup};

/// A rule applies unless a file of higher precedence has a rule of its name.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Precedence {
    Fallback,
    #[default]
    Ordinary,
    Override,
}

impl Precedence {
    /// Returns the precedence of the rule file `text`.
    pub(crate) fn of(text: &str) -> Self {
        // Formatters put a document marker before the first line.
        let mut lines = text.split(['\n', '\r']).map(str::trim_end);
        match lines.find(|line| !["", "---"].contains(line)) {
            Some("# pleiades:fallback") => Self::Fallback,
            Some("# pleiades:override") => Self::Override,
            _ => Self::Ordinary,
        }
    }
}

/// Removes the rules that do not apply, and the groups that this empties. `files` has the precedences of the user's files.
pub(crate) fn apply(config: &mut Config, files: &BTreeMap<String, Precedence>) {
    // Rules that are confined to a namespace belong to a team, which must neither lose them nor switch off those of others.
    let confined = &config.generated.confined;
    let of = |group: &RuleGroup| {
        let precedence = files.get(&group.file).copied();
        (!confined.contains_key(&group.file)).then(|| precedence.unwrap_or_default())
    };
    let mut highest = BTreeMap::<String, Option<Precedence>>::new();
    for group in &config.rule_groups {
        for rule in &group.rules {
            let known = highest.entry(rule.name().to_owned()).or_default();
            *known = of(group).max(*known);
        }
    }
    config.rule_groups.retain_mut(|group| {
        let own = of(group);
        if own.is_none() || group.rules.is_empty() {
            return true;
        }
        group.rules.retain(|rule| highest[rule.name()] == own);
        !group.rules.is_empty()
    });
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Bundle, CONFINED_MARK, ParseContext};

    #[test]
    fn a_rule_yields_to_its_namesakes_in_files_of_higher_precedence() {
        let file = |path: &str, before: &str, names: &str, after: &str| {
            let rule = |name| format!("{{alert: {name}, expr: up}}");
            let rules = Vec::from_iter(names.chars().map(rule)).join(", ");
            let text = format!("{before}groups: [{{name: g, rules: [{rules}]}}]\n{after}");
            (path.to_owned(), text)
        };
        let bundle = Bundle {
            main: "rule_files: [/fallback, /own, /other, /override]".to_owned(),
            files: BTreeMap::from([
                file("/fallback", "# pleiades:fallback\n", "ABCDE", ""),
                file("/own", "", "AF", ""),
                file("/other", "", "AAG", ""),
                file("/override", "---\r\n# pleiades:override \r", "BFH", ""),
            ]),
            generated: BTreeMap::from([
                file("rules/stack", "", "CH", ""),
                file("rules/team", "", "DH", &format!("{CONFINED_MARK}ns=shop")),
            ]),
            ..Bundle::default()
        };
        let config = Config::from_bundle(&bundle, &ParseContext::default()).unwrap();
        let groups = config.rule_groups.iter();
        let names = groups.map(|group| String::from_iter(group.rules.iter().map(|r| r.name())));
        assert_eq!(Vec::from_iter(names), ["DE", "A", "AAG", "BFH", "C", "DH"]);
    }
}
