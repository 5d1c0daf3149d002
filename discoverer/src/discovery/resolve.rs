//! Turns target groups into targets, job by job. Jobs whose configuration and groups have not changed are skipped.
use std::{
    collections::{BTreeMap, HashMap},
    sync::Arc,
    time::Instant,
};

use config::{Alerting, Config, ResolvedTargets, ScrapeJob, alertmanager_urls, targets_by_section};
use proto::v1;
use tracing::warn;

use super::{Groups, Metrics, sections::Section};
use crate::{targets::ResolvedJobs, zones::NodeZones};

/// The last result of each job by name.
#[derive(Default)]
pub(crate) struct Resolver {
    jobs: HashMap<String, ResolvedJob>,
}

struct ResolvedJob {
    job: ScrapeJob,
    sections: Vec<Section>,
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
        let mut pending = BTreeMap::<String, Vec<u32>>::new();
        let mut resolved_jobs = HashMap::new();
        let mut jobs = Vec::new();
        for (job, groups) in config.jobs.iter().zip(found) {
            let before = self.jobs.remove(&job.name);
            if before.as_ref().is_none_or(|before| before.job != *job) {
                metrics.configured(before.is_none());
            }
            let sections = Section::all(
                &job.discovery,
                groups,
                before.as_ref().map_or(&[], |b| &b.sections),
            );
            for section in sections.iter().filter(|section| section.is_pending) {
                pending
                    .entry(job.name.clone())
                    .or_default()
                    .push(section.number);
            }
            let unchanged = before.filter(|b| {
                b.job == *job
                    && b.sections
                        .iter()
                        .zip(&sections)
                        .all(|(a, b)| a.has_groups_of(b))
            });
            let resolved = match unchanged {
                Some(before) => before.resolved,
                None => Arc::new(resolve(job, &sections, metrics)),
            };
            jobs.push((job.name.clone(), Arc::clone(&resolved)));
            let now = ResolvedJob {
                job: job.clone(),
                sections,
                resolved,
            };
            resolved_jobs.insert(job.name.clone(), now);
        }
        let removed = std::mem::replace(&mut self.jobs, resolved_jobs);
        removed.keys().for_each(|job| metrics.forget(job));
        ResolvedJobs {
            config_version: version,
            pending,
            jobs,
            zones,
        }
    }
}

/// Returns the Alertmanagers of each section. `found` has the groups of each of its providers, none of which waits for another one.
pub(crate) fn alertmanagers(
    alerting: &Alerting,
    found: Vec<Vec<Groups>>,
) -> Vec<v1::AlertmanagerSection> {
    let sections = alerting.alertmanagers.iter().zip(found);
    let sections = sections.map(|(section, providers)| {
        let groups = providers.iter().flatten().flat_map(|groups| groups.iter());
        let urls = alertmanager_urls(section, groups);
        for error in urls.errors {
            warn!(error, "invalid alertmanager address");
        }
        v1::AlertmanagerSection {
            urls: urls.active,
            is_pending: providers.contains(&None),
            dropped_urls: urls.dropped,
        }
    });
    sections.collect()
}

fn resolve(job: &ScrapeJob, sections: &[Section], metrics: &Metrics) -> ResolvedTargets {
    let began = Instant::now();
    let groups = sections.iter().flat_map(|section| {
        section
            .groups
            .iter()
            .flat_map(|groups| groups.iter())
            .map(|group| (section.number, group))
    });
    let resolved = targets_by_section(job, groups);
    let counts = (resolved.active.len(), resolved.failed.len());
    metrics.synced(job, began.elapsed(), counts);
    for error in &resolved.failed {
        warn!(job = %job.name, %error, "invalid discovered target");
    }
    resolved
}

#[cfg(test)]
mod tests {
    use config::{Bundle, Config, ParseContext, TargetGroup};
    use model::Labels;

    use super::*;

    #[test]
    fn alertmanagers_are_published_while_another_provider_has_not_reported() {
        let bundle = Bundle {
            main: "alerting: {alertmanagers: [{}, {scheme: https}]}".to_owned(),
            ..Bundle::default()
        };
        let config = Config::from_bundle(&bundle, &ParseContext::default()).unwrap();
        let found = Some(Arc::new(vec![TargetGroup {
            source: String::new(),
            targets: vec![Labels::from_pairs([("__address__", "a:1")])],
            labels: Labels::empty(),
        }]));
        let providers = vec![vec![None, found.clone()], vec![found.clone(), found]];
        let sections = alertmanagers(&config.alerting, providers);
        assert_eq!(sections[0].urls, ["http://a:1/api/v2/alerts"]);
        assert_eq!(sections[1].urls, ["https://a:1/api/v2/alerts"]);
        assert_eq!(
            [sections[0].is_pending, sections[1].is_pending],
            [true, false]
        );
    }
}
