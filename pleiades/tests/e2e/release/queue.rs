//! A queue of `remote_write` continues at the position that a release has stored.
use std::{net::SocketAddr, sync::Arc};

use anyhow::ensure;
use axum::{Router, routing::post};
use bytes::Bytes;
use harness::{Api, until};
use parking_lot::Mutex;
use serde::Deserialize;
use tokio::{net::TcpListener, task::JoinSet};

/// The seconds before the receiver failed whose samples may come again: the rounds that were under way.
const UNFINISHED: i64 = 10;

/// The queue of a fixture. It sends only `sales_total`.
#[derive(Deserialize)]
pub(super) struct Queue {
    receiver: SocketAddr,
    /// The Unix time from which the receiver answered 503. It had accepted the 40 s before.
    failing_since: i64,
}

/// The receiver of a queue, which works again. It ends on drop.
pub(super) struct Receiver {
    failing_since: i64,
    /// The timestamps in milliseconds and the values that have arrived.
    samples: Arc<Mutex<Vec<(i64, f64)>>>,
    _server: JoinSet<std::io::Result<()>>,
}

impl Receiver {
    pub(super) async fn of(queue: &Queue) -> Self {
        let samples = Arc::<Mutex<Vec<_>>>::default();
        let received = Arc::clone(&samples);
        let receive = async move |body: Bytes| {
            let request = remote::decompress(&body, usize::MAX, &mut |_| true).unwrap();
            remote::read(&request, &mut |_| true, |series| {
                let samples = series.samples.iter();
                received
                    .lock()
                    .extend(samples.map(|s| (s.at.as_millis(), s.value)));
                Ok(())
            })
            .unwrap();
        };
        let listener = TcpListener::bind(queue.receiver).await.unwrap();
        let mut server = JoinSet::new();
        server.spawn(
            axum::serve(listener, Router::new().route("/write", post(receive))).into_future(),
        );
        Self {
            failing_since: queue.failing_since,
            samples,
            _server: server,
        }
    }

    /// Asserts that the backlog up to the Unix time `end` arrives, and nothing that the release had sent.
    pub(super) async fn assert_gets_backlog(&self, api: &Api, end: i64) {
        let query = format!("sales_total[{}s]", end - self.failing_since);
        let stored = api.query(&query, Some(end as f64)).await.unwrap();
        let backlog: Vec<(i64, f64)> = (stored.iter().flat_map(|series| &series.samples))
            .map(|(at, value)| ((at * 1e3).round() as i64, value.parse().unwrap()))
            .collect();
        assert!(backlog.len() > 100, "{backlog:?}");
        until("the backlog has arrived", async || {
            let received = self.samples.lock();
            let missing: Vec<_> = backlog.iter().filter(|s| !received.contains(s)).collect();
            ensure!(
                missing.is_empty(),
                "{missing:?} are missing in {received:?}"
            );
            Ok(())
        })
        .await;
        let oldest = self.samples.lock().iter().map(|(at, _)| at / 1000).min();
        assert!(
            oldest >= Some(self.failing_since - UNFINISHED),
            "the queue began again at {oldest:?}"
        );
    }
}
