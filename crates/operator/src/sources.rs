//! The last valid version of the manifest and of each selected object.
//!
//! These versions are committed with the files that were generated from them, so that every leader knows them. They take the
//! place of objects that are invalid or may not be read. Since the files are generated anew each time, such a version follows
//! the current manifest and the current Secrets like any other object.
use std::collections::BTreeMap;

use config::{GENERATED_JOBS, GENERATED_RULES, GENERATED_SOURCES};
use serde_json::{Map, Value};

use crate::{
    object::{Kind, Object},
    settings::Settings,
};

/// The field of the file with the manifest. The other fields are the names of kinds, each with a list of objects.
const MANIFEST: &str = "Prometheus";

/// The manifest and the objects that files were generated from.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Sources {
    manifest: Value,
    /// By kind, name and UID, so that an object that was deleted and created again does not inherit a version.
    objects: BTreeMap<(Kind, String), Value>,
}

impl Sources {
    /// Returns the sources of the generated `files`. Files of releases before 0.3 have none.
    pub fn of(files: &BTreeMap<String, String>) -> Option<Self> {
        let mut file: Map<_, _> = serde_json::from_str(files.get(GENERATED_SOURCES)?).ok()?;
        let mut sources = Self {
            manifest: file.remove(MANIFEST)?,
            objects: BTreeMap::new(),
        };
        for kind in Kind::ALL {
            let listed = file.get(kind.name()).and_then(Value::as_array);
            let objects = listed.into_iter().flatten();
            for object in objects.filter_map(|value| Object::new(kind, value)) {
                sources.insert(&object);
            }
        }
        Some(sources)
    }

    /// Returns the settings of the manifest.
    pub fn settings(&self) -> Option<Settings> {
        Settings::parse(&self.manifest.to_string()).ok()
    }

    /// Returns the objects of `kind`.
    pub fn objects(&self, kind: Kind) -> Vec<Value> {
        let of_kind = self.objects.iter().filter(|((of, _), _)| *of == kind);
        of_kind.map(|(_, object)| object.clone()).collect()
    }

    pub(crate) fn new(settings: &Settings) -> Self {
        Self {
            manifest: settings.manifest().clone(),
            objects: BTreeMap::new(),
        }
    }

    pub(crate) fn insert(&mut self, object: &Object<'_>) {
        self.objects.insert(key(object), object.value());
    }

    /// Returns the last valid version of `object`.
    pub(crate) fn version_of(&self, object: &Object<'_>) -> Option<Object<'_>> {
        Object::new(object.kind, self.objects.get(&key(object))?)
    }

    /// Returns the text of [`GENERATED_SOURCES`].
    pub(crate) fn file(&self) -> String {
        let kinds = Kind::ALL.map(|kind| (kind.name(), self.objects(kind).into()));
        let fields = [(MANIFEST, self.manifest.clone())].into_iter().chain(kinds);
        let fields = fields.map(|(name, value)| (name.to_owned(), value));
        Value::Object(fields.collect()).to_string()
    }
}

fn key(object: &Object<'_>) -> (Kind, String) {
    let name = format!("{}/{}/{}", object.namespace, object.name, object.uid);
    (object.kind, name)
}

impl Kind {
    /// Returns whether the generated `files` have jobs or rules from objects of this kind.
    pub fn is_in(self, files: &BTreeMap<String, String>) -> bool {
        if self == Self::PrometheusRule {
            return files.keys().any(|name| name.starts_with(GENERATED_RULES));
        }
        let job = format!("\"job_name\": \"{}/", self.stem());
        (files.get(GENERATED_JOBS)).is_some_and(|jobs| jobs.contains(&job))
    }
}
