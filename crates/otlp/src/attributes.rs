//! Turns the attributes of resources, scopes and data points into labels.
use std::{borrow::Cow, collections::BTreeMap, rc::Rc};

use base64::{Engine as _, engine::general_purpose::STANDARD};
use config::{Otlp, PromotedAttributes};
use foldhash::HashMap;
use model::{INSTANCE_LABEL, JOB_LABEL, METRIC_NAME, number};
use opentelemetry_proto::tonic::{
    common::v1::{AnyValue, KeyValue, any_value::Value},
    metrics::v1::ScopeMetrics,
};
use remote::put_label;
use serde_json::Value as Json;

use crate::names;

/// The attributes of a resource from which `job` and `instance` are made.
pub(crate) const IDENTIFYING: [&str; 3] =
    ["service.namespace", "service.name", "service.instance.id"];

/// Returns the value of an attribute as that of a label. Lists and maps become JSON.
pub(crate) fn text(attribute: &KeyValue) -> Cow<'_, str> {
    match attribute.value.as_ref().and_then(|any| any.value.as_ref()) {
        Some(Value::StringValue(text)) => text.into(),
        Some(Value::DoubleValue(value)) if *value == 0.0 || (1e-6..1e21).contains(&value.abs()) => {
            number::decimal(*value).into()
        }
        Some(Value::DoubleValue(value)) => {
            number::general(*value, None).replace("e-0", "e-").into()
        }
        _ => match json(attribute.value.as_ref()) {
            Json::Null => "".into(),
            Json::String(text) => text.into(),
            other => other.to_string().into(),
        },
    }
}

fn json(any: Option<&AnyValue>) -> Json {
    match any.and_then(|any| any.value.as_ref()) {
        None | Some(Value::StringValueStrindex(_)) => Json::Null,
        Some(Value::StringValue(text)) => text.as_str().into(),
        Some(Value::BoolValue(value)) => (*value).into(),
        Some(Value::IntValue(value)) => (*value).into(),
        Some(Value::DoubleValue(value)) if *value as i64 as f64 == *value => (*value as i64).into(),
        Some(Value::DoubleValue(value)) => (*value).into(),
        Some(Value::BytesValue(bytes)) => STANDARD.encode(bytes).into(),
        Some(Value::ArrayValue(list)) => list.values.iter().map(Some).map(json).collect(),
        Some(Value::KvlistValue(map)) => BTreeMap::from_iter(
            map.values
                .iter()
                .map(|one| (one.key.as_str(), json(one.value.as_ref()))),
        )
        .into_iter()
        .collect(),
    }
}

type LabelMap<'a> = BTreeMap<Rc<str>, Cow<'a, str>>;

/// The labels of the current resource, scope and data point.
pub(crate) struct Labeler<'a> {
    settings: &'a Otlp,
    /// The names of labels by the keys of attributes.
    names: HashMap<&'a str, Rc<str>>,
    /// These take precedence over those of the data point.
    identity: Vec<(&'static str, Cow<'a, str>)>,
    scope: LabelMap<'a>,
    /// Name, key and value, sorted.
    point: Vec<(Rc<str>, &'a str, Cow<'a, str>)>,
    /// These give way to all others.
    promoted: LabelMap<'a>,
}

impl<'a> Labeler<'a> {
    pub(crate) fn new(settings: &'a Otlp) -> Self {
        Self {
            settings,
            names: HashMap::default(),
            identity: Vec::new(),
            scope: LabelMap::new(),
            point: Vec::new(),
            promoted: LabelMap::new(),
        }
    }

    fn name(&mut self, key: &'a str) -> Result<Rc<str>, String> {
        if let Some(name) = self.names.get(key) {
            return Ok(Rc::clone(name));
        }
        let name = Rc::from(names::label(key, self.settings)?);
        Ok(Rc::clone(self.names.entry(key).or_insert(name)))
    }

    pub(crate) fn set_resource(&mut self, attributes: &'a [KeyValue]) -> Result<(), String> {
        let [namespace, name, instance] =
            IDENTIFYING.map(|key| attributes.iter().find(|one| one.key == key).map(text));
        let job = name.map(|name| {
            namespace.map_or_else(
                || name.clone(),
                |namespace| format!("{namespace}/{name}").into(),
            )
        });
        self.identity = vec![
            (JOB_LABEL, job.unwrap_or_default()),
            (INSTANCE_LABEL, instance.unwrap_or_default()),
        ];
        self.identity.retain(|(_, value)| !value.is_empty());
        self.promoted.clear();
        for attribute in attributes {
            let is_promoted = match &self.settings.promote {
                PromotedAttributes::Listed(keys) => keys.contains(&attribute.key),
                PromotedAttributes::AllExcept(keys) => !keys.contains(&attribute.key),
            };
            if is_promoted {
                let name = self.name(&attribute.key)?;
                self.promoted.insert(name, text(attribute));
            }
        }
        Ok(())
    }

    pub(crate) fn set_scope(&mut self, metrics: &'a ScopeMetrics) -> Result<(), String> {
        self.scope.clear();
        if let Some(scope) = metrics
            .scope
            .as_ref()
            .filter(|scope| self.settings.promote_scope_metadata && !scope.name.is_empty())
        {
            let own = [
                ("name", &scope.name),
                ("version", &scope.version),
                ("schema_url", &metrics.schema_url),
            ]
            .map(|(key, value)| (key, value.into()));
            for (key, value) in scope
                .attributes
                .iter()
                .map(|one| (one.key.as_str(), text(one)))
                .chain(own)
            {
                self.scope.insert(
                    names::label(&format!("otel_scope_{key}"), self.settings)?.into(),
                    value,
                );
            }
        }
        Ok(())
    }

    /// Attributes whose names collide share a label, with semicolons between their values.
    pub(crate) fn set_point(
        &mut self,
        attributes: impl IntoIterator<Item = &'a KeyValue>,
    ) -> Result<(), String> {
        self.point.clear();
        for attribute in attributes {
            let (name, value) = (self.name(&attribute.key)?, text(attribute));
            self.point
                .extend((!value.is_empty()).then_some((name, attribute.key.as_str(), value)));
        }
        self.point.sort_unstable();
        self.point.dedup_by(|next, kept| {
            let collides = next.0 == kept.0;
            if collides {
                kept.2.to_mut().extend([";", &next.2]);
            }
            collides
        });
        Ok(())
    }

    /// Sets the labels of `target_info`. Returns false if the resource has no such series.
    pub(crate) fn set_target_info(&mut self, attributes: &'a [KeyValue]) -> Result<bool, String> {
        let (is_data, keeps_all) = (
            |one: &KeyValue| !IDENTIFYING.contains(&one.key.as_str()),
            self.settings.keep_identifying_resource_attributes,
        );
        self.scope.clear();
        self.promoted.clear();
        self.set_point(attributes.iter().filter(|one| keeps_all || is_data(one)))?;
        Ok(attributes.iter().any(is_data)
            && (!self.identity.is_empty() || self.has(JOB_LABEL) || self.has(INSTANCE_LABEL)))
    }

    fn has(&self, name: &str) -> bool {
        self.point
            .binary_search_by(|(other, ..)| (**other).cmp(name))
            .is_ok()
    }

    /// Appends all labels but the metric name. Those of `first` take precedence.
    pub(crate) fn write<'s>(
        &'s self,
        dst: &mut Vec<u8>,
        first: impl Iterator<Item = (&'s str, &'s str)> + Clone,
    ) {
        let first = first.chain(self.identity.iter().map(|(name, value)| (*name, &**value)));
        let point = self.point.iter().map(|(name, _, value)| (name, value));
        let others = point.chain(self.promoted.iter().filter(|(name, _)| !self.has(name)));
        let is_free = |name: &str| {
            name != METRIC_NAME
                && first.clone().all(|(other, _)| other != name)
                && !self.scope.contains_key(name)
        };
        let others = others
            .filter(|(name, _)| is_free(name))
            .chain(&self.scope)
            .map(|(name, value)| (&**name, &**value));
        others
            .chain(first.clone())
            .for_each(|(name, value)| put_label(dst, name.as_bytes(), value.as_bytes()));
    }
}
