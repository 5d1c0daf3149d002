//! `/targets/trace`: how far something came on its way to being scraped. Not part of Prometheus' API.
use std::{collections::BTreeMap, sync::Arc};

use axum::extract::State;
use cluster::{Cluster, DiscovererClient};
use config::{shown_label_value, shown_labels, shown_scrape_url};
use model::{Labels, RelabelRule, Target, format_duration, relabel_builder};
use proto::v1::{self, target_status::Health, targets_request::Detail};

use super::{
    relabelling::write_rule,
    scrapes::{Scrape, Scrapes},
    targets::{health, sees_discovered, sees_namespace, write_extras},
};
use crate::{
    api::{Answered, Api, ApiError, Params, Reply},
    json::Fields,
};

/// The maximum number of active targets in a response.
const MAX_ACTIVE: usize = 100;

/// A dropped target with all rules that drop it.
struct DroppedTarget {
    discovered: Labels,
    n_steps: usize,
    mismatches: Vec<Mismatch>,
}

/// A relabeling rule that drops a target.
struct Mismatch {
    /// The position of the rule, counted from 1.
    step: usize,
    rule: RelabelRule,
    /// The values of its source labels.
    values: Vec<String>,
}

/// `/api/v1/targets/trace`: the Kubernetes objects and targets that match `name`, with their last scrape or the relabeling rules
/// that drop them.
pub(crate) async fn trace(State(api): State<Arc<Api>>, params: Params) -> Answered {
    let name = params.get("name").trim();
    if name.is_empty() {
        return Err(ApiError::bad_data("no name parameter provided"));
    }
    let search = |mut leader: DiscovererClient| {
        let name = name.to_owned();
        async move {
            leader
                .search_targets(v1::SearchTargetsRequest { name })
                .await
        }
    };
    let (found, scraped) = tokio::join!(
        api.discoverers.on_leader(search),
        Scrapes::ask(&api, Detail::OnlyAddress)
    );
    let found = found.map_err(|status| ApiError::unavailable(status.message().to_owned()))?;
    let (mut found, scrapes) = (found.into_inner(), scraped?);
    keep_visible(&api, &mut found);
    let (configuration, cluster) = (api.engine.configuration(), api.engine.cluster()?);
    let n_jobs = configuration.relabeling.len();

    let scrape = |target: &Target| scrapes.of(target);
    let active: Result<Vec<Target>, _> = found.active.iter().map(Target::try_from).collect();
    let mut active = active.map_err(|error| ApiError::unavailable(error.to_string()))?;
    active.retain(|target| api.engine.visible().has(&target.labels));
    active.sort_by_cached_key(|target| scrape(target).is_none_or(|s| s.health != Health::Down));
    active.truncate(MAX_ACTIVE);
    let dropped = found.dropped;
    let closest = move || closest_by_job(dropped, &configuration.relabeling);
    let dropped = api.engine.components.offload.run(closest).await;

    let reply = Reply::object(|fields| {
        // The number includes the jobs of other teams.
        if api.engine.visible().is_all() {
            fields.integer("nJobs", n_jobs as i64);
        }
        fields.integer("nUnsearched", found.n_unsearched as i64);
        fields
            .key("watchedNamespaces")
            .strings(&found.watched_namespaces);
        fields.objects("objects", &found.objects, write_object);
        fields.objects("active", &active, |fields, target| {
            write_active(fields, target, scrape(target), &cluster);
        });
        fields.objects("dropped", &dropped, write_dropped);
        fields.objects("invalid", &found.invalid, write_invalid);
    });
    Ok(reply.with_warnings(scrapes.warnings))
}

/// Removes what the caller may not see of all that has no final labels.
fn keep_visible(api: &Api, found: &mut v1::SearchTargetsResponse) {
    (found.dropped).retain(|target| sees_discovered(api, target.discovered.as_ref()));
    (found.invalid).retain(|target| sees_discovered(api, target.discovered.as_ref()));
    (found.objects).retain(|object| sees_namespace(api, &object.namespace));
    (found.watched_namespaces).retain(|name| name.is_empty() || sees_namespace(api, name));
    if !api.engine.visible().is_all() {
        found.n_unsearched = 0;
    }
}

/// Returns for each job the target that the fewest rules drop.
fn closest_by_job(
    dropped: Vec<v1::DroppedTarget>,
    relabeling: &BTreeMap<String, Vec<RelabelRule>>,
) -> BTreeMap<String, DroppedTarget> {
    let mut closest: BTreeMap<String, DroppedTarget> = BTreeMap::new();
    for v1::DroppedTarget { discovered, job } in dropped {
        let discovered = discovered.as_ref().map(Labels::from).unwrap_or_default();
        let rules = relabeling.get(&job).map_or(&[][..], |rules| rules);
        let target = DroppedTarget {
            mismatches: mismatches(&discovered, rules),
            n_steps: rules.len(),
            discovered,
        };
        let is_closer = |other: &DroppedTarget| target.mismatches.len() < other.mismatches.len();
        if closest.get(&job).is_none_or(is_closer) {
            closest.insert(job, target);
        }
    }
    closest
}

/// Returns the rules that drop a target. Unlike relabeling, this continues after the first one.
fn mismatches(discovered: &Labels, rules: &[RelabelRule]) -> Vec<Mismatch> {
    let mut labels = discovered.to_builder();
    let mut mismatches = Vec::new();
    for (step, rule) in (1..).zip(rules) {
        if !relabel_builder(&mut labels, std::slice::from_ref(rule)) {
            let names = rule.source_labels.iter();
            let values = names
                .map(|name| shown_label_value(name, labels.value(name)).into_owned())
                .collect();
            let rule = rule.clone();
            mismatches.push(Mismatch { step, rule, values });
        }
    }
    mismatches
}

fn write_object(fields: &mut Fields<'_>, object: &v1::KubernetesObject) {
    fields
        .string("kind", &object.kind)
        .string("namespace", &object.namespace)
        .string("name", &object.name)
        .string("phase", &object.phase)
        .string("ip", &object.ip);
    fields.key("ports").strings(&object.ports);
}

fn write_active(
    fields: &mut Fields<'_>,
    target: &Target,
    scrape: Option<&Scrape>,
    cluster: &Cluster,
) {
    fields
        .string("job", &target.job)
        .labels("discoveredLabels", &shown_labels(&target.discovered))
        .labels("labels", &target.labels)
        .string("scrapeUrl", &shown_scrape_url(target))
        .string("scrapeTimeout", &format_duration(target.settings.timeout))
        .string("health", scrape.map_or("unknown", health))
        .string("lastError", scrape.map_or("", |scrape| &scrape.error));
    write_extras(fields, scrape, cluster);
}

fn write_dropped(fields: &mut Fields<'_>, (job, target): (&String, &DroppedTarget)) {
    fields
        .string("job", job)
        .labels("discoveredLabels", &shown_labels(&target.discovered))
        .integer("nSteps", target.n_steps as i64);
    fields.objects("mismatches", &target.mismatches, |fields, mismatch| {
        fields.integer("step", mismatch.step as i64);
        write_rule(fields.key("rule"), &mismatch.rule);
        fields.key("values").strings(&mismatch.values);
    });
}

fn write_invalid(fields: &mut Fields<'_>, target: &v1::InvalidTarget) {
    let discovered = target.discovered.as_ref().map(Labels::from);
    fields
        .string("job", &target.job)
        .labels(
            "discoveredLabels",
            &shown_labels(&discovered.unwrap_or_default()),
        )
        .string("error", &target.error);
}
