//! The committed configuration.
use std::sync::Arc;

use cluster::Configurations;
use config::Config;
use runtime::{Chain, Components, Tasks};
use tokio::sync::watch;
use tracing::error;

/// A committed configuration.
#[derive(Debug, Default)]
pub(crate) struct LoadedConfig {
    /// 0 until one is known.
    pub(crate) version: u64,
    pub(crate) config: Config,
    pub(crate) groups: Vec<rules::Group>,
}

/// Follows the latest valid configuration of the cluster.
pub(crate) fn watch_configuration(
    tasks: &mut Tasks,
    mut committed: Configurations,
    timing: rules::AlertTiming,
    components: Components,
) -> watch::Receiver<Arc<LoadedConfig>> {
    let (sender, config) = watch::channel(Arc::default());
    tasks.spawn_until_stopped("configuration", async move {
        while let Some(committed) = committed.next().await {
            let (version, Some(config)) = (committed.message.version, committed.config) else {
                continue;
            };
            fetch::export_traces(config.tracing.as_ref(), &components);
            let load = move || {
                rules::groups(&config, timing).map(|groups| LoadedConfig {
                    version,
                    config,
                    groups,
                })
            };
            match components.offload.run(load).await {
                Ok(loaded) => drop(sender.send_replace(Arc::new(loaded))),
                Err(error) => error!(version, error = %Chain(&error), "loading rules failed"),
            }
        }
    });
    config
}
