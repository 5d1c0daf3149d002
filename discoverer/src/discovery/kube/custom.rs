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
use operator::{Kind, Objects};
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

/// The custom resources of a cluster.
pub(crate) struct Cluster {
    pub(super) client: Client,
    tables: Mutex<Tables>,
    changed: Notify,
}

/// The progress of the watch of a kind.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum KindState {
    /// The API server has not responded yet.
    #[default]
    Unknown,
    /// All objects are known.
    Listed,
    /// The kind is not installed.
    Absent,
    /// Access is denied.
    Denied,
}

#[derive(Default)]
struct Tables {
    kinds: BTreeMap<Kind, Table<Value>>,
    namespaces: Table<BTreeMap<String, String>>,
}

/// The objects of one kind.
#[derive(Default)]
struct Table<T> {
    state: KindState,
    objects: BTreeMap<Key, T>,
}

impl Cluster {
    /// Connects to the API server of `discovery`.
    pub(crate) async fn connect(discovery: &KubernetesDiscovery, components: &Components) -> Self {
        let (client, _) = client::connect(discovery, components, || {}).await;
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
            self.watch_table(namespaces, "Namespace".to_owned(), labels, |tables| {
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

    /// Returns all objects and the kinds that may not be read. `None` before the first list of every other kind.
    pub(crate) fn objects(&self) -> Option<(Objects, Vec<Kind>)> {
        let tables = self.tables.lock();
        let mut kinds = tables.kinds.values();
        // Namespace selectors cannot be evaluated without namespaces.
        if tables.namespaces.state != KindState::Listed
            || kinds.any(|table| table.state == KindState::Unknown)
        {
            return None;
        }
        let denied = tables.kinds.iter();
        let denied = denied.filter(|(_, table)| table.state == KindState::Denied);
        let unreadable = denied.map(|(kind, _)| *kind).collect();
        let kinds = tables.kinds.iter();
        let objects = kinds.map(|(kind, table)| (*kind, table.objects.values().cloned().collect()));
        let namespaces = tables.namespaces.objects.iter();
        let objects = Objects {
            objects: objects.collect(),
            namespaces: namespaces
                .map(|((_, name), labels)| (name.clone(), labels.clone()))
                .collect(),
        };
        Some((objects, unreadable))
    }

    /// Returns the progress of each kind.
    pub(crate) fn kind_states(&self) -> Vec<(Kind, KindState)> {
        let tables = self.tables.lock();
        let kinds = tables.kinds.iter();
        kinds.map(|(kind, table)| (*kind, table.state)).collect()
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
                    if matches!(table.state, KindState::Absent | KindState::Denied) {
                        info!(%kind, "kubernetes objects are readable again");
                    }
                    table.state = KindState::Listed;
                    table.objects = std::mem::take(&mut listed);
                    self.changed.notify_one();
                }
                Ok(Event::Apply(object)) => {
                    table.objects.insert(key(object.meta()), value(object));
                    self.changed.notify_one();
                }
                Ok(Event::Delete(object)) => {
                    table.objects.remove(&key(object.meta()));
                    self.changed.notify_one();
                }
                Err(failed) => self.failed(&kind, &mut table.state, &mut failures, &failed),
            }
        }
    }

    /// Handles an error of a watch. Known objects are kept.
    fn failed(
        &self,
        kind: &str,
        state: &mut KindState,
        failures: &mut FailureLog,
        failed: &watcher::Error,
    ) {
        let new_state = match refusal_code(failed).filter(|_| *state != KindState::Listed) {
            Some(404) => Some(KindState::Absent),
            Some(403) => Some(KindState::Denied),
            _ => None,
        };
        if is_expired(failed) {
            info!(%kind, "kubernetes watch expired, listing again");
        } else if let Some(error) = failures.report(failed) {
            match new_state {
                Some(KindState::Absent) => info!(%kind, "kubernetes resource is not installed"),
                Some(_) => warn!(%kind, error, "access to kubernetes objects denied"),
                None => warn!(%kind, error, "kubernetes watch failed"),
            }
        }
        if let Some(new_state) = new_state.filter(|new_state| state != new_state) {
            *state = new_state;
            self.changed.notify_one();
        }
    }
}

fn resource(kind: Kind) -> ApiResource {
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
