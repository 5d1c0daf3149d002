//! Generation of scrape jobs and rule files from the objects of a cluster.
use std::{
    cell::RefCell,
    collections::{BTreeMap, BTreeSet},
};

use config::{
    Bundle, Config, GENERATED_ALERTING, GENERATED_JOBS, GENERATED_REMOTE_WRITE, GENERATED_RULES,
    LoadError, ParseContext, parse_rules,
};
use model::NameValidation;
use serde_json::{Map, Value, json};

use crate::{
    alerting,
    field::{Reason, Result},
    job::JobBuilder,
    json_path::describe_error,
    object::{Kind, Object, Objects},
    pod_monitor, probe,
    reference::{Reference, ValueLookup},
    relabel_check::invalid_rule,
    remote_write, rules, scrape_config, service_monitor,
    settings::Settings,
};

/// The configuration that was generated from the selected objects.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Generated {
    /// The generated files by name, as in [`config::Bundle::generated`]: one file with all jobs and one with the
    /// Alertmanagers, unless there are none, and a rule file for each PrometheusRule.
    pub files: BTreeMap<String, String>,
    /// The objects that were rejected.
    pub rejected: Vec<RejectedObject>,
    /// Why the Alertmanagers or the receivers of remote write in the `Prometheus` object were rejected.
    pub rejected_sections: Vec<String>,
    /// The number of selected objects of each kind, including rejected ones.
    pub selected: BTreeMap<Kind, usize>,
}

/// An object that was rejected and has no effect.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RejectedObject {
    /// Its kind.
    pub kind: Kind,
    /// Its namespace.
    pub namespace: String,
    /// Its name.
    pub name: String,
    /// The reason, including the path of the field.
    pub reason: String,
}

/// Returns the keys of Secrets and ConfigMaps that the selected objects refer to.
pub fn references(settings: &Settings, objects: &Objects) -> BTreeSet<Reference> {
    let lookup = ValueLookup::Record(RefCell::default());
    let _ = own_files(settings, &lookup);
    for kind in Kind::ALL {
        for object in settings.selected(kind, objects) {
            // Errors are reported by `generate`.
            let _: Result<_> = jobs(settings, &object, &lookup);
        }
    }
    match lookup {
        ValueLookup::Record(recorded) => recorded.into_inner(),
        ValueLookup::Resolve(_) => BTreeSet::new(),
    }
}

/// Generates configuration from the selected objects. Each object is validated on its own, and invalid ones are
/// rejected. `values` contains the values of [`references`]; some may be missing. Rules are checked in `context`.
pub fn generate(
    settings: &Settings,
    objects: &Objects,
    values: &BTreeMap<Reference, String>,
    context: &ParseContext<'_>,
) -> Generated {
    let lookup = ValueLookup::Resolve(values);
    let (mut generated, mut all_jobs) = (Generated::default(), Vec::new());
    for kind in Kind::ALL {
        let selected = settings.selected(kind, objects);
        generated.selected.insert(kind, selected.len());
        for object in selected {
            let made = match kind {
                Kind::PrometheusRule => {
                    checked_rules(settings, &object, context).map(|(name, text)| {
                        generated
                            .files
                            .insert(format!("{GENERATED_RULES}{name}"), text);
                    })
                }
                _ => checked_jobs(settings, &object, &lookup).map(|jobs| all_jobs.extend(jobs)),
            };
            if let Err(Reason(reason)) = made {
                generated.rejected.push(RejectedObject {
                    kind,
                    namespace: object.namespace.to_owned(),
                    name: object.name.to_owned(),
                    reason,
                });
            }
        }
    }
    if !all_jobs.is_empty() {
        let text = jobs_file(&all_jobs);
        generated.files.insert(GENERATED_JOBS.to_owned(), text);
    }
    for (name, text) in own_files(settings, &lookup) {
        match text {
            Ok(text) => generated
                .files
                .extend(text.map(|text| (name.to_owned(), text))),
            Err(Reason(reason)) => generated.rejected_sections.push(reason),
        }
    }
    generated
}

/// Returns the files that come from the `Prometheus` object itself.
fn own_files(
    settings: &Settings,
    lookup: &ValueLookup<'_>,
) -> [(&'static str, Result<Option<String>>); 2] {
    [
        (GENERATED_ALERTING, alerting::file(settings, lookup)),
        (GENERATED_REMOTE_WRITE, remote_write::file(settings, lookup)),
    ]
}

/// Returns the jobs of an object. A PrometheusRule has none.
fn jobs(
    settings: &Settings,
    object: &Object<'_>,
    lookup: &ValueLookup<'_>,
) -> Result<Vec<Map<String, Value>>> {
    let builder = JobBuilder::new(settings, object, lookup)?;
    match object.kind {
        Kind::ServiceMonitor => service_monitor::jobs(&builder),
        Kind::PodMonitor => pod_monitor::jobs(&builder),
        Kind::Probe => probe::jobs(&builder),
        Kind::ScrapeConfig => scrape_config::jobs(&builder),
        Kind::PrometheusRule => Ok(Vec::new()),
    }
}

/// Writes a file of scrape jobs. The format is JSON, which is valid YAML.
pub(crate) fn jobs_file(jobs: &[Map<String, Value>]) -> String {
    serde_json::to_string_pretty(&json!({"scrape_configs": jobs}))
        .expect("a tree of values can be written")
}

/// Returns the jobs of an object if they form a valid configuration.
fn checked_jobs(
    settings: &Settings,
    object: &Object<'_>,
    lookup: &ValueLookup<'_>,
) -> Result<Vec<Map<String, Value>>> {
    let jobs = jobs(settings, object, lookup)?;
    let text = jobs_file(&jobs);
    let config = parse_config(&text).map_err(|cause| {
        let class = settings.class(&object.spec()).ok();
        let fields = [Some(object.spec()), class].into_iter().flatten();
        let rule = fields.filter_map(|field| invalid_rule(&field)).next();
        rule.unwrap_or_else(|| Reason(describe_error(&cause, &text)))
    })?;
    match config.unsupported().first() {
        None => Ok(jobs),
        Some(unsupported) => Err(Reason(unsupported.to_string())),
    }
}

/// Returns name and content of the rule file of an object if all rules are valid.
fn checked_rules(
    settings: &Settings,
    object: &Object<'_>,
    context: &ParseContext<'_>,
) -> Result<(String, String)> {
    let (name, text) = rules::file(settings, object)?;
    let groups = parse_rules(&name, &text, NameValidation::Utf8, context);
    match groups {
        Ok(_) => Ok((name, text)),
        Err(errors) => {
            let texts: Vec<String> = errors.iter().map(ToString::to_string).collect();
            Err(Reason(texts.join("; ")))
        }
    }
}

/// Parses `text` as a main configuration file.
pub(crate) fn parse_config(text: &str) -> std::result::Result<Config, config::Error> {
    let bundle = Bundle {
        main: text.to_owned(),
        ..Bundle::default()
    };
    Config::from_bundle(&bundle, &ParseContext::default()).map_err(|error| match error {
        LoadError::Main { cause, .. } => cause,
        other => config::Error::Invalid {
            line: 0,
            message: other.to_string(),
        },
    })
}
