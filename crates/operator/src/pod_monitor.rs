//! PodMonitors, which become one scrape job per endpoint.
use serde_json::{Map, Value};

use crate::{
    field::{Field, NameOrNumber, Result},
    job::JobBuilder,
    relabel::{RelabelRules, sanitize},
    service_monitor::{keep_port, name_endpoint},
};

/// Returns the jobs of a PodMonitor.
pub(crate) fn jobs(builder: &JobBuilder<'_>) -> Result<Vec<Map<String, Value>>> {
    let endpoints = builder.spec.get("podMetricsEndpoints").items()?;
    let endpoints = endpoints.iter().enumerate();
    endpoints
        .map(|(i, endpoint)| job(builder, i, endpoint))
        .collect()
}

fn job(builder: &JobBuilder<'_>, i: usize, endpoint: &Field<'_>) -> Result<Map<String, Value>> {
    let (object, spec) = (builder.object, &builder.spec);
    let name = format!("podMonitor/{}/{}/{i}", object.namespace, object.name);
    let mut job = builder.job(&name, endpoint)?;
    builder.timing(&mut job, endpoint, "interval")?;
    let mut rules = RelabelRules::new();
    if endpoint.get("filterRunning").bool()? != Some(false) {
        rules.drop_ended_pods();
    }
    let selectors = builder.select(&mut rules, "pod", &["pod"])?;
    let namespaces = spec.get("namespaceSelector");
    builder.kubernetes(&mut job, "pod", &namespaces, true, selectors)?;
    let port = endpoint.get("port").text()?;
    let number = endpoint.get("portNumber").number()?.filter(|n| *n != 0);
    let target_port = endpoint.get("targetPort").name_or_number()?;
    keep_port(
        &mut rules,
        port,
        "__meta_kubernetes_pod_container_port_name",
        number.map(NameOrNumber::Number).or(target_port),
    );
    rules.copy("__meta_kubernetes_namespace", "namespace");
    rules.copy("__meta_kubernetes_pod_container_name", "container");
    rules.copy("__meta_kubernetes_pod_name", "pod");
    builder.pod_labels(&mut rules)?;
    rules.set("job", &format!("{}/{}", object.namespace, object.name));
    if let Some(label) = spec.get("jobLabel").text()? {
        let source = format!("__meta_kubernetes_pod_label_{}", sanitize(label));
        rules.copy_if_any(&source, "job");
    }
    // Like the operator, set no `endpoint` label for `portNumber`.
    name_endpoint(&mut rules, port, target_port);
    builder.finish(job, rules, endpoint)
}
