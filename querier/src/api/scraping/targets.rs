//! `/targets` and `/scrape_pools`: the targets that the leading discoverer found, with the last scrapes of the ingesters.
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use axum::extract::State;
use cluster::{Cluster, DiscovererClient};
use config::{shown_labels, shown_scrape_url};
use model::{JOB_LABEL, Labels, Target, Timestamp, format_duration};
use proto::v1::{self, targets_request::Detail};

use super::scrapes::{Scrape, Scrapes};
use crate::{
    answers::{Discovery, DiscoveryFailure},
    api::{Answered, Api, ApiError, Params, Reply},
    json::Fields,
    times::rfc3339,
};

/// The discovered targets.
#[derive(Debug, Default)]
struct Discovered {
    active: Vec<Target>,
    /// The discovered labels of dropped targets with their jobs, up to `keep_dropped_targets` per job.
    dropped: Vec<(String, Labels)>,
    /// The number of dropped targets by job.
    n_dropped: BTreeMap<String, u64>,
}

/// `/api/v1/targets`
pub(crate) async fn targets(State(api): State<Arc<Api>>, params: Params) -> Answered {
    let state = params.get("state").to_lowercase();
    let wants = |what: &str| ["", "any", what].contains(&state.as_str());
    let (discovered, scraped) =
        tokio::join!(discovered(&api), Scrapes::ask(&api, Detail::OnlyAddress));
    let (scrapes, discovered) = match discovered {
        Ok(discovered) => (scraped?, discovered),
        Err(why) => as_ingesters_know(&api, &why).await?,
    };
    let cluster = api.engine.cluster()?;
    let Discovered {
        mut active,
        mut dropped,
        n_dropped,
    } = discovered;
    active.sort_by_cached_key(|target| (target.job.clone(), target.url()));
    dropped.sort();
    let pool = params.get("scrapePool");
    let is_asked = |job: &str| pool.is_empty() || pool == job;
    let active = active
        .iter()
        .filter(|target| wants("active") && is_asked(&target.job));
    let shown = dropped
        .iter()
        .filter(|(job, _)| wants("dropped") && is_asked(job));
    let reply = Reply::object(|fields| {
        fields.objects("activeTargets", active, |fields, target| {
            write_target(fields, target, scrapes.of(target), &cluster);
        });
        fields.objects("droppedTargets", shown, |fields, (job, labels)| {
            fields.labels("discoveredLabels", &shown_labels(labels));
            fields.string("scrapePool", job);
        });
        let counts = fields.key("droppedTargetCounts");
        if wants("dropped") {
            counts.object(|fields| {
                for (job, n) in &n_dropped {
                    fields.integer(job, *n as i64);
                }
            })
        } else {
            counts.raw("null")
        }
    });
    Ok(reply.with_warnings(scrapes.warnings))
}

/// Returns the scrapes, and the targets among them. That is all there is without a leader, for the reason `why`.
async fn as_ingesters_know(api: &Api, why: &str) -> Result<(Scrapes, Discovered), ApiError> {
    let mut scrapes = Scrapes::ask(api, Detail::All).await?;
    (scrapes.warnings).push(format!(
        "targets are shown as the ingesters know them: {why}"
    ));

    let targets = scrapes.targets().map(|(_, target, _)| target);
    let visible = targets.filter(|target| api.engine.visible().has(&target.labels));
    let discovered = Discovered {
        active: visible.collect(),
        ..Discovered::default()
    };
    Ok((scrapes, discovered))
}

fn write_target(
    fields: &mut Fields<'_>,
    target: &Target,
    scrape: Option<&Scrape>,
    cluster: &Cluster,
) {
    let url = shown_scrape_url(target);
    fields
        .labels("discoveredLabels", &shown_labels(&target.discovered))
        .labels("labels", &target.labels)
        .string("scrapePool", &target.job)
        .string("scrapeUrl", &url)
        .string("globalUrl", &url)
        .string("lastError", scrape.map_or("", |s| &s.error))
        .string(
            "lastScrape",
            &rfc3339(scrape.map_or(Timestamp::default(), |s| s.at)),
        )
        .number(
            "lastScrapeDuration",
            scrape.map_or(0.0, |s| s.duration_seconds),
        )
        .string("health", scrape.map_or("unknown", health))
        .string("scrapeInterval", &format_duration(target.settings.interval))
        .string("scrapeTimeout", &format_duration(target.settings.timeout));
    write_extras(fields, scrape, cluster);
}

/// Writes what Prometheus does not say of a target: why its scrape has failed, and the IDs of the ingesters that have reported it.
pub(super) fn write_extras(fields: &mut Fields<'_>, scrape: Option<&Scrape>, cluster: &Cluster) {
    if let Some(failed) = scrape.filter(|scrape| !scrape.cause.is_empty()) {
        fields.string("lastErrorCause", &failed.cause);
    }
    let nodes = scrape.map_or(&[][..], |scrape| &scrape.ingesters);
    let members = nodes.iter().filter_map(|node| cluster.member(*node));
    let ids: BTreeSet<&String> = members.map(|member| &member.id).collect();
    fields.key("ingesters").strings(ids);
}

pub(crate) const fn health(scrape: &Scrape) -> &'static str {
    match scrape.health {
        v1::target_status::Health::Up => "up",
        v1::target_status::Health::Down => "down",
        v1::target_status::Health::Unknown => "unknown",
    }
}

/// `/api/v1/scrape_pools`
pub(crate) async fn pools(State(api): State<Arc<Api>>) -> Answered {
    let Discovered {
        active, dropped, ..
    } = discovered(&api).await.map_err(ApiError::unavailable)?;
    let jobs = active.into_iter().map(|target| target.job);
    let mut jobs: BTreeSet<String> = jobs
        .chain(dropped.into_iter().map(|(job, _)| job))
        .collect();
    // As in Prometheus, a job without targets is listed, too. Only its targets could say which team it belongs to.
    if api.engine.visible().is_all() {
        jobs.extend(api.engine.configuration().relabeling.keys().cloned());
    }
    Ok(Reply::object(|fields| {
        fields.key("scrapePools").strings(jobs)
    }))
}

/// `/api/v1/status/discovery`
pub(crate) async fn failures(State(api): State<Arc<Api>>) -> Answered {
    let ask = |mut leader: DiscovererClient| async move {
        let request = v1::DiscoveryFailuresRequest {};
        leader.discovery_failures(request).await
    };
    let answer = api.discoverers.on_leader(ask).await;
    let answer = answer.map_err(|status| ApiError::unavailable(status.message()))?;
    let answer = answer.into_inner();
    let failures = answer.failures.into_iter().map(|one| DiscoveryFailure {
        mechanism: one.mechanism,
        error: one.error,
    });
    Ok(Reply::typed(&Discovery {
        failures: failures.collect(),
        n_failures: answer.n_failures,
    }))
}

/// Returns true if the caller may see the objects of a Kubernetes namespace. That is all that is known of a target without final labels.
pub(crate) fn sees_namespace(api: &Api, namespace: &str) -> bool {
    let kubernetes = (api.access.file.as_ref()).and_then(|file| file.kubernetes.as_ref());
    let label = kubernetes.map_or("namespace", |own| &own.label);
    (api.engine.visible()).has(&Labels::from_pairs([(label, namespace)]))
}

/// Returns true if the caller may see a dropped or invalid target: it is in one of its namespaces, or has its labels from the start.
pub(crate) fn sees_discovered(api: &Api, discovered: Option<&v1::Labels>) -> bool {
    let visible = api.engine.visible();
    if visible.is_all() {
        return true;
    }
    let labels = discovered.map(Labels::from).unwrap_or_default();
    // A job gives its name to all that its discovery finds, also to the targets of other teams.
    let is_static = labels.iter().all(|(name, _)| !name.starts_with("__meta_"));
    let own = labels.filtered(|name| is_static || name != JOB_LABEL);
    sees_namespace(api, labels.value("__meta_kubernetes_namespace"))
        || (visible.has(&own) && !visible.has(&Labels::empty()))
}

/// Returns the caller's targets among those that the leading discoverer found.
///
/// # Errors
/// Why it did not answer.
async fn discovered(api: &Api) -> Result<Discovered, String> {
    let asked = api.discoverers.targets().await;
    let mut answer = asked.map_err(|status| status.message().to_owned())?;
    let active: Result<Vec<_>, _> = answer.active.iter().map(Target::try_from).collect();
    let (mut active, visible) = (
        active.map_err(|error| error.to_string())?,
        api.engine.visible(),
    );
    if visible.is_all() {
        for job in api.engine.configuration().relabeling.keys() {
            answer.n_dropped.entry(job.clone()).or_default();
        }
    } else {
        active.retain(|target| visible.has(&target.labels));
        (answer.dropped).retain(|target| sees_discovered(api, target.discovered.as_ref()));
        answer.n_dropped = active.iter().map(|one| (one.job.clone(), 0)).collect();
        for target in &answer.dropped {
            *answer.n_dropped.entry(target.job.clone()).or_default() += 1;
        }
    }
    let dropped = |target: v1::DroppedTarget| {
        let labels = target.discovered.as_ref().map(Labels::from);
        (target.job, labels.unwrap_or_default())
    };
    Ok(Discovered {
        active,
        dropped: answer.dropped.into_iter().map(dropped).collect(),
        n_dropped: answer.n_dropped.into_iter().collect(),
    })
}
