//! The variables of a dashboard, with the values that Grafana would give them when it opens.
use std::collections::HashMap;

use anyhow::{Context as _, bail};
use model::{METRIC_NAME, Millis, Timestamp, format_duration, regex::Regex};
use serde_json::Value;

use crate::api::{self, Api, items, text};

/// The time range of a dashboard.
const RANGE: Millis = Millis::from_seconds(3600);

/// The variables that have a value, by name.
#[derive(Default)]
pub(super) struct Variables(HashMap<String, Choice>);

/// The value of a variable.
enum Choice {
    /// It enters a query as it is.
    Raw(String),
    One(String),
    /// The variable allows several values, so it enters a query as a regular expression.
    Several(Vec<String>),
}

/// A variable in the classic JSON, or the `spec` of one in schema version 2.
struct Definition<'j> {
    /// The type in lower case, such as `query` or `constant`.
    kind: String,
    fields: &'j Value,
}

fn escaped(value: &str, backslash: &str) -> String {
    let mut all = String::new();
    for c in value.chars() {
        match c {
            '\\' => all.extend([backslash, backslash]),
            '$' | '^' | '*' | '{' | '}' | '[' | ']' | '+' | '?' | '.' | '(' | ')' | '|' => {
                all.push_str(backslash);
                all.push(c);
            }
            _ => all.push(c),
        }
    }
    all
}

impl Choice {
    /// Returns the text for `${name:format}`, or for `$name` if `format` is empty.
    fn text(&self, format: &str) -> String {
        let values = match self {
            Self::Raw(text) => return text.clone(),
            Self::One(value) if format.is_empty() => return value.replace('\\', r"\\"),
            Self::One(value) => std::slice::from_ref(value),
            Self::Several(values) => &values[..],
        };
        let backslash = match format {
            "" => r"\\",
            "regex" => r"\",
            "pipe" => return values.join("|"),
            _ => return values.join(","),
        };
        let patterns: Vec<String> = values.iter().map(|one| escaped(one, backslash)).collect();
        match &patterns[..] {
            [one] => one.clone(),
            several => format!("({})", several.join("|")),
        }
    }
}

impl Variables {
    /// Returns the variables of `dashboard` for an hour up to `at`. One whose value cannot be found is left out.
    pub(super) async fn of(dashboard: &Value, api: &Api, at: Timestamp, interval: Millis) -> Self {
        let mut this = Self::default();
        let mut set = |name: String, value: String| this.0.insert(name, Choice::Raw(value));
        for (name, span) in [
            ("__interval", interval),
            ("__rate_interval", Millis::new(4 * interval.as_millis())),
            ("__range", RANGE),
        ] {
            set(name.to_owned(), format_duration(span));
            set(format!("{name}_ms"), span.as_millis().to_string());
            set(format!("{name}_s"), (span.as_millis() / 1000).to_string());
        }
        for (name, at) in [("__from", at - RANGE), ("__to", at)] {
            set(name.to_owned(), at.as_millis().to_string());
        }
        // A dashboard that was exported for sharing has its constants here.
        for input in items(&dashboard["__inputs"]) {
            if let Some(value) = input["value"].as_str() {
                set(text(&input["name"]).to_owned(), value.to_owned());
            }
        }
        let classic = items(&dashboard["templating"]["list"]).iter();
        for variable in classic.chain(items(&dashboard["variables"])) {
            let definition = Definition::of(variable);
            if let Some(choice) = this.choose(&definition, api, at).await {
                let name = text(&definition.fields["name"]);
                this.0.insert(name.to_owned(), choice);
            }
        }
        this
    }

    /// Returns the saved values of a variable if the data has them, and otherwise the first that the data has.
    async fn choose(
        &self,
        definition: &Definition<'_>,
        api: &Api,
        at: Timestamp,
    ) -> Option<Choice> {
        let fields = definition.fields;
        let mut saved: Vec<String> = definition.saved().map(|one| self.fill(one).0).collect();
        if saved.iter().any(|one| one == "$__all") {
            let all = fields["allValue"].as_str().filter(|all| !all.is_empty());
            return Some(Choice::Raw(all.unwrap_or(".*").to_owned()));
        }
        saved.retain(|one| !one.is_empty() && !one.starts_with("$__auto"));
        let (query, unknown) = self.fill(definition.query());
        let options = match &*definition.kind {
            "query" if unknown.is_some() => None,
            "query" => {
                let pattern = self.fill(text(&fields["regex"])).0;
                let listed = options(query.trim(), api, at).await;
                listed.and_then(|all| extracted(all, &pattern)).ok()
            }
            _ if !saved.is_empty() => None,
            "custom" | "interval" => {
                let value = |one: &str| one.rsplit(" : ").next().unwrap_or(one).trim().to_owned();
                Some(query.split(',').map(value).collect())
            }
            _ => Some(vec![query]),
        };
        match options {
            None if saved.is_empty() => return None,
            Some(options) if !options.is_empty() => {
                saved.retain(|one| options.contains(one));
                saved.extend(options.into_iter().next().filter(|_| saved.is_empty()));
            }
            _ => {}
        }
        if saved.is_empty() {
            saved.push(String::new());
        }
        let allows_several = fields["multi"] == true || fields["includeAll"] == true;
        Some(if allows_several {
            Choice::Several(saved)
        } else {
            Choice::One(saved.swap_remove(0))
        })
    }

    /// Replaces `$name`, `${name}`, `${name:format}` and `[[name]]`. Also returns the first name that has no value, which stays.
    pub(super) fn fill(&self, template: &str) -> (String, Option<String>) {
        let (mut filled, mut unknown, mut rest) = (String::new(), None, template);
        while let Some(first) = rest.chars().next() {
            let mut length = first.len_utf8();
            match reference(rest).map(|found| (self.0.get(found.name), found)) {
                Some((Some(choice), found)) => {
                    filled += &choice.text(found.format);
                    length = found.length;
                }
                other => {
                    filled.push(first);
                    // `$1` is a group of label_replace.
                    let name = other.map(|(_, found)| found.name);
                    let name = name.filter(|name| !name.starts_with(|c: char| c.is_ascii_digit()));
                    unknown = unknown.or(name.map(str::to_owned));
                }
            }
            rest = &rest[length..];
        }
        (filled, unknown)
    }
}

/// The use of a variable in a text.
struct Reference<'t> {
    name: &'t str,
    format: &'t str,
    /// The number of its bytes.
    length: usize,
}

/// Returns the reference with which `text` begins.
fn reference(text: &str) -> Option<Reference<'_>> {
    let forms = [("${", "}"), ("[[", "]]"), ("$", "")];
    let (open, close) = forms.into_iter().find(|(open, _)| text.starts_with(open))?;
    let inner = &text[open.len()..];
    let mut words = inner.split(|c: char| !c.is_ascii_alphanumeric() && c != '_');
    let name = words.next().filter(|name| !name.is_empty())?;
    let after = &inner[name.len()..];
    let options = &after[..after.find(close)?];
    Some(Reference {
        name,
        format: options.split(':').nth(1).unwrap_or_default(),
        length: open.len() + name.len() + options.len() + close.len(),
    })
}

impl<'j> Definition<'j> {
    fn of(variable: &'j Value) -> Self {
        let kind = variable["type"].as_str().unwrap_or(text(&variable["kind"]));
        Self {
            kind: kind.trim_end_matches("Variable").to_lowercase(),
            fields: variable.get("spec").unwrap_or(variable),
        }
    }

    fn saved(&self) -> impl Iterator<Item = &'j str> + use<'j> {
        let current = &self.fields["current"];
        let value = current.get("value").unwrap_or(current);
        items(value).iter().chain([value]).filter_map(Value::as_str)
    }

    fn query(&self) -> &'j str {
        let query = &self.fields["query"];
        let inner = query.get("spec").unwrap_or(query);
        let texts = [inner, &inner["query"], &inner["__legacyStringValue"]];
        texts
            .into_iter()
            .find_map(Value::as_str)
            .unwrap_or_default()
    }
}

/// Returns the sorted results of the query of a variable.
async fn options(query: &str, api: &Api, at: Timestamp) -> anyhow::Result<Vec<String>> {
    let call = query
        .strip_suffix(')')
        .and_then(|call| call.split_once('('));
    let (function, arguments) = call.context("it is no call")?;
    let listed = async |path: &str| {
        let since = (at - RANGE).as_seconds();
        let all = api.get(&format!("{path}?start={since}")).await?;
        anyhow::Ok(items(&all).iter().map(|one| text(one).to_owned()).collect())
    };
    let values_of = |name: &str| {
        let name: String = url::form_urlencoded::byte_serialize(name.trim().as_bytes()).collect();
        format!("label/{name}/values")
    };
    let mut all: Vec<String> = match (function.trim(), arguments.rsplit_once(',')) {
        ("query_result", _) => {
            let form = api::form(&[("query", arguments), ("time", &at.as_seconds().to_string())]);
            let answer = api.call("query", Some(form)).await?;
            items(&answer["data"]["result"])
                .iter()
                .map(result_line)
                .collect()
        }
        ("label_values", Some((selector, name))) => {
            let query = format!("group by ({name}) ({selector})");
            let sets = api.label_sets(&query, at).await?;
            let pairs = sets.iter().flat_map(|labels| labels.iter());
            pairs.map(|(_, value)| value.to_owned()).collect()
        }
        ("label_values", None) => listed(&values_of(arguments)).await?,
        ("label_names", _) => listed("labels").await?,
        ("metrics", _) => {
            let regex = Regex::new(&format!(".*(?:{arguments}).*"))?;
            let mut names: Vec<String> = listed(&values_of(METRIC_NAME)).await?;
            names.retain(|name| regex.is_match(name));
            names
        }
        _ => bail!("the function is unknown"),
    };
    all.sort();
    Ok(all)
}

/// Returns an element of a vector as `query_result` gives it to the regular expression of a variable.
fn result_line(element: &Value) -> String {
    let labels = api::labels(&element["metric"]);
    let others = labels.iter().filter(|(name, _)| *name != METRIC_NAME);
    let pairs: Vec<String> = others
        .map(|(name, value)| format!("{name}=\"{value}\""))
        .collect();
    format!(
        "{}{{{}}} {} {}",
        labels.metric_name(),
        pairs.join(","),
        text(&element["value"][1]),
        api::time(&element["value"][0]).as_millis()
    )
}

/// Returns what `pattern` takes from each option that it matches. It is `/expression/flags`, or an expression for the whole option.
fn extracted(options: Vec<String>, pattern: &str) -> anyhow::Result<Vec<String>> {
    let pattern = match pattern
        .strip_prefix('/')
        .and_then(|rest| rest.rsplit_once('/'))
    {
        _ if pattern.is_empty() => return Ok(options),
        Some((expression, flags)) => {
            let flags: String = flags.chars().filter(|flag| "ims".contains(*flag)).collect();
            format!(".*?(?{flags}:{expression}).*")
        }
        None => pattern.to_owned(),
    };
    let regex = Regex::with_groups(&pattern)?;
    let extract = |option: &String| {
        let groups = regex.captures(option)?;
        let named = groups.name("value").or_else(|| groups.name("text"));
        Some(named.or(groups.get(1)).unwrap_or(option).to_owned())
    };
    Ok(options.iter().filter_map(extract).collect())
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::client::ClientArgs;

    #[test]
    fn each_spelling_of_a_variable_is_filled() {
        let several = Choice::Several(vec!["a.b".to_owned(), "c".to_owned()]);
        let all = [("a", Choice::One("5m".to_owned())), ("m", several)];
        let variables = Variables(all.map(|(name, choice)| (name.to_owned(), choice)).into());
        assert_eq!(
            variables.fill("$1 $a ${a}b ${a:regex} x[[[a]]] $ab ü$"),
            (
                "$1 5m 5mb 5m x[5m] $ab ü$".to_owned(),
                Some("ab".to_owned())
            )
        );
        assert_eq!(
            variables.fill("$m ${m:regex} ${m:pipe} [[m:csv]]").0,
            r"(a\\.b|c) (a\.b|c) a.b|c a.b,c"
        );
    }

    #[test]
    fn a_pattern_selects_and_extracts_as_in_grafana() {
        let options = ["eu-1", "US-2"].map(str::to_owned);
        for (pattern, wanted) in [
            ("", "eu-1 US-2"),
            ("/eu-.*/g", "eu-1"),
            ("/us/i", "US-2"),
            ("eu", ""),
            ("/-(.)/", "1 2"),
            ("/(?<text>..)-(?<value>2)/", "2"),
        ] {
            let found = extracted(options.to_vec(), pattern).unwrap();
            assert_eq!(found.join(" "), wanted, "{pattern}");
        }
    }

    #[tokio::test]
    async fn variables_without_a_query_get_their_values_in_both_schemas() {
        let dashboard = json!({
            "__inputs": [{"name": "VAR_SITE", "type": "constant", "value": "eu,1"}],
            "templating": {"list": [
                {"name": "site", "type": "constant", "query": "${VAR_SITE}", "current": {"value": "${VAR_SITE}"}},
                {"name": "step", "type": "interval", "query": "1m,5m", "current": {"value": "$__auto_interval_step"}},
                {"name": "all", "type": "query", "current": {"value": ["$__all"]}},
                {"name": "lost", "type": "query", "query": "unknown(a)"},
            ]},
            "variables": [
                {"kind": "CustomVariable", "spec": {"name": "env", "query": "Production : prod, Test : test"}},
                {"kind": "QueryVariable", "spec": {"name": "pods", "multi": true, "current": {"value": ["a", "b"]}}},
            ],
        });
        let api = Api::new(&ClientArgs::default(), "127.0.0.1:0").unwrap();
        let at = Timestamp::from_millis(0);
        let variables = Variables::of(&dashboard, &api, at, Millis::from_seconds(15)).await;
        let (filled, unknown) =
            variables.fill("$site $step $all $env $pods $__rate_interval $lost");
        assert_eq!(filled, "eu,1 1m .* prod (a|b) 1m $lost");
        assert_eq!(unknown.as_deref(), Some("lost"));
    }
}
