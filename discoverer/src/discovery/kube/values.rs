//! Reads keys of Secrets and ConfigMaps by name. Secrets are never listed.
use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use futures::{StreamExt as _, stream};
use k8s_openapi::api::core::v1::{ConfigMap, Secret};
use kube::{Api, Client};
use operator::{Reference, Store};
use runtime::Chain;
use tokio::time::Instant;
use tracing::warn;

use super::{
    client::{self, KubernetesError},
    custom::Cluster,
};

/// Maximum number of concurrent requests.
const MAX_CONCURRENT_READS: usize = 8;

/// Kind, namespace and name of a Secret or ConfigMap.
type ObjectRef = (Store, String, String);

/// A cache of values, so that a change of a monitor does not read all of them again.
#[derive(Debug, Default)]
pub(crate) struct Values {
    /// `None` if the object or its key does not exist, or access is denied.
    cached: BTreeMap<Reference, Option<String>>,
    read: Option<Instant>,
    denied: BTreeSet<ObjectRef>,
}

impl Values {
    /// Returns the values of `wanted` that exist. Values older than `max_age` are read again; if that fails, the old
    /// value is used.
    ///
    /// # Errors
    /// [`KubernetesError`] if a value that is not cached cannot be read.
    pub(crate) async fn get(
        &mut self,
        wanted: &BTreeSet<Reference>,
        max_age: Duration,
        cluster: &Cluster,
    ) -> Result<BTreeMap<Reference, String>, KubernetesError> {
        self.cached
            .retain(|reference, _| wanted.contains(reference));
        let is_old = self.read.is_none_or(|read| read.elapsed() >= max_age);
        let began = Instant::now();
        let mut outdated: BTreeMap<ObjectRef, Vec<Reference>> = BTreeMap::new();
        for reference in wanted {
            if is_old || !self.cached.contains_key(reference) {
                let (namespace, name) = (reference.namespace.clone(), reference.name.clone());
                let object = (reference.store, namespace, name);
                outdated.entry(object).or_default().push(reference.clone());
            }
        }
        let mut reads = stream::iter(outdated)
            .map(|(object, references)| {
                let client = cluster.client.clone();
                async move {
                    let read = read(client, &object).await;
                    (object, references, read)
                }
            })
            .buffer_unordered(MAX_CONCURRENT_READS);
        while let Some((object, references, read)) = reads.next().await {
            let texts = match read {
                Ok(texts) => {
                    self.denied.remove(&object);
                    texts
                }
                Err(kube::Error::Api(status)) if status.code == 403 => {
                    let (store, namespace, name) = &object;
                    if !self.denied.contains(&object) {
                        let store = match store {
                            Store::Secret => "Secret",
                            Store::ConfigMap => "ConfigMap",
                        };
                        warn!(store, %namespace, %name, error = %status.message, "access to value denied");
                    }
                    self.denied.insert(object);
                    BTreeMap::new()
                }
                Err(failed) => {
                    if references.iter().any(|one| !self.cached.contains_key(one)) {
                        let (store, namespace, name) = object;
                        let object = format!("{store:?} {namespace}/{name}");
                        return Err(client::failed("read", &object)(failed));
                    }
                    warn!(error = %Chain(&failed), "reading value failed, using the cached one");
                    continue;
                }
            };
            for reference in references {
                let text = texts.get(&reference.key).cloned();
                self.cached.insert(reference, text);
            }
        }
        if is_old {
            self.read = Some(began);
        }
        let cached = self.cached.iter();
        Ok(cached
            .filter_map(|(reference, text)| Some((reference.clone(), text.clone()?)))
            .collect())
    }
}

/// Returns all texts of an object. The result is empty if the object does not exist.
async fn read(client: Client, object: &ObjectRef) -> Result<BTreeMap<String, String>, kube::Error> {
    let (store, namespace, name) = object;
    match store {
        Store::Secret => {
            let api = Api::<Secret>::namespaced(client, namespace);
            let data = api.get_opt(name).await?.and_then(|secret| secret.data);
            let texts = data.into_iter().flatten();
            let text = |(key, bytes): (String, k8s_openapi::ByteString)| {
                Some((key, String::from_utf8(bytes.0).ok()?))
            };
            Ok(texts.filter_map(text).collect())
        }
        Store::ConfigMap => {
            let api = Api::<ConfigMap>::namespaced(client, namespace);
            let data = api.get_opt(name).await?.and_then(|map| map.data);
            Ok(data.unwrap_or_default())
        }
    }
}
