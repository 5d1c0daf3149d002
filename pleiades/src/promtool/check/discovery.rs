//! `pleiades check service-discovery`: the targets of a scrape job before and after relabeling.
//!
//! Source: `CheckSD` in Prometheus, `cmd/promtool/sd.go`.
use std::{
    collections::BTreeMap,
    path::{Path, PathBuf},
};

use config::{Bundle, DescribedTarget, ScrapeJob};
use model::{Labels, Millis, quote::quote};
use runtime::Components;
use serde::Serialize;

/// Arguments of `check service-discovery`.
#[derive(Debug, clap::Args)]
pub(crate) struct ServiceDiscovery {
    /// The prometheus.yml that has the job.
    config_file: PathBuf,
    /// The job_name.
    job: String,
    /// For how long targets are collected.
    #[arg(long, default_value = "30s", value_parser = model::parse_duration)]
    timeout: Millis,
}

/// The JSON that promtool prints for a target.
#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct TargetReport<'d> {
    discovered_labels: BTreeMap<&'d str, &'d str>,
    labels: BTreeMap<&'d str, &'d str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    error: Option<&'d str>,
}

impl<'d> From<&'d DescribedTarget> for TargetReport<'d> {
    fn from(target: &'d DescribedTarget) -> Self {
        let pairs = |labels: &'d Labels| labels.iter().collect();
        Self {
            discovered_labels: pairs(&target.discovered),
            labels: pairs(&target.labels),
            error: target.error.as_deref(),
        }
    }
}

/// Discovers targets until the timeout and prints them. The error is the message for the user.
pub(crate) async fn run(args: ServiceDiscovery) -> Result<(), String> {
    let job = job(&args.config_file, &args.job)?;
    let components = Components::system();
    let groups = discoverer::discover_once(&job, args.timeout.to_std(), &components).await;
    crate::print(&to_json(&config::describe_targets(&job, &groups)));
    Ok(())
}

/// Reads the scrape job `name` from the configuration at `path`. Fails if the job uses an unsupported mechanism.
fn job(path: &Path, name: &str) -> Result<ScrapeJob, String> {
    let config = Bundle::load(path)
        .and_then(|bundle| {
            bundle.parse_without_rules(&cluster::parse_context(promql::Options::default()))
        })
        .map_err(|error| format!("Cannot load config {error}"))?;
    let mut unsupported = config.unsupported().into_iter();
    let owner = format!("scrape job {}", quote(name));
    if let Some(one) = unsupported.find(|one| one.owner == owner) {
        return Err(format!("Could not create new discoverer {one}"));
    }
    let jobs = config.jobs.iter().map(|job| format!("\n\t{}", job.name));
    let others: String = jobs.collect();
    let mut jobs = config.jobs.into_iter();
    jobs.find(|job| job.name == name)
        .ok_or_else(|| format!("Job {name} not found. Select one of:{others}"))
}

fn to_json(targets: &[DescribedTarget]) -> String {
    let reports: Vec<TargetReport<'_>> = targets.iter().map(TargetReport::from).collect();
    serde_json::to_string_pretty(&reports).expect("maps of strings can be serialized")
}

#[cfg(test)]
mod tests {
    use expect_test::expect;

    use super::*;

    #[test]
    fn an_unknown_job_name_lists_the_jobs() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("prometheus.yml");
        let jobs = "scrape_configs:\n- job_name: a\n- job_name: b\n  eureka_sd_configs: \
                    [{server: 'http://x'}]\n";
        std::fs::write(&path, jobs).unwrap();
        assert_eq!(job(&path, "a").unwrap().name, "a");
        expect![[r#"Job c not found. Select one of:
	a
	b"#]]
        .assert_eq(&job(&path, "c").unwrap_err());
        expect![[r#"Could not create new discoverer line 4: eureka_sd_configs of scrape job "b" is not supported"#]]
            .assert_eq(&job(&path, "b").unwrap_err());
        std::fs::write(&path, "scrape_config: []").unwrap();
        assert!(
            job(&path, "a")
                .unwrap_err()
                .starts_with("Cannot load config ")
        );
    }

    #[test]
    fn output_equals_that_of_promtool() {
        let pairs = |pairs: &[(&str, &str)]| pairs.iter().copied().collect();
        let all = [
            DescribedTarget {
                discovered: pairs(&[("__address__", "a:1"), ("job", "j")]),
                labels: pairs(&[("job", "j")]),
                error: None,
            },
            DescribedTarget {
                discovered: pairs(&[("job", "j")]),
                labels: Labels::default(),
                error: Some("no address".to_owned()),
            },
        ];
        expect![[r#"
            [
              {
                "discoveredLabels": {
                  "__address__": "a:1",
                  "job": "j"
                },
                "labels": {
                  "job": "j"
                }
              },
              {
                "discoveredLabels": {
                  "job": "j"
                },
                "labels": {},
                "error": "no address"
              }
            ]"#]]
        .assert_eq(&to_json(&all));
    }
}
