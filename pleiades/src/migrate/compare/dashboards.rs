//! The queries of Grafana's dashboards, with variables that are filled from the data.
use std::{collections::HashMap, fs, path::Path};

use anyhow::{Context as _, ensure};
use model::{Millis, Timestamp, format_duration, quote::quote, regex::Regex};
use serde_json::Value;

use crate::api::{self, Api, items, text};

/// Folders are searched to this depth.
const MAX_DEPTH: usize = 8;

/// The JSON of a dashboard.
pub(super) struct Dashboard(Value);

/// Reads a file, or the `.json` files in a folder and below it.
pub(super) fn read(path: &Path) -> anyhow::Result<Vec<Dashboard>> {
    let (mut all, mut left) = (Vec::new(), vec![(path.to_owned(), 0)]);
    while let Some((path, depth)) = left.pop() {
        let context = || format!("cannot read {}", path.display());
        if path.is_dir() && depth < MAX_DEPTH {
            // A mounted ConfigMap has each file again in hidden folders.
            let visible = fs::read_dir(&path)
                .with_context(context)?
                .flatten()
                .filter(|entry| !entry.file_name().to_string_lossy().starts_with('.'));
            left.extend(visible.map(|entry| (entry.path(), depth + 1)));
            left.sort_by(|a, b| b.cmp(a));
        } else if depth == 0
            || path
                .extension()
                .is_some_and(|extension| extension.eq_ignore_ascii_case("json"))
        {
            let mut json: Value =
                serde_json::from_str(&config::read_text(&path).with_context(context)?)
                    .with_context(context)?;
            // Grafana's APIs wrap the dashboard.
            let inner = ["dashboard", "spec"]
                .into_iter()
                .find_map(|key| json.get_mut(key).map(Value::take));
            all.push(Dashboard(inner.unwrap_or(json)));
        }
    }
    ensure!(
        all.iter()
            .any(|dashboard| !dashboard.templates().is_empty()),
        "{} has no dashboard with a query; export them from Grafana as .json files",
        path.display()
    );
    Ok(all)
}

impl Dashboard {
    /// Returns the title of the panel and the text of each query for Prometheus.
    fn templates(&self) -> Vec<(&str, &str)> {
        fn collect<'v>(value: &'v Value, title: &'v str, all: &mut Vec<(&'v str, &'v str)>) {
            let (title, kind) = (
                value["title"].as_str().unwrap_or(title),
                text(&value["datasource"]["type"]),
            );
            if kind.contains("prometheus") || ["", "datasource"].contains(&kind) {
                all.extend(
                    Some((title, text(&value["expr"])))
                        .filter(|(_, query)| !query.trim().is_empty()),
                );
                let children = value
                    .as_object()
                    .into_iter()
                    .flat_map(|object| object.values())
                    .chain(items(value));
                children.for_each(|child| collect(child, title, all));
            }
        }
        let mut all = Vec::new();
        collect(&self.0, "", &mut all);
        all
    }

    /// Returns the place and the text of each query, for an hour up to `at`.
    pub(super) async fn queries(
        &self,
        api: &Api,
        at: Timestamp,
        interval: Millis,
    ) -> Vec<(String, String)> {
        let (step, window) = (interval.as_millis(), 4 * interval.as_millis());
        let mut values = HashMap::new();
        for (name, millis) in [
            ("__interval", step),
            ("__rate_interval", window),
            ("__range", 3_600_000),
        ] {
            values.extend([
                (name.to_owned(), format_duration(Millis::new(millis))),
                (format!("{name}_ms"), millis.to_string()),
                (format!("{name}_s"), (millis / 1000).to_string()),
            ]);
        }
        for variable in items(&self.0["templating"]["list"]) {
            let value = value_of(variable, &values, api, at).await;
            let quoted = quote(&value);
            values.insert(
                text(&variable["name"]).to_owned(),
                quoted[1..quoted.len() - 1].to_owned(),
            );
        }
        let title = text(&self.0["title"]);
        Vec::from_iter(
            self.templates()
                .into_iter()
                .map(|(panel, query)| (format!("{title}, {panel}"), fill(query, &values))),
        )
    }
}

/// Returns the saved value of a variable if the data has it, and otherwise the first that the data has.
async fn value_of(
    variable: &Value,
    known: &HashMap<String, String>,
    api: &Api,
    at: Timestamp,
) -> String {
    let saved = &variable["current"]["value"];
    let (saved, query) = (
        text(saved.get(0).unwrap_or(saved)),
        fill(
            text(variable["query"].get("query").unwrap_or(&variable["query"])),
            known,
        ),
    );
    if saved == "$__all" {
        return variable["allValue"]
            .as_str()
            .filter(|all| !all.is_empty())
            .unwrap_or(".*")
            .to_owned();
    }
    let mut options = match text(&variable["type"]) {
        "query" => options(query.trim(), api, at).await.unwrap_or_default(),
        _ if saved.is_empty() || saved.starts_with("$__auto") => {
            Vec::from_iter(query.split(',').map(|option| option.trim().to_owned()))
        }
        _ => Vec::new(),
    };
    let pattern = fill(text(&variable["regex"]).trim_matches('/'), known);
    if let Ok(regex) = Regex::with_groups(&format!(".*?(?:{pattern}).*")) {
        options = options
            .iter()
            .filter_map(|option| Some(regex.captures(option)?.get(1).unwrap_or(option).to_owned()))
            .collect();
    }
    options
        .iter()
        .find(|option| *option == saved)
        .or(options.first())
        .map_or(saved, String::as_str)
        .to_owned()
}

async fn options(query: &str, api: &Api, at: Timestamp) -> Option<Vec<String>> {
    let (function, arguments) = query.strip_suffix(')')?.split_once('(')?;
    let mut all: Vec<String> = match (function.trim(), arguments.rsplit_once(',')) {
        ("query_result", _) => api
            .label_sets(arguments, at)
            .await
            .ok()?
            .iter()
            .map(ToString::to_string)
            .collect(),
        ("label_values", Some((selector, name))) => {
            let sets = api
                .label_sets(&format!("group by ({name}) ({selector})"), at)
                .await
                .ok()?;
            sets.iter()
                .flat_map(|labels| labels.iter())
                .map(|(_, value)| value.to_owned())
                .collect()
        }
        ("label_values", None) => {
            let path = format!(
                "label/{}/values?{}",
                String::from_iter(url::form_urlencoded::byte_serialize(
                    arguments.trim().as_bytes()
                )),
                api::form(&[("start", at.as_seconds().to_string())])
            );
            items(&api.get(&path).await.ok()?)
                .iter()
                .map(|value| text(value).to_owned())
                .collect()
        }
        _ => return None,
    };
    all.sort();
    Some(all)
}

/// Replaces `$name`, `${name}`, `${name:format}` and `[[name]]`. Unknown names stay.
fn fill(template: &str, values: &HashMap<String, String>) -> String {
    let variable = |text: &str| {
        let (open, close) = [("${", "}"), ("[[", "]]"), ("$", "")]
            .into_iter()
            .find(|(open, _)| text.starts_with(open))?;
        let inner = &text[open.len()..];
        let name = inner
            .split(|c: char| !c.is_ascii_alphanumeric() && c != '_')
            .next()?;
        Some((
            values.get(name)?,
            open.len() + name.len() + inner[name.len()..].find(close)? + close.len(),
        ))
    };
    let (mut filled, mut rest) = (String::new(), template);
    while let Some(first) = rest.chars().next() {
        let (value, length) = variable(rest).map_or(
            (&rest[..first.len_utf8()], first.len_utf8()),
            |(value, length)| (value, length),
        );
        filled += value;
        rest = &rest[length..];
    }
    filled
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_spelling_of_a_variable_is_filled() {
        let values = HashMap::from([("a".to_owned(), "5m".to_owned())]);
        assert_eq!(
            fill("$a ${a}b ${a:regex} x[[[a]]] $ab $1 ü$", &values),
            "5m 5mb 5m x[5m] $ab $1 ü$"
        );
    }
}
