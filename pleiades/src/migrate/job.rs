//! Runs a long command on one blocking thread, which a signal interrupts.
use std::sync::Arc;

use anyhow::{anyhow, ensure};
use tokio::runtime::Handle;
use tokio_util::sync::CancellationToken;

use crate::progress::Progress;

/// Runs `work`. Its errors say what is stored, and so does an interruption. Fails also if it has reported damage.
pub(super) async fn run(
    work: impl FnOnce(&Progress) -> anyhow::Result<()> + Send + 'static,
) -> anyhow::Result<()> {
    let progress = Arc::new(Progress::default());
    let (shared, stop) = (Arc::clone(&progress), CancellationToken::new());
    tokio::spawn(crate::run::shutdown::on_signal(stop.clone()));
    let work = tokio::task::spawn_blocking(move || work(&shared));
    let Some(outcome) = stop.run_until_cancelled(work).await else {
        crate::print_error(&format!("pleiades: interrupted; {}", progress.abandon()));
        // The blocking thread would keep the runtime from ending.
        std::process::exit(130);
    };
    outcome?.map_err(|error| anyhow!("{error:#}; {}", progress.abandon()))?;
    ensure!(
        progress.n_damaged() == 0,
        "the source was not copied completely: see the errors above"
    );
    Ok(())
}

/// Waits for `work` on the blocking thread.
pub(super) fn wait<T>(work: impl Future<Output = T>) -> T {
    Handle::current().block_on(work)
}
