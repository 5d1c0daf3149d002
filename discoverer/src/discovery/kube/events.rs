//! Events that tell the author of a custom resource why it was rejected.
use k8s_openapi::api::core::v1::ObjectReference;
use kube::runtime::events::{Event, EventType, Recorder};
use operator::RejectedObject;

use super::{
    client::{self, KubernetesError},
    custom::{Cluster, resource},
};

impl Cluster {
    /// Creates an Event of the type `Warning` for `object`.
    ///
    /// # Errors
    /// [`KubernetesError`]
    pub(crate) async fn warn_of(
        &self,
        object: &RejectedObject,
        note: &str,
    ) -> Result<(), KubernetesError> {
        let event = Event {
            type_: EventType::Warning,
            // The Prometheus Operator gives this reason, too.
            reason: "InvalidConfiguration".to_owned(),
            action: "SelectingConfigurationResources".to_owned(),
            note: Some(note.to_owned()),
            secondary: None,
        };
        let regarding = ObjectReference {
            api_version: Some(resource(object.kind).api_version),
            kind: Some(object.kind.name().to_owned()),
            namespace: Some(object.namespace.clone()),
            name: Some(object.name.clone()),
            uid: Some(object.uid.clone()),
            ..ObjectReference::default()
        };
        // A recorder that knows an earlier Event of the object would count it up, and keep its note.
        let recorder = Recorder::new(self.client.clone(), "pleiades".into());
        let created = recorder.publish(&event, &regarding).await;
        created.map_err(client::failed("create", "an Event"))
    }
}
