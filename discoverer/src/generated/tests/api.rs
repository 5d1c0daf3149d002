//! A Kubernetes API server with the few endpoints that generation needs.
use std::{
    collections::{BTreeMap, HashMap},
    net::SocketAddr,
    sync::Arc,
};

use axum::{
    Router,
    body::Body,
    extract::{Path, Query, State},
    http::{StatusCode, header::CONTENT_TYPE},
    response::{IntoResponse as _, Response},
    routing::{get, post},
};
use base64::{Engine as _, prelude::BASE64_STANDARD};
use config::KubernetesDiscovery;
use futures::StreamExt as _;
use serde_json::{Value, json};
use tokio::sync::watch;

use crate::discovery::testing::serve;

/// The objects of the server, and how it answers.
#[derive(Default)]
struct Cluster {
    /// By resource, namespace and name.
    objects: BTreeMap<(String, String, String), Value>,
    /// All events with their resources; a resource version is an index into them.
    events: Vec<(String, Value)>,
    /// The HTTP status that lists of a resource are answered with, if it is not 200.
    list_status: HashMap<String, u16>,
    /// The number of list requests by resource.
    n_lists: HashMap<String, usize>,
    /// The objects of the kind Event that clients have created.
    created: Vec<Value>,
}

type Shared = Arc<watch::Sender<Cluster>>;

/// A server that ends with the test.
pub(super) struct Api {
    cluster: Shared,
    address: SocketAddr,
}

/// Returns an object with `spec`.
pub(super) fn object(namespace: &str, name: &str, spec: Value) -> Value {
    json!({"metadata": {"namespace": namespace, "name": name, "uid": name}, "spec": spec})
}

impl Api {
    pub(super) async fn start() -> Self {
        let cluster: Shared = Arc::new(watch::channel(Cluster::default()).0);
        let router = Router::new()
            .route("/api/v1/{resource}", get(resource))
            .route(
                "/apis/monitoring.coreos.com/{version}/{resource}",
                get(custom),
            )
            .route("/api/v1/namespaces/{namespace}/{resource}/{name}", get(one))
            .route(
                "/apis/events.k8s.io/v1/namespaces/{namespace}/events",
                post(create_event),
            )
            .with_state(Arc::clone(&cluster));
        let address = serve(router).await;
        Self { cluster, address }
    }

    pub(super) fn discovery(&self) -> KubernetesDiscovery {
        KubernetesDiscovery {
            api_server: Some(format!("http://{}", self.address)),
            ..KubernetesDiscovery::default()
        }
    }

    /// Creates or replaces an object.
    pub(super) fn put(&self, resource: &str, mut object: Value) {
        self.cluster.send_modify(|cluster| {
            let version = cluster.events.len() + 1;
            object["metadata"]["resourceVersion"] = version.to_string().into();
            // The client refuses built-in kinds under other names.
            object["apiVersion"] = "v1".into();
            object["kind"] = match resource {
                "namespaces" => "Namespace".into(),
                "secrets" => "Secret".into(),
                "configmaps" => "ConfigMap".into(),
                other => other.into(),
            };
            let (namespace, name) = (text_at(&object, "namespace"), text_at(&object, "name"));
            let key = (resource.to_owned(), namespace.to_owned(), name.to_owned());
            let before = cluster.objects.insert(key, object.clone());
            let kind = if before.is_some() {
                "MODIFIED"
            } else {
                "ADDED"
            };
            let event = json!({"type": kind, "object": object});
            cluster.events.push((resource.to_owned(), event));
        });
    }

    /// Creates `objects` and the namespaces that they are in.
    pub(super) fn put_with_namespaces(&self, resource: &str, objects: &[Value]) {
        for object in objects {
            let namespace = self::object("", text_at(object, "namespace"), json!({}));
            self.put("namespaces", namespace);
            self.put(resource, object.clone());
        }
    }

    pub(super) fn put_secret(&self, namespace: &str, name: &str, values: &[(&str, &str)]) {
        let encoded = values
            .iter()
            .map(|(key, value)| ((*key).to_owned(), BASE64_STANDARD.encode(value)));
        let mut secret = object(namespace, name, json!(null));
        secret["data"] = json!(encoded.collect::<BTreeMap<_, _>>());
        self.put("secrets", secret);
    }

    pub(super) fn remove(&self, resource: &str, namespace: &str, name: &str) {
        self.cluster.send_modify(|cluster| {
            let key = (resource.to_owned(), namespace.to_owned(), name.to_owned());
            let mut object = cluster.objects.remove(&key).unwrap();
            let version = cluster.events.len() + 1;
            object["metadata"]["resourceVersion"] = version.to_string().into();
            let event = json!({"type": "DELETED", "object": object});
            cluster.events.push((resource.to_owned(), event));
        });
    }

    /// Answers lists of `resource` with `status` from now on.
    pub(super) fn set_list_status(&self, resource: &str, status: u16) {
        self.cluster.send_modify(|cluster| {
            cluster.list_status.insert(resource.to_owned(), status);
        });
    }

    /// Waits until `n_events` objects of the kind Event have been created, and returns all.
    pub(super) async fn created_events(&self, n_events: usize) -> Vec<Value> {
        let mut cluster = self.cluster.subscribe();
        let enough = cluster.wait_for(|cluster| cluster.created.len() >= n_events);
        enough.await.unwrap().created.clone()
    }

    pub(super) fn n_lists(&self, resource: &str) -> usize {
        self.cluster.borrow().n_lists[resource]
    }

    /// Waits until `resource` has been listed `n_times`.
    pub(super) async fn listed(&self, resource: &str, n_times: usize) {
        let enough = |cluster: &Cluster| {
            let n = cluster.n_lists.get(resource);
            n.is_some_and(|n| *n >= n_times)
        };
        self.cluster.subscribe().wait_for(enough).await.unwrap();
    }
}

fn text_at<'v>(object: &'v Value, name: &str) -> &'v str {
    object["metadata"][name].as_str().unwrap_or("")
}

fn status(code: u16) -> Response {
    let code = StatusCode::from_u16(code).unwrap();
    let reason = match code {
        StatusCode::NOT_FOUND => "NotFound",
        StatusCode::FORBIDDEN => "Forbidden",
        _ => "ServiceUnavailable",
    };
    let body = json!({
        "kind": "Status", "apiVersion": "v1", "metadata": {}, "status": "Failure",
        "message": "refused", "reason": reason, "code": code.as_u16(),
    });
    (code, [(CONTENT_TYPE, "application/json")], body.to_string()).into_response()
}

async fn custom(
    State(cluster): State<Shared>,
    Path((_, name)): Path<(String, String)>,
    query: Query<HashMap<String, String>>,
) -> Response {
    resource(State(cluster), Path(name), query).await
}

/// Lists or watches a resource.
async fn resource(
    State(cluster): State<Shared>,
    Path(resource): Path<String>,
    Query(query): Query<HashMap<String, String>>,
) -> Response {
    let json = [(CONTENT_TYPE, "application/json")];
    if query.get("watch").is_some_and(|watch| watch == "true") {
        let from: usize = query["resourceVersion"].parse().unwrap();
        let state = (cluster.subscribe(), from);
        let events = futures::stream::unfold(state, move |(mut cluster, from)| {
            let resource = resource.clone();
            async move {
                let new = cluster.wait_for(|cluster| cluster.events.len() > from);
                let new = new.await.ok()?;
                let events = new.events[from..].iter().filter(|(of, _)| *of == resource);
                let lines: String = events.map(|(_, event)| format!("{event}\n")).collect();
                let to = new.events.len();
                drop(new);
                Some((Ok::<_, std::io::Error>(lines), (cluster, to)))
            }
        });
        return (json, Body::from_stream(events.boxed())).into_response();
    }
    cluster.send_modify(|cluster| *cluster.n_lists.entry(resource.clone()).or_default() += 1);
    let cluster = cluster.borrow();
    match cluster.list_status.get(&resource) {
        None | Some(200) => {}
        Some(code) => return status(*code),
    }
    let items = cluster.objects.iter();
    let items = items.filter(|((of, ..), _)| *of == resource);
    let items: Vec<Value> = items.map(|(_, object)| object.clone()).collect();
    let version = cluster.events.len().to_string();
    let list = json!({
        "apiVersion": "v1", "kind": "List", "metadata": {"resourceVersion": version}, "items": items,
    });
    (json, list.to_string()).into_response()
}

async fn create_event(State(cluster): State<Shared>, body: String) -> Response {
    let event = serde_json::from_str(&body).unwrap();
    cluster.send_modify(|cluster| cluster.created.push(event));
    ([(CONTENT_TYPE, "application/json")], body).into_response()
}

/// Reads one object of a namespace.
async fn one(
    State(cluster): State<Shared>,
    Path((namespace, resource, name)): Path<(String, String, String)>,
) -> Response {
    match cluster.borrow().objects.get(&(resource, namespace, name)) {
        Some(object) => ([(CONTENT_TYPE, "application/json")], object.to_string()).into_response(),
        None => status(404),
    }
}
