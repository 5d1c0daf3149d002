//! Plays one script on both systems.
use std::path::Path;

use tokio::time::{Instant, sleep_until};

use super::{
    outside::Outside,
    report::Report,
    script::Script,
    side::{Origin, Side},
};
use crate::twin::{system::Kind, trial::Binaries};

/// The result of a trial.
pub(super) struct Reports {
    pub(super) prometheus: Report,
    pub(super) pleiades: Report,
}

/// Starts both systems and their receivers in `dir`, plays `script`, and compares each system with its receiver.
pub(super) async fn run(
    binaries: &Binaries,
    script: &Script,
    dir: &Path,
) -> anyhow::Result<Reports> {
    let outside = Outside::new();
    let start = async |kind, name: &str| {
        Side::start(kind, binaries, &dir.join(name), script, &outside).await
    };
    let kind = if script.is_cluster {
        Kind::SmallCluster
    } else {
        Kind::All
    };
    let (prometheus, pleiades) = tokio::try_join!(
        start(Kind::Prometheus, "prometheus"),
        start(kind, "pleiades")
    )?;
    let origin = Origin {
        instant: Instant::now(),
        millis: crate::now().as_millis(),
    };
    let play_changes = async {
        for change in &script.changes {
            sleep_until(origin.instant + change.at).await;
            outside.apply(change.event);
        }
        Ok(())
    };
    let ((), prometheus, pleiades) = tokio::try_join!(
        play_changes,
        prometheus.play(script, origin),
        pleiades.play(script, origin)
    )?;
    Ok(Reports {
        prometheus,
        pleiades,
    })
}
