//! The manifest of a `Prometheus` object, which selects monitors and rules and configures scraping.
use std::{io, path::PathBuf, sync::Arc, time::Duration};

use runtime::{Chain, Offload};
use tokio::sync::watch;
use tracing::{error, info, warn};

/// How often the file is checked for changes.
const POLL: Duration = Duration::from_secs(5);

/// Why a manifest cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum ManifestError {
    /// The file could not be read.
    #[error("read the file")]
    Read(#[from] io::Error),
    /// The file is not the manifest of a `Prometheus` object.
    #[error(transparent)]
    Invalid(#[from] operator::Error),
}

/// A manifest file and the settings that it contained last.
pub(crate) struct Manifest {
    path: PathBuf,
    text: String,
    offload: Offload,
    settings: watch::Sender<Arc<operator::Settings>>,
}

fn settings(text: &str) -> Result<Arc<operator::Settings>, ManifestError> {
    let settings = operator::Settings::parse(text)?;
    for warning in settings.warnings() {
        warn!(%warning, "manifest of the Prometheus object");
    }
    Ok(Arc::new(settings))
}

impl Manifest {
    /// Reads the manifest at `path`.
    ///
    /// # Errors
    /// [`ManifestError`]
    pub(crate) async fn read(path: PathBuf, offload: Offload) -> Result<Self, ManifestError> {
        let file = path.clone();
        let text = offload.run(move || config::read_text(&file)).await?;
        let (settings, _) = watch::channel(settings(&text)?);
        Ok(Self {
            path,
            text,
            offload,
            settings,
        })
    }

    /// Returns the current settings, and later ones as the file changes.
    pub(crate) fn settings(&self) -> watch::Receiver<Arc<operator::Settings>> {
        self.settings.subscribe()
    }

    /// Applies changes of the file forever. An invalid file is logged and changes nothing.
    pub(crate) async fn watch(mut self) {
        let mut reported_error = String::new();
        loop {
            tokio::time::sleep(POLL).await;
            match self.reload().await {
                Ok(()) => reported_error.clear(),
                Err(error) => {
                    let text = Chain(&error).to_string();
                    if text != reported_error {
                        let path = self.path.display();
                        error!(%path, error = %text, "manifest rejected, keeping the last valid one");
                        reported_error = text;
                    }
                }
            }
        }
    }

    async fn reload(&mut self) -> Result<(), ManifestError> {
        let file = self.path.clone();
        let text = (self.offload).run(move || config::read_text(&file)).await?;
        if text != self.text {
            let settings = settings(&text)?;
            self.settings.send_replace(settings);
            self.text = text;
            info!(path = %self.path.display(), "manifest reloaded");
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    const GOOD: &str = "apiVersion: monitoring.coreos.com/v1\nkind: Prometheus\nmetadata: {name: k8s, namespace: monitoring}\nspec: {serviceMonitorSelector: {}}\n";

    #[tokio::test(start_paused = true)]
    async fn an_invalid_manifest_fails_the_start_and_is_ignored_later() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("prometheus.yaml");
        let read = async || Manifest::read(path.clone(), Offload::Inline).await;
        assert!(matches!(read().await, Err(ManifestError::Read(_))));
        fs::write(&path, "kind: Pod").unwrap();
        assert!(matches!(read().await, Err(ManifestError::Invalid(_))));
        fs::write(&path, GOOD).unwrap();
        let mut manifest = read().await.unwrap();
        let mut settings = manifest.settings();
        fs::write(&path, "kind: Pod").unwrap();
        assert!(manifest.reload().await.is_err());
        assert!(!settings.has_changed().unwrap());
        // The same content is not a change.
        fs::write(&path, GOOD).unwrap();
        manifest.reload().await.unwrap();
        assert!(!settings.has_changed().unwrap());
        let watch = tokio::spawn(manifest.watch());
        fs::write(&path, GOOD.replace("k8s", "other")).unwrap();
        settings.changed().await.unwrap();
        watch.abort();
    }
}
