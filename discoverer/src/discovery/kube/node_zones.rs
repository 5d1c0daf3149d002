//! Watches the zones of all nodes.
use std::{pin::pin, sync::Arc};

use futures::{Stream, StreamExt as _};
use k8s_openapi::api::core::v1::Node;
use kube::{
    ResourceExt as _,
    core::PartialObjectMeta,
    runtime::watcher::{self, Event},
};
use tokio::sync::watch;
use tracing::warn;

use super::watch::{FailureLog, is_expired};
use crate::zones::NodeZones;

/// The label of a node that names its zone.
pub(super) const ZONE_LABEL: &str = "topology.kubernetes.io/zone";

/// Sends the zones to `to` whenever `events` change them.
pub(super) async fn follow(
    events: impl Stream<Item = watcher::Result<Event<PartialObjectMeta<Node>>>>,
    to: &watch::Sender<Arc<NodeZones>>,
) {
    let mut events = pin!(events);
    let (mut listed, mut failures) = (NodeZones::new(), FailureLog::default());
    let zone = |node: &PartialObjectMeta<Node>| Some(Arc::from(&**node.labels().get(ZONE_LABEL)?));
    while let Some(event) = events.next().await {
        failures.observe(&event);
        match event {
            Ok(Event::Init) => listed.clear(),
            Ok(Event::InitApply(node)) => {
                listed.extend(zone(&node).map(|zone| (node.name_any(), zone)))
            }
            Ok(Event::InitDone) => drop(to.send_replace(std::mem::take(&mut listed).into())),
            Ok(Event::Apply(node)) => set(to, node.name_any(), zone(&node)),
            Ok(Event::Delete(node)) => set(to, node.name_any(), None),
            Err(failed) if is_expired(&failed) => {}
            Err(failed) => {
                if let Some(error) = failures.report(&failed) {
                    warn!(error, "watching the zones of nodes failed");
                }
            }
        }
    }
}

fn set(to: &watch::Sender<Arc<NodeZones>>, node: String, zone: Option<Arc<str>>) {
    if to.borrow().get(&node) != zone.as_ref() {
        to.send_modify(|zones| {
            let zones = Arc::make_mut(zones);
            zones.remove(&node);
            zones.extend(zone.map(|zone| (node, zone)));
        });
    }
}

#[cfg(test)]
mod tests {
    use futures::stream;

    use super::*;

    fn node(name: &str, zone: &str) -> PartialObjectMeta<Node> {
        let metadata =
            serde_json::json!({"metadata": {"name": name, "labels": {ZONE_LABEL: zone}}});
        serde_json::from_value(metadata).unwrap()
    }

    #[tokio::test]
    async fn only_changes_of_zones_are_sent() {
        use Event::{Apply, Delete, Init, InitApply, InitDone};
        let (to, mut zones) = watch::channel(Arc::default());
        let list = [
            Init,
            InitApply(node("n1", "a")),
            InitApply(node("n2", "b")),
            InitDone,
        ];
        let changes = [Delete(node("n1", "a")), Apply(node("n3", "c"))];
        follow(stream::iter(list.into_iter().chain(changes).map(Ok)), &to).await;
        assert_eq!(
            format!("{:?}", *zones.borrow_and_update()),
            r#"{"n2": "b", "n3": "c"}"#
        );
        follow(stream::iter([Ok(Apply(node("n2", "b")))]), &to).await;
        assert!(!zones.has_changed().unwrap());
    }
}
