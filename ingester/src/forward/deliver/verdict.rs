//! What the answer of a receiver means.
//!
//! Source: Prometheus, `storage/remote/client.go`.
use std::time::Duration;

use config::{QueueConfig, RemoteWrite};
use http::StatusCode;
use model::Timestamp;
use remote::{Version, WRITTEN_HEADERS};

use super::batch::Counts;
use crate::forward::decide::Reception;

/// The answers with which Prometheus refuses a whole request of version 1 because of one sample.
const REFUSALS_OF_ALL: [(&str, Culprit); 4] = [
    ("out of order sample", Culprit::Conflict),
    ("duplicate sample for timestamp", Culprit::Conflict),
    ("out of bounds", Culprit::Age),
    ("too old sample", Culprit::Age),
];
/// The longest pause that a receiver can ask for.
const MAX_RETRY_AFTER: Duration = Duration::from_secs(3600);

/// The last answer to a request.
#[derive(Default)]
pub(super) struct Verdict {
    /// Why the receiver has refused some of it.
    pub(super) refusal: Option<String>,
    /// What a receiver of version 2 has stored.
    pub(super) written: [u64; 3],
    /// Set if all of it was refused because of one sample.
    pub(super) culprit: Option<Culprit>,
}

/// What is wrong with such a sample.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Culprit {
    /// The receiver has a sample of its series with the same or a later time.
    Conflict,
    /// The receiver takes no samples of its time.
    Age,
}

impl Verdict {
    pub(super) fn of(response: &fetch::Response, version: Version, sent: Counts) -> Self {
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

        let is_named = |(text, _): &(&str, Culprit)| response.body.starts_with(text.as_bytes());
        let culprit = match version {
            Version::V1 => REFUSALS_OF_ALL.into_iter().find(is_named),
            Version::V2 => None,
        };
        Self {
            refusal,
            written: confirmed,
            culprit: culprit.map(|(_, culprit)| culprit),
        }
    }
}

/// Returns true if a request with this `status` is repeated.
pub(super) fn is_temporary(status: StatusCode, queue: &QueueConfig) -> bool {
    status.is_server_error()
        || (status == StatusCode::TOO_MANY_REQUESTS && queue.retry_on_rate_limit)
}

/// Returns what the `status` of a request, if it has got one after this `duration`, says about the load of the receiver.
pub(super) fn reception(
    status: Option<StatusCode>,
    duration: Duration,
    fill: f64,
    remote: &RemoteWrite,
) -> Reception {
    match status {
        Some(StatusCode::TOO_MANY_REQUESTS) if !remote.queue.retry_on_rate_limit => Reception::Shed,
        Some(
            StatusCode::TOO_MANY_REQUESTS
            | StatusCode::SERVICE_UNAVAILABLE
            | StatusCode::GATEWAY_TIMEOUT,
        ) => Reception::Overloaded,
        Some(status) if !status.is_server_error() => Reception::Served { duration, fill },
        None if duration >= remote.timeout.to_std() => Reception::Overloaded,
        _ => Reception::Failed,
    }
}

pub(super) fn is_denial(response: &fetch::Response) -> bool {
    matches!(
        response.status,
        StatusCode::UNAUTHORIZED | StatusCode::FORBIDDEN
    )
}

/// Returns true if another ingester would probably get no better answer. A receiver that asks for a pause must get no probes, either.
pub(super) fn is_served(response: &fetch::Response) -> bool {
    !(is_denial(response) || response.status.is_server_error())
        || response.header("retry-after").is_some()
}

/// Returns the pause that a `Retry-After` header asks for, in seconds or as a date.
pub(super) fn retry_after(text: &str, now: Timestamp) -> Option<Duration> {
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
