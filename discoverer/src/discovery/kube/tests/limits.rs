//! Objects whose targets would exhaust the memory.
use k8s_openapi::api::discovery::v1::EndpointSlice;
use serde_json::{Value, from_value, json};

use super::*;

#[test]
fn an_object_whose_targets_take_gigabytes_is_ignored() {
    let ports: Value = (1..10_000).map(|n| json!({"containerPort": n})).collect();
    let pod = json!({
        "metadata": {"namespace": "a", "name": "huge", "annotations": {"a": "x".repeat(250_000)}},
        "spec": {"containers": [{"name": "a", "ports": ports}]},
        "status": {"podIP": "10.0.0.1"},
    });
    let slice = json!({
        "metadata": {"namespace": "a", "name": "huge"},
        "addressType": "IPv4",
        "ports": [{"port": 1}],
        "endpoints": [{"addresses": ["10.0.0.1"], "targetRef": {"kind": "Pod", "namespace": "a", "name": "huge"}}],
    });
    let slice: EndpointSlice = from_value(slice).unwrap();
    let (normal, mut hostile, attach) = (objects(), objects(), AttachMetadata::default());
    put(&mut hostile, [from_value::<Pod>(pod).unwrap()]);
    assert!(slice::group(&slice, attach, &hostile).targets.len() < 200);
    put(&mut hostile, [slice]);
    for role in [KubernetesRole::Pod, KubernetesRole::EndpointSlice] {
        let found = |objects| groups(role, attach, objects, &|_| true);
        assert!(found(&hostile) == found(&normal));
    }
}
