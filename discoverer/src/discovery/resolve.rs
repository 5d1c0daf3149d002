//! Turns target groups into targets, job by job. Jobs whose configuration and groups have not changed are skipped.
use std::{collections::HashMap, sync::Arc, time::Instant};

use config::{
    Alerting, Config, ResolvedTargets, ScrapeJob, TargetGroup, alertmanager_urls, targets,
};
use tracing::warn;

use super::{Groups, Metrics};
use crate::{targets::ResolvedJobs, zones::NodeZones};

/// The last result of each job by name.
#[derive(Default)]
pub(crate) struct Resolver {
    jobs: HashMap<String, ResolvedJob>,
}

struct ResolvedJob {
    job: ScrapeJob,
    groups: Vec<Groups>,
    resolved: Arc<ResolvedTargets>,
}

impl Resolver {
    /// Returns the targets of all jobs of `config`. `found` has the groups of each job.
    pub(crate) fn targets(
        &mut self,
        version: u64,
        config: &Config,
        found: Vec<Vec<Groups>>,
        zones: Arc<NodeZones>,
        metrics: &Metrics,
    ) -> ResolvedJobs {
        let all = config.jobs.iter().zip(&found);
        let pending_jobs = all.filter(|(_, groups)| groups.iter().any(Option::is_none));
        let pending_jobs = pending_jobs.map(|(job, _)| job.name.clone()).collect();
        let mut resolved_jobs = HashMap::new();
        let mut jobs = Vec::new();
        for (job, groups) in config.jobs.iter().zip(found) {
            let before = self.jobs.remove(&job.name);
            if before.as_ref().is_none_or(|before| before.job != *job) {
                metrics.configured(before.is_none());
            }
            let unchanged = before.filter(|b| b.job == *job && is_same(&b.groups, &groups));
            let resolved = match unchanged {
                Some(before) => before.resolved,
                None => Arc::new(resolve(job, &groups, metrics)),
            };
            jobs.push((job.name.clone(), Arc::clone(&resolved)));
            let now = ResolvedJob {
                job: job.clone(),
                groups,
                resolved,
            };
            resolved_jobs.insert(job.name.clone(), now);
        }
        let removed = std::mem::replace(&mut self.jobs, resolved_jobs);
        removed.keys().for_each(|job| metrics.forget(job));
        ResolvedJobs {
            config_version: version,
            pending_jobs,
            jobs,
            zones,
        }
    }
}

/// Returns the Alertmanager addresses of each section. `found` has the groups of each section. `None` if a provider has
/// not published yet.
pub(crate) fn alertmanagers(
    alerting: &Alerting,
    found: Vec<Vec<Groups>>,
) -> Option<Vec<Vec<String>>> {
    let sections = alerting.alertmanagers.iter().zip(found);
    let urls = sections.map(|(section, groups)| {
        let published: Option<Vec<Arc<Vec<TargetGroup>>>> = groups.into_iter().collect();
        let groups: Vec<TargetGroup> = published?.iter().flat_map(|g| g.iter().cloned()).collect();
        // Each group is resolved separately, so that an invalid address does not affect other groups.
        let of_group = |group| alertmanager_urls(section, std::slice::from_ref(group));
        let urls = groups.iter().flat_map(|group| {
            of_group(group).unwrap_or_else(|error| {
                warn!(error, "invalid alertmanager address");
                Vec::new()
            })
        });
        Some(urls.collect())
    });
    urls.collect()
}

/// Returns whether the groups are identical. Only pointers are compared.
fn is_same(before: &[Groups], now: &[Groups]) -> bool {
    let same = |(before, now): (&Groups, &Groups)| match (before, now) {
        (Some(before), Some(now)) => Arc::ptr_eq(before, now),
        (None, None) => true,
        _ => false,
    };
    before.len() == now.len() && before.iter().zip(now).all(same)
}

fn resolve(job: &ScrapeJob, groups: &[Groups], metrics: &Metrics) -> ResolvedTargets {
    let began = Instant::now();
    let groups: Vec<&Arc<Vec<TargetGroup>>> = groups.iter().flatten().collect();
    let resolved = match groups[..] {
        [one] => targets(job, one),
        _ => {
            let all: Vec<TargetGroup> = groups.iter().flat_map(|g| g.iter().cloned()).collect();
            targets(job, &all)
        }
    };
    let counts = (resolved.active.len(), resolved.failed.len());
    metrics.synced(job, began.elapsed(), counts);
    for error in &resolved.failed {
        warn!(job = %job.name, %error, "invalid discovered target");
    }
    resolved
}
