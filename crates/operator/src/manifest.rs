//! Parses a `Prometheus` manifest, and validates the defaults that it contains for other objects. An error in them is
//! reported when the manifest is read, not once for each object.
use std::collections::BTreeMap;

use serde_json::{Value, json};

use crate::{
    field::{Reason, Result},
    generate::{generate, references},
    object::{Kind, Objects},
    reference::Reference,
    settings::{Error, Settings},
};

impl Settings {
    /// Parses a manifest with `apiVersion: monitoring.coreos.com/v1` and `kind: Prometheus`.
    ///
    /// # Errors
    /// [`Error`] if it is another manifest, or if a supported field is invalid.
    pub fn parse(text: &str) -> std::result::Result<Self, Error> {
        let settings = Self::read(text)?;
        check_defaults(&settings)?;
        Ok(settings)
    }
}

/// Generates configuration from a minimal object of each kind in each scrape class, and returns the first error.
fn check_defaults(settings: &Settings) -> Result<()> {
    let spec = settings.spec();
    for name in ["scrapeInterval", "scrapeTimeout"] {
        let field = spec.get(name);
        if let Some(text) = field.text()? {
            model::parse_duration(text).map_err(|message| field.reason(message))?;
        }
    }
    let mut classes = vec![None];
    for class in spec.get("scrapeClasses").items()? {
        classes.push(class.get("name").text()?);
    }
    let all = settings.selecting_all();
    for class in classes {
        let objects = plain(settings.namespace(), class);
        // Only the references are checked here, not whether their values exist.
        let values = references(&all, &objects);
        let named = |reference: Reference| (reference, "value".to_owned());
        let values: BTreeMap<Reference, String> = values.into_iter().map(named).collect();
        let generated = generate(&all, &objects, &values, &config::ParseContext::default());
        let rejected = generated.rejected.into_iter().map(|one| one.reason).next();
        if let Some(reason) = rejected.or(generated.rejected_sections.first().cloned()) {
            return Err(Reason(reason));
        }
    }
    Ok(())
}

/// Returns a minimal valid object of each kind.
fn plain(namespace: &str, class: Option<&str>) -> Objects {
    let spec = |kind: Kind| match kind {
        Kind::ServiceMonitor => json!({"endpoints": [{"port": "web"}]}),
        Kind::PodMonitor => json!({"podMetricsEndpoints": [{"port": "web"}]}),
        Kind::Probe => json!({
            "prober": {"url": "prober"}, "targets": {"staticConfig": {"static": ["target"]}},
        }),
        Kind::ScrapeConfig => json!({"staticConfigs": [{"targets": ["target"]}]}),
        Kind::PrometheusRule => {
            json!({"groups": [{"name": "group", "rules": [{"record": "a", "expr": "b"}]}]})
        }
    };
    let object = |kind: Kind| {
        let mut spec = spec(kind);
        if let Some(class) = class {
            spec["scrapeClass"] = Value::from(class);
        }
        let object = json!({"metadata": {"name": "plain", "namespace": namespace}, "spec": spec});
        (kind, vec![object])
    };
    Objects {
        objects: Kind::ALL.into_iter().map(object).collect(),
        ..Objects::default()
    }
}
