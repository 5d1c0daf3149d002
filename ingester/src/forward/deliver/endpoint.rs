//! Sends requests to a receiver until it has accepted or refused them.
//!
//! Source: Prometheus, `storage/remote/client.go` and `sendWriteRequestWithBackoff` in `queue_manager.go`.
use std::{collections::VecDeque, sync::Arc, time::Duration};

use cluster::aside::{self, PROBE_BYTES};
use fetch::{Client, Request};
use http::StatusCode;
use model::{Millis, Timestamp};
use outlier::Trial;
use parking_lot::Mutex;
use remote::{Version, WRITTEN_HEADERS};
use tokio::time::{Instant, sleep};
use tokio_util::sync::CancellationToken;
use tracing::warn;

use super::{
    batch::{Batch, Counts},
    metrics::{ForwardMetrics, QueueMetrics, count},
    settings::QueueSettings,
};
use crate::forward::queue::{PROBE_LIMIT, Queue};

/// The answers with which Prometheus refuses a whole request of version 1 because of one sample.
const REFUSALS_OF_ALL: [&str; 4] = [
    "out of order sample",
    "duplicate sample for timestamp",
    "out of bounds",
    "too old sample",
];
/// How many requests may search the rows of a refused request for the samples that the receiver does not take.
const MAX_PROBES: usize = 128;
/// The longest pause that a receiver can ask for.
const MAX_RETRY_AFTER: Duration = Duration::from_secs(3600);
/// A queue logs one failure in this time.
const LOG_INTERVAL: Millis = Millis::from_seconds(30);

/// A request that takes longer makes the ingester compare itself with others.
const SLOW_REQUEST: Duration = Duration::from_secs(2);

/// After a denial has turned out to be no fault of this ingester, further ones drop their samples without probes for this time.
const DENIAL: Duration = Duration::from_secs(60);

/// The receiver of a queue.
pub(crate) struct Endpoint {
    pub(crate) queue: Arc<Queue>,
    pub(crate) settings: QueueSettings,
    pub(crate) metrics: QueueMetrics,
    client: Client,
    /// When probes have last shown that the receiver would deny other ingesters, too.
    denied_at: Mutex<Option<Instant>>,
    /// Once it is cancelled, requests are no longer repeated.
    pub(crate) stop: CancellationToken,
}

/// The last answer to a request.
#[derive(Default)]
struct Verdict {
    /// Why the receiver has refused some of it.
    refusal: Option<String>,
    /// What a receiver of version 2 has stored.
    written: [u64; 3],
    is_refused_for_one: bool,
}

impl Endpoint {
    pub(crate) fn new(queue: Arc<Queue>, settings: QueueSettings, all: &ForwardMetrics) -> Self {
        let mut components = queue.host.node.components.clone();
        if settings.remote.round_robin_dns {
            components.network = Arc::new(fetch::RoundRobin::new(components.network));
        }
        Self {
            metrics: all.of(&queue.name, &settings.remote),
            client: Client::new(settings.remote.http.clone(), &components),
            stop: CancellationToken::new(),
            denied_at: Mutex::default(),
            settings,
            queue,
        }
    }

    pub(crate) fn now(&self) -> Timestamp {
        self.queue.host.node.now()
    }

    /// Returns true when the receiver has accepted or refused all of `batch`, and false if the sender was stopped or set aside before.
    pub(crate) async fn send(&self, batch: &Batch) -> bool {
        match self.deliver(batch).await {
            Some(verdict) if verdict.is_refused_for_one && batch.is_divisible() => {
                self.send_in_parts(batch).await.is_some()
            }
            Some(verdict) => {
                self.record(batch, verdict);
                true
            }
            None => false,
        }
    }

    /// Saves the other samples of a request that was refused because of a few: sends it row by row, and halves the rows that are refused.
    async fn send_in_parts(&self, batch: &Batch) -> Option<()> {
        let whole = batch.divide();
        let mut n_probes = if batch.may_repeat { 0 } else { MAX_PROBES };
        for row in whole.rows() {
            let mut parts = VecDeque::from([row]);
            while let Some(entries) = parts.pop_front() {
                let part = whole.request(entries.clone());
                let verdict = self.deliver(&part).await?;
                if verdict.is_refused_for_one && entries.len() > 1 && n_probes > 0 {
                    let middle = entries.start.midpoint(entries.end);
                    parts.extend([entries.start..middle, middle..entries.end]);
                    n_probes = n_probes.saturating_sub(2);
                } else {
                    self.record(&part, verdict);
                }
            }
        }
        Some(())
    }

    fn record(&self, batch: &Batch, verdict: Verdict) {
        if let Some(refusal) = verdict.refusal {
            let mut failed = batch.counts;
            failed
                .iter_mut()
                .zip(verdict.written)
                .for_each(|(n, written)| *n = n.saturating_sub(written));
            count(&self.metrics.failed, failed);
            self.report(refusal, false);
        }
    }

    fn request(&self) -> Request {
        let remote = &self.settings.remote;
        Request::new(remote.url.clone(), remote.timeout.to_std())
            .with_headers(remote.message.headers())
            .with_headers(&remote.headers)
    }

    /// Sends a request without samples.
    pub(crate) async fn probe(&self) -> Trial {
        let (request, version) = (self.request(), self.settings.remote.message);
        let post = self
            .client
            .submit(&request, version.content_type(), probe_body(version).into());
        aside::trial(PROBE_LIMIT, async {
            post.await.as_ref().is_ok_and(is_served)
        })
        .await
    }

    /// Repeats a request while it may still succeed. Returns `None` if the sender was stopped or set aside meanwhile.
    async fn deliver(&self, batch: &Batch) -> Option<Verdict> {
        let remote = &self.settings.remote;
        let metrics = &self.metrics;
        let counts = batch.counts;
        let fitness = &self.queue.fitness;
        let mut request = self.request();
        let mut backoff = remote.queue.min_backoff.max(Millis::new(1));
        let mut n_attempts = 0;
        while batch
            .newest
            .is_none_or(|newest| newest >= self.settings.oldest(self.now()))
        {
            if fitness.is_aside() {
                return None;
            }
            let begun = Instant::now();
            let post =
                self.client
                    .submit(&request, remote.message.content_type(), batch.body.clone());
            let response = aside::doubt_after(SLOW_REQUEST, || fitness.checkup.doubt(), post).await;
            if !response.as_ref().is_ok_and(is_served) {
                fitness.checkup.doubt();
            }
            metrics.record_attempt(counts, batch.body.len(), begun.elapsed());
            if response.as_ref().is_ok_and(is_denial)
                && self
                    .stop
                    .run_until_cancelled(self.is_denied_alone())
                    .await?
            {
                return None;
            }
            let is_temporary = |status: StatusCode| {
                status.is_server_error()
                    || (status == StatusCode::TOO_MANY_REQUESTS && remote.queue.retry_on_rate_limit)
            };
            let (error, pause) = match response {
                Ok(response) if !is_temporary(response.status) => {
                    return Some(Verdict::of(&response, remote.message, counts));
                }
                Ok(response) => (
                    response.error(),
                    response
                        .header("retry-after")
                        .and_then(|text| retry_after(text, self.now())),
                ),
                Err(error) => (error.to_string(), None),
            };
            self.report(error, true);
            count(&metrics.retried, counts);
            let pause = sleep(pause.unwrap_or(backoff.to_std()));
            self.stop.run_until_cancelled(pause).await?;
            backoff = backoff.max(remote.queue.max_backoff.min(backoff + backoff));
            n_attempts += 1;
            request = request.with_headers([("retry-attempt", n_attempts.to_string())]);
        }
        count(&metrics.too_old, counts);
        Some(Verdict::default())
    }

    /// Returns true if the receiver admits other ingesters, which should then send the samples that it has denied to this one.
    async fn is_denied_alone(&self) -> bool {
        if self
            .denied_at
            .lock()
            .is_some_and(|at| at.elapsed() < DENIAL)
        {
            return false;
        }
        let is_alone = self.queue.fitness.checkup.finds_own_fault().await;
        *self.denied_at.lock() = (!is_alone).then(Instant::now);
        is_alone
    }

    fn report(&self, error: String, is_retried: bool) {
        let now = self.now();
        let last = &mut self.queue.state().last_error;
        if last.as_ref().is_none_or(|(at, _)| *at + LOG_INTERVAL < now) {
            warn!(error, is_retried, "remote write failed");
            *last = Some((now, error));
        }
    }
}

impl Verdict {
    fn of(response: &fetch::Response, version: Version, sent: Counts) -> Self {
        let written =
            WRITTEN_HEADERS.map(|name| response.header(name).and_then(|text| text.parse().ok()));
        let confirmed = written.map(Option::unwrap_or_default);
        let refusal = if !response.status.is_success() {
            Some(response.error())
        } else if version == Version::V2 && written == [None; 3] {
            Some("the receiver does not confirm any sample, so it probably lacks remote write 2.0; remove protobuf_message".to_owned())
        } else if version == Version::V2 && confirmed.iter().zip(sent).any(|(n, sent)| *n < sent) {
            let share = |kind: usize| format!("{} of {}", confirmed[kind], sent[kind]);
            Some(format!(
                "the receiver reports success, but has written only {} samples, {} histograms and {} exemplars",
                share(0),
                share(1),
                share(2)
            ))
        } else {
            None
        };
        let is_for_one = REFUSALS_OF_ALL
            .iter()
            .any(|text| response.body.starts_with(text.as_bytes()));
        Self {
            refusal,
            written: confirmed,
            is_refused_for_one: is_for_one && version == Version::V1,
        }
    }
}

fn is_denial(response: &fetch::Response) -> bool {
    matches!(
        response.status,
        StatusCode::UNAUTHORIZED | StatusCode::FORBIDDEN
    )
}

/// Returns true if another ingester would probably get no better answer. A receiver that asks for a pause must get no probes, either.
fn is_served(response: &fetch::Response) -> bool {
    !(is_denial(response) || response.status.is_server_error())
        || response.header("retry-after").is_some()
}

/// Returns a request without samples. Random bytes in a field that no version has keep it large despite compression.
fn probe_body(version: Version) -> Vec<u8> {
    const SYMBOLS: u32 = 4;
    const UNKNOWN: u32 = 1000;
    let (mut message, mut padding) = (Vec::new(), vec![0; PROBE_BYTES]);
    if version == Version::V2 {
        prost::encoding::string::encode(SYMBOLS, &String::new(), &mut message);
    }
    fastrand::Rng::with_seed(0).fill(&mut padding);
    prost::encoding::bytes::encode(UNKNOWN, &padding, &mut message);
    remote::compress(&message)
}

/// Returns the pause that a `Retry-After` header asks for, in seconds or as a date.
fn retry_after(text: &str, now: Timestamp) -> Option<Duration> {
    let pause = match chrono::DateTime::parse_from_rfc2822(text) {
        Ok(date) => (Timestamp::from_millis(date.timestamp_millis()) - now).to_std(),
        Err(_) => Duration::from_secs(text.parse().ok()?),
    };
    (!pause.is_zero()).then(|| pause.min(MAX_RETRY_AFTER))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_success_of_version_2_counts_only_for_what_it_confirms() {
        let verdict = |version, written: [u64; 3]| {
            let headers = WRITTEN_HEADERS.iter().zip(written);
            let response = fetch::Response {
                status: StatusCode::NO_CONTENT,
                body: Vec::new(),
                headers: headers
                    .map(|(name, n)| (name.parse::<http::HeaderName>().unwrap(), n.into()))
                    .collect(),
            };
            Verdict::of(&response, version, [5, 2, 0, 0]).refusal
        };
        assert_eq!(verdict(Version::V2, [5, 2, 0]), None);
        assert_eq!(verdict(Version::V1, [0, 0, 0]), None);
        for written in [[0, 0, 0], [4, 2, 0], [5, 0, 0]] {
            let refusal = verdict(Version::V2, written).unwrap();
            assert!(refusal.contains(&format!("{} of 5 samples", written[0])));
        }
    }

    #[test]
    fn a_pause_is_a_number_of_seconds_or_a_date() {
        let texts = [
            "7",
            "Thu, 01 Jan 1970 00:01:00 GMT",
            "Thu, 01 Jan 1970 00:00:01 GMT",
            "0",
            "soon",
            "99999999999",
        ];
        let pauses = texts.map(|text| {
            retry_after(text, Timestamp::from_millis(10_000)).map(|pause| pause.as_secs())
        });
        assert_eq!(pauses, [Some(7), Some(50), None, None, None, Some(3600)]);
    }
}
