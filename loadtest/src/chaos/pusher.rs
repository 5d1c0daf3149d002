//! Pushes a sample of some series each second. A request is repeated until a querier confirms it, as Prometheus does.
use std::{convert::Infallible, time::Duration};

use harness::write_request;
use model::{Labels, Millis, Timestamp};
use tokio::{sync::watch, time::Instant};

use super::{expectation::Expectation, testbed::Testbed};
use crate::now;

const NAME: &str = "chaos_pushed";
/// The number of series.
const SERIES: u64 = 20;
/// The time between two samples of a series.
const INTERVAL: Millis = Millis::from_seconds(1);
/// The time between two attempts to send a request.
const RETRY: Duration = Duration::from_millis(200);

/// Returns the series that this module pushes.
pub(super) fn expectation() -> Expectation {
    Expectation {
        kind: "pushed",
        selector: NAME.to_owned(),
        counters: None,
        n_series: SERIES,
        interval: INTERVAL,
        slot: Timestamp::from_millis(0),
    }
}

/// What the queriers have confirmed.
#[derive(Clone, Copy, Debug)]
pub(super) struct Progress {
    /// The time of the last samples.
    pub(super) confirmed: Timestamp,
    /// The longest time from the first attempt of a request to its confirmation, since this field was reset.
    pub(super) longest: Duration,
}

/// Pushes samples forever.
pub(super) async fn push(testbed: &Testbed, progress: &watch::Sender<Progress>) -> Infallible {
    let labels = |series| {
        Labels::from_pairs([
            ("__name__", NAME.to_owned()),
            ("series", format!("{series}")),
        ])
    };
    let all_series: Vec<_> = (0..SERIES).map(labels).collect();
    let interval = INTERVAL.as_millis();
    let mut slot = Timestamp::from_millis(now().as_millis() / interval * interval);
    loop {
        slot = slot + INTERVAL;
        tokio::time::sleep((slot - now()).to_std()).await;
        let sample = (slot.as_millis(), slot.as_seconds());
        let series = all_series.iter().map(|l| (l.clone(), [sample]));
        let request = write_request(series);
        let started = Instant::now();
        while testbed.write(&request).await.is_err() {
            tokio::time::sleep(RETRY).await;
        }
        progress.send_modify(|progress| {
            progress.confirmed = slot;
            progress.longest = progress.longest.max(started.elapsed());
        });
    }
}
