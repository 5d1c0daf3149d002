//! Runs service discovery once, for `pleiades check`.
use std::{sync::Arc, time::Duration};

use config::{Config, ScrapeJob, TargetGroup};
use futures::future::BoxFuture;
use runtime::Components;
use tokio::sync::Notify;

use super::provider::Providers;

/// Returns the target groups that the mechanisms of `job` have found after `within`, in the order of the configuration.
/// Mechanisms that have not responded by then are missing.
pub fn once<'a>(
    job: &'a ScrapeJob,
    within: Duration,
    components: &'a Components,
) -> BoxFuture<'a, Vec<TargetGroup>> {
    Box::pin(async move {
        let config = Config {
            jobs: vec![job.clone()],
            ..Config::default()
        };
        let mut providers =
            Providers::new(components.clone(), Arc::new(Notify::new()), Arc::default());
        providers.apply(&config);
        tokio::time::sleep(within).await;
        let found = providers
            .job_groups(&config)
            .into_iter()
            .flatten()
            .flatten();
        found.flat_map(|groups| groups.to_vec()).collect()
    })
}

#[cfg(test)]
mod tests {
    use config::{Bundle, ParseContext};

    use super::*;

    // Paused time stands still while a thread reads the file.
    #[tokio::test(start_paused = true)]
    async fn groups_published_in_time_are_returned() {
        let directory = tempfile::tempdir().unwrap();
        let file = directory.path().join("a.json");
        std::fs::write(&file, r#"[{"targets": ["b:1"]}]"#).unwrap();
        let main = format!(
            "scrape_configs: [{{job_name: j, static_configs: [{{targets: [a:1]}}], \
             file_sd_configs: [{{files: ['{}']}}]}}]",
            file.display()
        );
        let bundle = Bundle {
            main,
            ..Bundle::default()
        };
        let config = Config::from_bundle(&bundle, &ParseContext::default()).unwrap();
        let within = Duration::from_millis(500);
        let groups = once(&config.jobs[0], within, &Components::system()).await;
        let targets = groups.iter().flat_map(|group| &group.targets);
        let mut addresses: Vec<&str> = targets.map(|t| t.value("__address__")).collect();
        addresses.sort_unstable();
        assert_eq!(addresses, ["a:1", "b:1"]);
    }
}
