//! A discoverer that starts on a full disk.
//!
//! It cannot store a vote, so it takes no part in Raft. It is healthy, since a restart would not help, but not ready.
use std::{sync::Arc, time::Duration};

use runtime::{Components, Readiness, Tasks, base_router};
use store::{Store, StoreErrorKind};
use tokio_util::sync::CancellationToken;

use crate::{Error, SHUTDOWN_TIMEOUT};

/// How often the disk is examined.
const PROBE_PERIOD: Duration = Duration::from_secs(2);

/// Returns true if `store` cannot be written for lack of space.
pub(crate) async fn is_full(store: &Arc<dyn Store>, components: &Components) -> bool {
    let store = Arc::clone(store);
    let synced = components.offload.run(move || store.sync()).await;
    synced.is_err_and(|error| error.kind() == StoreErrorKind::Full)
}

/// Serves only metrics and probes until `shutdown`.
///
/// # Errors
/// [`Error::Restart`] as soon as the disk has room.
pub(crate) async fn wait_for_room(
    store: Arc<dyn Store>,
    components: Components,
    http: web::Server,
    shutdown: CancellationToken,
) -> Result<(), Error> {
    tracing::error!(
        "the disk is full, so this discoverer does not vote: enlarge the volume or free space on it; it then resumes by itself"
    );
    let stop = shutdown.child_token();
    let mut tasks = Tasks::new(stop.clone());
    let pages = base_router(&components, Readiness::default());
    tasks.spawn("http", |stop| http.serve(pages, stop));
    tasks.spawn_until_stopped("full disk", async move {
        loop {
            tokio::time::sleep(PROBE_PERIOD).await;
            let store = Arc::clone(&store);
            let has_room = move || store.can_reopen() || store.sync().is_ok();
            if components.offload.run(has_room).await {
                return stop.cancel();
            }
        }
    });
    tasks.run(SHUTDOWN_TIMEOUT).await?;
    if shutdown.is_cancelled() {
        Ok(())
    } else {
        Err(Error::Restart)
    }
}
