//! The committed configuration.
use std::sync::Arc;

use cluster::Configurations;
use config::Config;
use model::Timestamp;
use runtime::{Chain, Components, Tasks};
use tokio::sync::watch;
use tracing::error;

/// A committed configuration.
#[derive(Debug, Default)]
pub(crate) struct LoadedConfig {
    /// 0 until one is known.
    pub(crate) version: u64,
    /// When it replaced another one in this process.
    pub(crate) edited_at: Option<Timestamp>,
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
    let (sender, config) = watch::channel(Arc::<LoadedConfig>::default());
    tasks.spawn_until_stopped("configuration", async move {
        while let Some(committed) = committed.next().await {
            let (version, Some(config)) = (committed.message.version, committed.config) else {
                continue;
            };
            fetch::export_traces(config.tracing.as_ref(), &components);
            let load = move || {
                rules::groups(&config, timing).map(|groups| LoadedConfig {
                    version,
                    edited_at: None,
                    config,
                    groups,
                })
            };
            match components.offload.run(load).await {
                Ok(mut loaded) => {
                    loaded.edited_at =
                        (sender.borrow().version > 0).then(|| components.clock.now());
                    sender.send_replace(Arc::new(loaded));
                }
                Err(error) => error!(version, error = %Chain(&error), "loading rules failed"),
            }
        }
    });
    config
}
