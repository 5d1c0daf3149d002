//! A large target that sets the clock of its scraper ahead, so that a day of scrapes takes minutes.
use std::{
    net::SocketAddr,
    path::Path,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
};

use axum::{Router, extract::State, response::IntoResponse, routing::get};
use harness::ShiftedClock;
use http::{StatusCode, header};
use model::{Millis, Timestamp};
use tokio::{net::TcpListener, task::JoinSet};

use crate::{fleet::Fleet, now};

/// Serves the page until it is dropped.
pub(super) struct Target {
    pub(super) address: SocketAddr,
    pub(super) timeline: Arc<Timeline>,
    _server: JoinSet<std::io::Result<()>>,
}

/// The time of the cluster, and the page at that time.
pub(super) struct Timeline {
    pub(super) clock: ShiftedClock,
    fleet: Fleet,
    interval: Millis,
    state: Mutex<Pace>,
}

struct Pace {
    /// The seconds by which the clock is ahead.
    offset: i64,
    /// Until this time, each scrape makes the next one due at once.
    hurries_until: Timestamp,
    /// When the last scrape was due.
    due: Option<Timestamp>,
}

impl Target {
    /// Starts the target with a clock that shows `start`. The files of the clock are in `dir`.
    pub(super) async fn start(
        fleet: Fleet,
        interval: Millis,
        start: Timestamp,
        dir: &Path,
    ) -> anyhow::Result<Self> {
        let offset = seconds_until(start);
        let timeline = Arc::new(Timeline {
            clock: ShiftedClock::new(dir, offset).await?,
            fleet,
            interval,
            state: Mutex::new(Pace {
                offset,
                hurries_until: start,
                due: None,
            }),
        });
        let listener = TcpListener::bind("127.0.0.1:0").await?;
        let (address, mut server) = (listener.local_addr()?, JoinSet::new());
        let router = Router::new().route("/metrics", get(serve));
        server.spawn(axum::serve(listener, router.with_state(Arc::clone(&timeline))).into_future());
        Ok(Self {
            address,
            timeline,
            _server: server,
        })
    }
}

impl Timeline {
    /// Returns the time that the cluster sees.
    pub(super) fn now(&self) -> Timestamp {
        now() + Millis::from_seconds(self.pace().offset)
    }

    /// Lets the scrapes until `end` follow each other without a pause.
    pub(super) fn hurry_until(&self, end: Timestamp) {
        let mut pace = self.pace();
        (pace.hurries_until, pace.due) = (end, None);
    }

    /// Sets the clock ahead to `time`, without the scrapes in between.
    pub(super) fn skip_to(&self, time: Timestamp) -> std::io::Result<()> {
        let mut pace = self.pace();
        pace.offset = seconds_until(time).max(pace.offset);
        self.clock.set_offset(pace.offset)
    }

    fn scrape(&self) -> std::io::Result<Vec<u8>> {
        let (at, mut page) = (self.now(), Vec::new());
        self.fleet.write_page(0, at, &mut page);
        let mut pace = self.pace();
        if at < pace.hurries_until {
            let next = pace.due.unwrap_or(at) + self.interval;
            (pace.due, pace.offset) = (Some(next), seconds_until(next).max(pace.offset));
            self.clock.set_offset(pace.offset)?;
        }
        Ok(page)
    }

    fn pace(&self) -> MutexGuard<'_, Pace> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

async fn serve(State(timeline): State<Arc<Timeline>>) -> Result<impl IntoResponse, StatusCode> {
    match tokio::task::spawn_blocking(move || timeline.scrape()).await {
        Ok(Ok(page)) => Ok(([(header::CONTENT_TYPE, "text/plain; version=0.0.4")], page)),
        _ => Err(StatusCode::INTERNAL_SERVER_ERROR),
    }
}

/// Returns the whole seconds after which the real clock has passed `time`.
fn seconds_until(time: Timestamp) -> i64 {
    (time - now()).as_seconds().ceil() as i64
}
