//! Probes, which become one scrape job each. The job asks a prober about static targets or ingresses.
use model::quote::quote;
use serde_json::{Map, Value, json};

use crate::{
    client::Put,
    field::{Field, Result},
    job::JobBuilder,
    relabel::RelabelRules,
    selector::Selector,
};

/// The default path of probers.
const PROBE_PATH: &str = "/probe";

/// Returns the job of a Probe.
pub(crate) fn jobs(builder: &JobBuilder<'_>) -> Result<Vec<Map<String, Value>>> {
    let (object, spec) = (builder.object, &builder.spec);
    let prober = spec.get("prober");
    let url = host(&prober.object()?.get("url"))?;
    let mut job = Map::new();
    let name = format!("probe/{}/{}", object.namespace, object.name);
    job.put("job_name", name);
    let overridden = builder.settings.spec().get("overrideHonorTimestamps");
    let honor = overridden.bool()? != Some(true);
    job.put("honor_timestamps", honor);
    let path = prober.get("path").text()?.unwrap_or(PROBE_PATH);
    job.put("metrics_path", path);
    builder.timing(&mut job, spec, "interval")?;
    let scheme = prober.get("scheme").text()?;
    job.put("scheme", scheme.map(str::to_lowercase));
    builder.client.proxy(&mut job, &prober)?;
    builder.http_client(&mut job, spec)?;
    job.put_unless_empty("params", params(spec)?);
    builder.limits(&mut job)?;

    let mut rules = RelabelRules::new();
    if let Some(name) = spec.get("jobName").text()? {
        rules.set("job", name);
    }
    let targets = spec.get("targets");
    let (static_config, ingress) = (
        targets.object()?.get("staticConfig"),
        targets.get("ingress"),
    );
    // Like the operator, ignore `ingress` if both are set.
    let own = if static_config.is_present() {
        static_targets(builder, &mut job, &mut rules, &static_config, url)?;
        static_config
    } else if ingress.is_present() {
        ingresses(builder, &mut job, &mut rules, &ingress, url)?;
        ingress
    } else {
        return Err(targets.reason(
            "at least one of .spec.targets.staticConfig and .spec.targets.ingress is required",
        ));
    };
    builder.target_relabeling(&mut job, rules, &own.get("relabelingConfigs"))?;
    builder.metric_relabeling(&mut job, &spec.get("metricRelabelings"))?;
    Ok(vec![job])
}

/// Returns the query parameters, including the module.
fn params(spec: &Field<'_>) -> Result<Map<String, Value>> {
    let mut params = Map::new();
    for param in spec.get("params").items()? {
        let Some(name) = param.get("name").text()? else {
            return Err(param.get("name").reason("a parameter must have a name"));
        };
        params.insert(name.to_owned(), json!(param.get("values").strings()?));
    }
    if let Some(module) = spec.get("module").text()? {
        params.put("module", json!([module]));
    }
    Ok(params)
}

/// Returns the address of the prober, `host` or `host:port`.
fn host<'v>(field: &Field<'v>) -> Result<&'v str> {
    let url = field.str()?.unwrap_or("");
    let (host, port) = match url.rsplit_once(':') {
        Some((host, port)) => (host, Some(port)),
        None => (url, None),
    };
    let good =
        |c: char| c.is_ascii_alphanumeric() || matches!(c, '.' | '-' | '_' | '[' | ']' | ':');
    let good_port = port.is_none_or(|port| port.parse::<u16>().is_ok());
    if !host.is_empty() && host.chars().all(good) && good_port {
        Ok(url)
    } else {
        Err(field.reason(format!(
            "{} url specified in proberSpec is invalid, it should be of the format `hostname` or `hostname:port`", quote(url)
        )))
    }
}

fn static_targets(
    builder: &JobBuilder<'_>,
    job: &mut Map<String, Value>,
    rules: &mut RelabelRules,
    static_config: &Field<'_>,
    url: &str,
) -> Result<()> {
    let targets = static_config.object()?.get("static").strings()?;
    if targets.is_empty() {
        return Err(static_config
            .get("static")
            .reason("at least one target is required"));
    }
    let mut labels = static_config.get("labels").labels()?;
    let namespace = builder.object.namespace.to_owned();
    labels.entry("namespace".to_owned()).or_insert(namespace);
    let group = json!([{"targets": targets, "labels": labels}]);
    job.put("static_configs", group);
    rules.copy("__address__", "__param_target");
    rules.copy("__param_target", "instance");
    rules.set("__address__", url);
    Ok(())
}

fn ingresses(
    builder: &JobBuilder<'_>,
    job: &mut Map<String, Value>,
    rules: &mut RelabelRules,
    ingress: &Field<'_>,
    url: &str,
) -> Result<()> {
    let selector = Selector::read(&ingress.object()?.get("selector"))?.unwrap_or_default();
    rules.select("ingress", &selector);
    let namespaces = ingress.get("namespaceSelector");
    builder.kubernetes(job, "ingress", &namespaces, false, Vec::new())?;
    rules.push(json!({
        "source_labels": ["__meta_kubernetes_ingress_scheme", "__address__", "__meta_kubernetes_ingress_path"],
        "separator": ";", "regex": "(.+);(.+);(.+)", "target_label": "__param_target",
        "replacement": "${1}://${2}${3}", "action": "replace",
    }));
    rules.copy("__meta_kubernetes_namespace", "namespace");
    rules.copy("__meta_kubernetes_ingress_name", "ingress");
    rules.push(json!({
        "source_labels": ["__address__"], "separator": ";", "regex": "(.*)",
        "target_label": "__tmp_ingress_address", "replacement": "$1", "action": "replace",
    }));
    rules.copy("__param_target", "instance");
    rules.set("__address__", url);
    Ok(())
}
