//! The metrics that the texts of dashboards may select. Variables keep these from being parsed, so every doubt counts as a use.
use std::collections::BTreeSet;

use model::regex::Regex;

/// No pattern that is meant for some metrics matches this name.
const UNLIKELY_NAME: &str = "\u{1}\u{2603}";

/// Names and patterns of metrics.
#[derive(Default)]
pub(super) struct Mentions {
    words: BTreeSet<String>,
    patterns: Vec<Regex>,
}

impl Mentions {
    pub(super) fn add(&mut self, text: &str) {
        let text = with_wildcards(text);
        for word in text.split(|c: char| !c.is_alphanumeric() && !"_:.$".contains(c)) {
            // A variable by itself is a value or an interval, or else its definition has the names.
            if word.contains('$') && word.contains(char::is_alphabetic) {
                self.patterns
                    .extend(Regex::new(&word.replace('$', ".*")).ok());
            }
            self.words.insert(word.to_owned());
        }
        self.add_name_patterns(&text);
    }

    fn add_name_patterns(&mut self, text: &str) {
        for after in text.split("__name__").skip(1) {
            let pattern = after.trim_start().strip_prefix("=~").map(str::trim_start);
            let pattern =
                pattern.and_then(|rest| rest.get(1..)?.split(rest.chars().next()?).next());
            let pattern = pattern.filter(|text| text.contains(char::is_alphabetic));
            self.patterns.extend(
                pattern.and_then(|text| {
                    Regex::new(&text.replace('$', ".*").replace("\\\\", "\\")).ok()
                }),
            );
        }
    }

    /// Adds the names among which a variable chooses, if its `query` lists metrics. Returns true if that may be any name.
    pub(super) fn add_variable(&mut self, query: &str, filter: &str) -> bool {
        let query = query.trim();
        let mut uses = query.split("__name__").skip(1).map(str::trim_start);
        let pattern = query
            .strip_prefix("metrics(")
            .and_then(|rest| rest.strip_suffix(')'));
        if pattern.is_none() && !uses.any(|after| after.starts_with([')', ','])) {
            return false;
        }
        // Grafana searches for an expression between slashes, and matches any other one as a whole. It filters whole lines of `query_result`.
        let filter = match filter
            .strip_prefix('/')
            .and_then(|rest| rest.rsplit_once('/'))
        {
            _ if filter.is_empty() || query.starts_with("query_result") => None,
            Some((inner, flags)) if flags.contains('i') => Some(format!(".*(?i:{inner}).*")),
            Some((inner, _)) => Some(format!(".*(?:{inner}).*")),
            None => Some(filter.to_owned()),
        };
        let texts = [
            filter,
            pattern.map(|inner| format!(".*(?:{}).*", inner.trim())),
        ]
        .into_iter()
        .flatten();
        let mut patterns =
            texts.filter_map(|text| Regex::new(&with_wildcards(&text).replace('$', ".*")).ok());
        let mut of_selector = Self::default();
        of_selector.add_name_patterns(&with_wildcards(query));
        let narrow = patterns
            .find(|one| !one.is_match(UNLIKELY_NAME))
            .or(of_selector.patterns.pop());
        let is_any = narrow.is_none();
        self.patterns
            .extend(narrow.or_else(|| Regex::new(".*").ok()));
        is_any
    }

    pub(super) fn has(&self, metric: &str) -> bool {
        self.words.contains(metric) || self.patterns.iter().any(|pattern| pattern.is_match(metric))
    }
}

/// Returns `text` with a lone `$` for each variable, in all three forms of Grafana.
fn with_wildcards(text: &str) -> String {
    let (mut plain, mut rest) = (String::new(), text);
    while let Some(start) = [rest.find('$'), rest.find("[[")]
        .into_iter()
        .flatten()
        .min()
    {
        plain.extend([&rest[..start], "$"]);
        rest = &rest[start..];
        rest = match (rest.strip_prefix("${"), rest.strip_prefix("[[")) {
            (Some(inner), _) => inner.split_once('}').map_or("", |(_, after)| after),
            (_, Some(inner)) => inner.split_once("]]").map_or("", |(_, after)| after),
            _ => rest[1..].trim_start_matches(|c: char| c.is_alphanumeric() || c == '_'),
        };
    }
    plain + rest
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_variable_uses_all_metrics_among_which_it_chooses() {
        let (some, all) = (Some(false), Some(true));
        for (query, filter, wanted) in [
            ("metrics(depth)", "", some),
            ("metrics(^${kind}_depth$)", "", some),
            ("metrics(.*)", "/^QUEUE/i", some),
            ("label_values({job='a'}, __name__)", "queue_.+", some),
            ("label_values({__name__=~'queue.*'},__name__)", "", some),
            ("label_values(__name__)", "/(?!go_).*/", all),
            (
                "query_result(count by (__name__) ({job='a'}))",
                "/name__=.(.*)/",
                all,
            ),
            ("label_values({__name__='up'}, job)", "/queue/", None),
        ] {
            let mut mentions = Mentions::default();
            assert_eq!(
                mentions.add_variable(query, filter),
                wanted == all,
                "{query}"
            );
            assert_eq!(
                mentions.has("queue_depth").then(|| mentions.has("idle")),
                wanted,
                "{query}"
            );
        }
    }

    #[test]
    fn names_count_also_with_variables_and_as_patterns() {
        let mut mentions = Mentions::default();
        for text in [
            r#"rate(a_total{pod=~"$pod"}[$__rate_interval]) / {"b.c"}"#,
            "label_values(d:e, namespace)",
            "node_${part:raw}_bytes + disk_[[kind]] + net_$x",
            r#"{__name__=~"go_(gc|mem).*"} or {__name__=~"$metric"}"#,
        ] {
            mentions.add(text);
        }
        for used in [
            "a_total",
            "b.c",
            "d:e",
            "node_memory_bytes",
            "disk_a",
            "net_b",
            "go_gc_seconds",
        ] {
            assert!(mentions.has(used), "{used}");
        }
        for unused in ["a", "node_memory_total", "go_threads", "other"] {
            assert!(!mentions.has(unused), "{unused}");
        }
    }
}
