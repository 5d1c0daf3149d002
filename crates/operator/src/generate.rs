//! Generation of scrape jobs and rule files from the objects of a cluster.
use std::{
    cell::RefCell,
    collections::{BTreeMap, BTreeSet},
};

use config::{
    Bundle, Config, GENERATED_ALERTING, GENERATED_JOBS, GENERATED_REMOTE_WRITE, GENERATED_RULES,
    GENERATED_SOURCES, LoadError, ParseContext, RuleError, parse_rules,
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
    sources::Sources,
};

/// The configuration that was generated from the selected objects.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Generated {
    /// The generated files by name, as in [`config::Bundle::generated`]: one file with all jobs and one with the
    /// Alertmanagers, unless there are none, a rule file for each PrometheusRule, and their [`Sources`].
    pub files: BTreeMap<String, String>,
    /// The objects that were rejected.
    pub rejected: Vec<RejectedObject>,
    /// Why the Alertmanagers or the receivers of remote write in the `Prometheus` object were rejected.
    pub rejected_sections: Vec<String>,
    /// The number of selected objects of each kind, including rejected ones.
    pub selected: BTreeMap<Kind, usize>,
}

/// An object whose current version was rejected.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct RejectedObject {
    /// Its kind.
    pub kind: Kind,
    /// Its namespace.
    pub namespace: String,
    /// Its name.
    pub name: String,
    /// Its UID.
    pub uid: String,
    /// The reason, including the path of the field.
    pub reason: String,
    /// Whether its last valid version is in use. Otherwise the object has no effect.
    pub is_kept: bool,
}

/// Returns the keys of Secrets and ConfigMaps that the selected objects or their last valid versions refer to.
pub fn references(settings: &Settings, objects: &Objects) -> BTreeSet<Reference> {
    let lookup = ValueLookup::Record(RefCell::default());
    let _ = own_files(settings, &lookup, &ParseContext::default());
    for kind in Kind::ALL {
        for object in settings.selected(kind, objects) {
            let last_valid = objects.last_valid.version_of(&object);
            for version in last_valid.into_iter().chain([object]) {
                // Errors are reported by `generate`.
                let _: Result<_> = jobs(settings, &version, &lookup);
            }
        }
    }
    match lookup {
        ValueLookup::Record(recorded) => recorded.into_inner(),
        ValueLookup::Resolve(_) => BTreeSet::new(),
    }
}

/// Generates configuration from the selected objects. Each object is validated on its own, and an invalid one is
/// replaced by its last valid version, if that is still valid. `values` contains the values of [`references`]; some may be missing.
/// Rules are checked in `context`, whose environment is that of the discoverers.
pub fn generate(
    settings: &Settings,
    objects: &Objects,
    values: &BTreeMap<Reference, String>,
    context: &ParseContext<'_>,
) -> Generated {
    let lookup = ValueLookup::Resolve(values);
    let (mut generated, mut all_jobs) = (Generated::default(), Vec::new());
    let mut sources = Sources::new(settings);
    let mut add = |object: &Object<'_>| -> Result<()> {
        if object.kind == Kind::PrometheusRule {
            let (name, text) = checked_rules(settings, object, objects.names, context)?;
            let name = format!("{GENERATED_RULES}{name}");
            generated.files.insert(name, text);
        } else {
            let jobs = checked_jobs(settings, object, objects.names, &lookup, context)?;
            all_jobs.extend(jobs);
        }
        sources.insert(object);
        Ok(())
    };
    for kind in Kind::ALL {
        let selected = settings.selected(kind, objects);
        generated.selected.insert(kind, selected.len());
        for object in selected {
            if let Err(Reason(reason)) = add(&object) {
                let last_valid = objects.last_valid.version_of(&object);
                generated.rejected.push(RejectedObject {
                    kind,
                    namespace: object.namespace.to_owned(),
                    name: object.name.to_owned(),
                    uid: object.uid.to_owned(),
                    reason,
                    is_kept: last_valid.is_some_and(|version| add(&version).is_ok()),
                });
            }
        }
    }
    (generated.files).insert(GENERATED_SOURCES.to_owned(), sources.file());
    if !all_jobs.is_empty() {
        let text = file_text(&json!({"scrape_configs": all_jobs}));
        generated.files.insert(GENERATED_JOBS.to_owned(), text);
    }
    for (name, text) in own_files(settings, &lookup, context) {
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
    context: &ParseContext<'_>,
) -> [(&'static str, Result<Option<String>>); 2] {
    [
        (GENERATED_ALERTING, alerting::file(settings, lookup)),
        (
            GENERATED_REMOTE_WRITE,
            remote_write::file(settings, lookup, context),
        ),
    ]
}

/// Returns the jobs of an object. A PrometheusRule has none.
fn jobs(
    settings: &Settings,
    object: &Object<'_>,
    lookup: &ValueLookup<'_>,
) -> Result<Vec<Map<String, Value>>> {
    let build = match object.kind {
        Kind::ServiceMonitor => service_monitor::jobs,
        Kind::PodMonitor => pod_monitor::jobs,
        Kind::Probe => probe::jobs,
        Kind::ScrapeConfig => scrape_config::jobs,
        Kind::PrometheusRule => return Ok(Vec::new()),
    };
    let expanded = settings.expand(object)?;
    let object = Object::new(object.kind, &expanded).expect("only the spec has changed");
    build(&JobBuilder::new(settings, &object, lookup)?)
}

/// Writes a generated file. The format is JSON, which is valid YAML.
fn file_text(file: &Value) -> String {
    serde_json::to_string_pretty(file).expect("a tree of values can be written")
}

/// Returns the jobs of an object if they form a valid configuration, and use only what its namespace may use.
fn checked_jobs(
    settings: &Settings,
    object: &Object<'_>,
    names: NameValidation,
    lookup: &ValueLookup<'_>,
    context: &ParseContext<'_>,
) -> Result<Vec<Map<String, Value>>> {
    let jobs = jobs(settings, object, lookup)?;
    if object.kind == Kind::ScrapeConfig && object.namespace != settings.namespace() {
        for job in &jobs {
            scrape_config::reject_privileges(&object.spec(), job, context)?;
        }
    }

    let scheme = match names {
        NameValidation::Utf8 => "utf8",
        NameValidation::Legacy => "legacy",
    };
    let global = json!({"metric_name_validation_scheme": scheme});
    let text = file_text(&json!({"global": global, "scrape_configs": jobs}));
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
    names: NameValidation,
    context: &ParseContext<'_>,
) -> Result<(String, String)> {
    let (name, text) = rules::file(settings, object)?;
    let groups = parse_rules(&name, &text, names, context);
    match groups {
        Ok(_) => Ok((name, text)),
        Err(errors) => {
            // Positions refer to the generated text, which users never see.
            let describe = |error: &RuleError| match error {
                RuleError::Text(error) => describe_error(error, &text),
                other => {
                    let is_position = |c: char| c.is_ascii_digit() || c == ':' || c == ' ';
                    other.to_string().trim_start_matches(is_position).to_owned()
                }
            };
            let texts: Vec<String> = errors.iter().map(describe).collect();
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
