//! The metrics that the texts of dashboards may select. Variables keep these from being parsed, so every doubt counts as a use.
use std::collections::BTreeSet;

use model::regex::Regex;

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
