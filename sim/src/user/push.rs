//! Pushes samples. Each series has a sender and a shard of its own, so that a write that waits does not stop the others.
use std::{fmt, time::Duration};

use model::{GroupKey, Labels};
use tokio::time::sleep;

use super::{RETRY, START, Session, millis};
use crate::{client::Series, host::Host};

/// The metrics: an ordinary one, the one that deletions select, one whose samples arrive hours late, and one of old days.
pub(super) const PUSHED: &str = "pushed";
pub(super) const DELETED: &str = "deleted";
pub(super) const LATE: &str = "late";
pub(super) const OLD: &str = "old";
/// The age of the samples of [`LATE`] when they are pushed, in milliseconds.
pub(super) const LATE_AGE: i64 = 3 * 3_600_000;
/// The ages in days of the first writes of [`OLD`], which lie in several volumes. Further writes have the last age.
const OLD_DAYS: [i64; 8] = [40, 39, 24, 12, 7, 6, 3, 2];
const DAY: i64 = 24 * 3_600_000;
/// The greatest age of a sample of [`OLD`] when it is pushed, in milliseconds.
pub(super) const MAX_OLD_AGE: i64 = OLD_DAYS[0] * DAY;
/// The number of samples in a write of [`OLD`]. Fewer would stay in the head, which is not sealed.
const N_OLD_SAMPLES: i64 = 64;
/// The number of series of each metric.
const N_SERIES: usize = 4;
/// The pause between two writes of a series.
const PAUSE: Duration = Duration::from_millis(1500);

/// A series that is pushed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct PushedSeries {
    pub(super) metric: &'static str,
    number: usize,
}

impl PushedSeries {
    pub(super) fn all() -> impl Iterator<Item = Self> {
        let of_metric = |metric| (0..N_SERIES).map(move |number| Self { metric, number });
        [PUSHED, DELETED, LATE, OLD].into_iter().flat_map(of_metric)
    }

    /// Returns true if the samples are pushed long after their timestamps.
    pub(crate) fn is_late(self) -> bool {
        [LATE, OLD].contains(&self.metric)
    }

    /// Returns the series as an answer names it.
    pub(crate) fn key(self) -> Series {
        [self.metric.to_owned(), String::new(), self.to_string()]
    }

    pub(crate) fn labels(self) -> Labels {
        Labels::from_pairs([("__name__", self.metric), ("instance", &self.to_string())])
    }
}

impl fmt::Display for PushedSeries {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}-{}", self.metric, self.number)
    }
}

/// A sample that was pushed.
#[derive(Clone, Debug)]
pub(crate) struct Push {
    pub(crate) series: PushedSeries,
    pub(crate) group: GroupKey,
    /// The timestamp in milliseconds since the start of the run. The value of the sample is the same number.
    pub(crate) time: i64,
    pub(crate) first_attempt: Duration,
    pub(crate) last_attempt: Duration,
    pub(crate) acknowledged: Duration,
    /// Why it was rejected for good.
    pub(crate) rejection: Option<String>,
}

/// Another value for an acknowledged sample.
#[derive(Clone, Debug)]
pub(crate) struct Rival {
    pub(crate) of: Push,
    pub(crate) outcome: RivalOutcome,
}

/// How the querier answered a [`Rival`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum RivalOutcome {
    Accepted,
    Refused,
    /// The write failed, but a replica may have stored it.
    Failed,
}

impl fmt::Display for Push {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (series, time, acknowledged) = (self.series, self.time, self.acknowledged);
        write!(
            f,
            "sample {time} of {series} (acknowledged at {acknowledged:?})"
        )
    }
}

/// Pushes one sample after the other, and repeats each write until it is acknowledged.
pub(super) async fn run(session: Session, series: PushedSeries) {
    let (querier, labels) = (session.client(Host::Querier(0)), series.labels());
    let mut old_days = OLD_DAYS.into_iter();
    sleep(START + PAUSE * series.number as u32 / N_SERIES as u32).await;
    loop {
        sleep(PAUSE).await;
        let age = session.user.with(|seen| match series.metric {
            LATE => seen.orders.push_late.then_some(LATE_AGE),
            OLD if seen.orders.push_old => {
                Some(old_days.next().unwrap_or(OLD_DAYS[OLD_DAYS.len() - 1]) * DAY)
            }
            OLD => None,
            _ => Some(0),
        });
        let Some(age) = age else {
            continue;
        };
        if series.metric == PUSHED && session.user.with(|seen| seen.orders.push_rivals) {
            push_rival(&session, series).await;
        }
        let first_attempt = session.now();
        let time = millis(first_attempt) - age;
        let n_samples = if series.metric == OLD {
            N_OLD_SAMPLES
        } else {
            1
        };
        // The last sample stands for the whole write in the checks.
        let times = time + 1 - n_samples..=time;
        let samples = Vec::from_iter(times.map(|time| (time, time as f64)));
        let (last_attempt, rejection) = loop {
            let attempt = session.now();
            match querier.push(&labels, &samples).await {
                Ok((status, _)) if status.is_success() => break (attempt, None),
                Ok((status, text)) if status.is_client_error() => break (attempt, Some(text)),
                Ok(_) | Err(_) => sleep(4 * RETRY).await,
            }
        };
        let push = Push {
            series,
            group: GroupKey::for_pushed(&labels),
            time,
            first_attempt,
            last_attempt,
            acknowledged: session.now(),
            rejection,
        };
        session.user.with(|seen| seen.pushes.push(push));
    }
}

/// Pushes another value for the last sample of `series`, as the other server of an HA pair would.
async fn push_rival(session: &Session, series: PushedSeries) {
    let last = session.user.with(|seen| {
        let mut pushes = seen.pushes.iter();
        pushes.rfind(|push| push.series == series).cloned()
    });
    let Some(of) = last else {
        return;
    };
    let (querier, labels) = (session.client(Host::Querier(0)), series.labels());
    let outcome = match querier.push(&labels, &[(of.time, -1.0)]).await {
        Ok((status, _)) if status.is_success() => RivalOutcome::Accepted,
        Ok((status, _)) if status.is_client_error() => RivalOutcome::Refused,
        Ok(_) | Err(_) => RivalOutcome::Failed,
    };
    session
        .user
        .with(|seen| seen.rivals.push(Rival { of, outcome }));
}
