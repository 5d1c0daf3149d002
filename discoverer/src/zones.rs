//! The topology zones of targets.
use std::{collections::BTreeMap, sync::Arc};

use model::Labels;

/// The discovered labels that name a zone. Users set the first one in static, file and HTTP discovery.
const ZONE_LABELS: [&str; 3] = [
    "__zone__",
    "__meta_kubernetes_endpointslice_endpoint_zone",
    "__meta_kubernetes_node_label_topology_kubernetes_io_zone",
];
/// The discovered labels that may name a node.
const NODE_LABELS: [&str; 5] = [
    "__meta_kubernetes_pod_node_name",
    "__meta_kubernetes_endpoint_node_name",
    "__meta_kubernetes_endpointslice_endpoint_node_name",
    "__meta_kubernetes_endpoint_address_target_name",
    "__meta_kubernetes_endpointslice_address_target_name",
];

/// The zones of the nodes of the Kubernetes cluster in which Pleiades runs, by the name of the node.
pub type NodeZones = BTreeMap<String, Arc<str>>;

/// Returns the zone of the target with the `discovered` labels.
pub(crate) fn zone_of(discovered: &Labels, nodes: &NodeZones) -> Option<Arc<str>> {
    let mut of_node = None;
    for (name, value) in discovered.iter() {
        if ZONE_LABELS.contains(&name) {
            return Some(value.into());
        }
        if NODE_LABELS.contains(&name) {
            of_node = nodes.get(value).or(of_node);
        }
    }
    of_node.cloned()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_target_is_in_the_zone_of_its_node_unless_a_label_names_one() {
        let nodes = NodeZones::from([("n1".to_owned(), "a".into())]);
        let zone = |pairs: &[(&str, &str)]| zone_of(&Labels::from_pairs(pairs.to_vec()), &nodes);
        let on = |node| ("__meta_kubernetes_pod_node_name", node);
        assert_eq!(zone(&[on("n1")]).as_deref(), Some("a"));
        assert_eq!(zone(&[on("n2")]), None);
        assert_eq!(zone(&[on("n1"), ("__zone__", "b")]).as_deref(), Some("b"));
    }
}
