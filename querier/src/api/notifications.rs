//! `/notifications` and `/notifications/live`: notices about the server itself.
use std::{convert::Infallible, sync::Arc, time::Duration};

use axum::{
    extract::State,
    http::StatusCode,
    response::{
        IntoResponse as _, Response, Sse,
        sse::{Event, KeepAlive},
    },
};
use cluster::Membership;
use futures::{StreamExt as _, stream};
use model::Timestamp;
use runtime::Tasks;
use tokio::sync::{Semaphore, watch};

use super::{Api, Reply};
use crate::{json::Json, query::Engine, times::rfc3339};

const CHECK_INTERVAL: Duration = Duration::from_millis(500);
/// Clients know the notices by Prometheus' texts.
const RELOAD_FAILED: &str = "Configuration reload has failed.";
const SHUTTING_DOWN: &str = "Prometheus is shutting down and gracefully stopping all operations.";

/// The state of the notices.
pub(crate) struct Notifications {
    /// Since when reloads fail. Closed at shutdown.
    failing_since: watch::Receiver<Option<Timestamp>>,
    subscribers: Arc<Semaphore>,
}

impl Notifications {
    pub(crate) fn start(
        tasks: &mut Tasks,
        engine: &Engine,
        membership: Membership,
        max_subscribers: usize,
    ) -> Self {
        let (sender, failing_since) = watch::channel(None);
        let clock = Arc::clone(&engine.components.clock);
        tasks.spawn_until_stopped("notifications", async move {
            loop {
                tokio::time::sleep(CHECK_INTERVAL).await;
                let fails = membership.has_reload_failed();
                if fails != sender.borrow().is_some() {
                    sender.send_replace(fails.then(|| clock.now()));
                }
            }
        });
        Self {
            failing_since,
            subscribers: Arc::new(Semaphore::new(max_subscribers)),
        }
    }

    pub(super) fn has_reload_failed(&self) -> bool {
        self.failing_since.borrow().is_some()
    }
}

fn write(json: &mut Json, text: &str, date: Timestamp, is_active: bool) {
    json.object(|fields| {
        fields
            .string("text", text)
            .string("date", &rfc3339(date))
            .boolean("active", is_active);
    });
}

pub(super) async fn active(State(api): State<Arc<Api>>) -> Reply {
    let since = *api.notifications.failing_since.borrow();
    Reply::of(|json| json.array(since, |json, since| write(json, RELOAD_FAILED, since, true)))
}

pub(super) async fn live(State(api): State<Arc<Api>>) -> Response {
    let Ok(place) = Arc::clone(&api.notifications.subscribers).try_acquire_owned() else {
        return StatusCode::NO_CONTENT.into_response();
    };
    let changes = stream::unfold(
        (api.notifications.failing_since.clone(), None),
        async |(mut states, last)| {
            let since = *states.wait_for(|since| *since != last).await.ok()?;
            Some(((RELOAD_FAILED, since, since.is_some()), (states, since)))
        },
    );
    let events = changes
        .chain(stream::iter([(SHUTTING_DOWN, None, true)]))
        .map(move |(text, since, is_active)| {
            let (_, date) = (
                &place,
                since.unwrap_or_else(|| api.engine.components.clock.now()),
            );
            Ok::<_, Infallible>(
                Event::default().data(Json::of(|json| write(json, text, date, is_active))),
            )
        });
    Sse::new(events)
        .keep_alive(KeepAlive::new())
        .into_response()
}
