//! A pod with only the fields that target labels use. It needs a tenth of the memory of the full type, most of whose
//! fields are empty.
use k8s_openapi::{
    Metadata, NamespaceResourceScope, Resource, api::core::v1::Pod as Whole,
    apimachinery::pkg::apis::meta::v1::ObjectMeta,
};
use serde::Deserialize;

/// A pod. Fields have the names of the Kubernetes API.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Pod {
    #[serde(default)]
    pub(crate) metadata: ObjectMeta,
    pub(crate) spec: Option<PodSpec>,
    pub(crate) status: Option<PodStatus>,
}

/// The specification of a pod.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct PodSpec {
    pub(crate) node_name: Option<Box<str>>,
    pub(crate) containers: Option<Box<[Container]>>,
    pub(crate) init_containers: Option<Box<[Container]>>,
}

/// A container.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Container {
    #[serde(default)]
    pub(crate) name: Box<str>,
    pub(crate) image: Option<Box<str>>,
    pub(crate) ports: Option<Box<[ContainerPort]>>,
}

/// A port of a container.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct ContainerPort {
    #[serde(default)]
    pub(crate) container_port: i32,
    pub(crate) name: Option<Box<str>>,
    pub(crate) protocol: Option<Box<str>>,
}

/// The status of a pod.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct PodStatus {
    pub(crate) phase: Option<Box<str>>,
    #[serde(rename = "podIP")]
    pub(crate) pod_ip: Option<Box<str>>,
    #[serde(rename = "hostIP")]
    pub(crate) host_ip: Option<Box<str>>,
    pub(crate) conditions: Option<Box<[Condition]>>,
    pub(crate) container_statuses: Option<Box<[ContainerStatus]>>,
    pub(crate) init_container_statuses: Option<Box<[ContainerStatus]>>,
}

/// A condition of a pod.
#[derive(Clone, Debug, Default, Deserialize)]
pub(crate) struct Condition {
    #[serde(rename = "type", default)]
    pub(crate) type_: Box<str>,
    #[serde(default)]
    pub(crate) status: Box<str>,
}

/// The status of a container.
#[derive(Clone, Debug, Default, Deserialize)]
pub(crate) struct ContainerStatus {
    #[serde(default)]
    pub(crate) name: Box<str>,
    #[serde(rename = "containerID")]
    pub(crate) container_id: Option<Box<str>>,
}

impl Resource for Pod {
    const API_VERSION: &str = Whole::API_VERSION;
    const GROUP: &str = Whole::GROUP;
    const KIND: &str = Whole::KIND;
    const VERSION: &str = Whole::VERSION;
    const URL_PATH_SEGMENT: &str = Whole::URL_PATH_SEGMENT;
    type Scope = NamespaceResourceScope;
}

impl Metadata for Pod {
    type Ty = ObjectMeta;

    fn metadata(&self) -> &ObjectMeta {
        &self.metadata
    }

    fn metadata_mut(&mut self) -> &mut ObjectMeta {
        &mut self.metadata
    }
}
