//! Watches the custom resources of Prometheus Operator, and the labels of namespaces, in the whole cluster.
//!
//! A kind that is not installed or may not be read does not delay the others, and is tried again. While the API server
//! is unreachable, the last known objects are kept.
use std::{collections::BTreeMap, fmt::Debug, pin::pin};

use config::KubernetesDiscovery;
use futures::{
    FutureExt as _, StreamExt as _,
    future::{BoxFuture, join_all},
};
use k8s_openapi::api::core::v1::Namespace;
use kube::{
    Api, Client, Resource,
    api::{ApiResource, DynamicObject},
    runtime::watcher::{self, Event},
};
use operator::{Kind, Objects, Settings};
use parking_lot::Mutex;
use runtime::Components;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};
use tokio::sync::Notify;
use tracing::{info, warn};

use super::{
    client,
    objects::{Key, key},
    watch::{FailureLog, events, is_expired, refusal_code},
};

const NAMESPACE: &str = "Namespace";

/// The custom resources of a cluster.
pub(crate) struct Cluster {
    pub(super) client: Client,
    tables: Mutex<Tables>,
    changed: Notify,
}

/// Why the API server refuses to list a kind.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Refusal {
    /// Its custom resource definition is missing.
    NotInstalled,
    /// The service account lacks the permission.
    Forbidden,
}

#[derive(Default)]
struct Tables {
    kinds: BTreeMap<Kind, Table<Value>>,
    namespaces: Table<BTreeMap<String, String>>,
}

/// The objects of one kind.
#[derive(Default)]
struct Table<T> {
    /// `None` before the first list.
    objects: Option<BTreeMap<Key, T>>,
    /// The answer to the last list, if it was refused.
    refusal: Option<Refusal>,
}

impl Cluster {
    /// Connects to the API server of `discovery`.
    pub(crate) async fn connect(discovery: &KubernetesDiscovery, components: &Components) -> Self {
        let (client, _) = client::connect(discovery, components, |_| {}).await;
        let kinds = Kind::ALL.into_iter();
        let kinds = kinds.map(|kind| (kind, Table::default())).collect();
        let tables = Tables {
            kinds,
            ..Tables::default()
        };
        Self {
            client,
            tables: Mutex::new(tables),
            changed: Notify::new(),
        }
    }

    /// Watches all kinds forever.
    pub(crate) async fn watch(&self) {
        let namespaces = Api::<Namespace>::all(self.client.clone());
        let labels = |namespace: Namespace| namespace.metadata.labels.unwrap_or_default();
        let mut all: Vec<BoxFuture<'_, ()>> = vec![
            self.watch_table(namespaces, NAMESPACE.to_owned(), labels, |tables| {
                &mut tables.namespaces
            })
            .boxed(),
        ];
        for kind in Kind::ALL {
            let api = Api::<DynamicObject>::all_with(self.client.clone(), &resource(kind));
            let watch = self.watch_table(api, kind.name().to_owned(), lean, move |tables| {
                tables.kinds.entry(kind).or_default()
            });
            all.push(watch.boxed());
        }
        join_all(all).await;
    }

    /// Waits for a change.
    pub(crate) async fn changed(&self) {
        self.changed.notified().await;
    }

    /// Returns all objects, and the kinds whose objects are unknown because they may not be listed. `None` before the first
    /// answer for every kind.
    pub(crate) fn objects(&self) -> Option<(Objects, Vec<Kind>)> {
        let tables = self.tables.lock();
        let (mut objects, mut unknown) = (Objects::default(), Vec::new());
        // Namespace selectors cannot be evaluated without namespaces.
        for ((_, name), labels) in tables.namespaces.objects.as_ref()? {
            objects.namespaces.insert(name.clone(), labels.clone());
        }
        for (kind, table) in &tables.kinds {
            if let Some(listed) = &table.objects {
                let listed = listed.values().cloned().collect();
                objects.objects.insert(*kind, listed);
            } else if table.refusal? == Refusal::Forbidden {
                unknown.push(*kind);
            }
        }
        Some((objects, unknown))
    }

    /// Returns for each kind whether its objects are known and up to date.
    pub(crate) fn watched(&self) -> Vec<(Kind, bool)> {
        let tables = self.tables.lock();
        let is_watched = |table: &Table<Value>| table.objects.is_some() && table.refusal.is_none();
        let kinds = tables.kinds.iter();
        kinds
            .map(|(kind, table)| (*kind, is_watched(table)))
            .collect()
    }

    /// Returns the names of the kinds that the API server refuses to list, of those that `settings` need.
    pub(crate) fn refusals(&self, settings: &Settings) -> Vec<(&'static str, Refusal)> {
        let tables = self.tables.lock();
        let kinds = tables.kinds.iter();
        let kinds = kinds.filter(|(kind, _)| settings.selects(**kind));
        let kinds = kinds.map(|(kind, table)| (kind.name(), table.refusal));
        let all = kinds.chain([(NAMESPACE, tables.namespaces.refusal)]);
        all.filter_map(|(kind, refusal)| Some((kind, refusal?)))
            .collect()
    }

    /// Keeps one table up to date with the API server.
    async fn watch_table<K, T>(
        &self,
        api: Api<K>,
        kind: String,
        value: impl Fn(K) -> T + Send,
        table: impl Fn(&mut Tables) -> &mut Table<T> + Send,
    ) where
        K: Resource + Clone + DeserializeOwned + Debug + Send + 'static,
        T: Send,
    {
        let mut events = pin!(events(api, watcher::Config::default()));
        let (mut listed, mut failures) = (BTreeMap::new(), FailureLog::default());
        while let Some(event) = events.next().await {
            failures.observe(&event);
            let mut tables = self.tables.lock();
            let table = table(&mut tables);
            match event {
                Ok(Event::Init) => listed.clear(),
                Ok(Event::InitApply(object)) => {
                    listed.insert(key(object.meta()), value(object));
                }
                Ok(Event::InitDone) => {
                    if table.refusal.take().is_some() {
                        info!(%kind, "kubernetes objects are readable again");
                    }
                    table.objects = Some(std::mem::take(&mut listed));
                    self.changed.notify_one();
                }
                Ok(Event::Apply(object)) => {
                    let objects = table.objects.get_or_insert_default();
                    objects.insert(key(object.meta()), value(object));
                    self.changed.notify_one();
                }
                Ok(Event::Delete(object)) => {
                    let objects = table.objects.get_or_insert_default();
                    objects.remove(&key(object.meta()));
                    self.changed.notify_one();
                }
                Err(failed) => self.failed(&kind, &mut table.refusal, &mut failures, &failed),
            }
        }
    }

    /// Handles an error of a watch. Known objects are kept.
    fn failed(
        &self,
        kind: &str,
        refusal: &mut Option<Refusal>,
        failures: &mut FailureLog,
        failed: &watcher::Error,
    ) {
        let new = match refusal_code(failed) {
            Some(404) => Some(Refusal::NotInstalled),
            Some(403) => Some(Refusal::Forbidden),
            _ => None,
        };
        if is_expired(failed) {
            info!(%kind, "kubernetes watch expired, listing again");
        } else if let Some(error) = failures.report(failed) {
            match new {
                Some(Refusal::NotInstalled) => info!(%kind, "kubernetes resource is not installed"),
                Some(Refusal::Forbidden) => {
                    warn!(%kind, error, "access to kubernetes objects denied")
                }
                None => warn!(%kind, error, "kubernetes watch failed"),
            }
        }
        if new.is_some() && new != *refusal {
            *refusal = new;
            self.changed.notify_one();
        }
    }
}

pub(super) fn resource(kind: Kind) -> ApiResource {
    ApiResource {
        group: Kind::GROUP.to_owned(),
        version: kind.version().to_owned(),
        api_version: format!("{}/{}", Kind::GROUP, kind.version()),
        kind: kind.name().to_owned(),
        plural: kind.plural().to_owned(),
    }
}

/// Keeps only the fields that the generator uses.
fn lean(mut object: DynamicObject) -> Value {
    json!({
        "metadata": {
            "name": object.metadata.name,
            "namespace": object.metadata.namespace,
            "uid": object.metadata.uid,
            "labels": object.metadata.labels.unwrap_or_default(),
        },
        "spec": object.data["spec"].take(),
    })
}
