//! Refreshes aggregations, which ingesters compute and the querier caches, and compares them with the evaluation over all replicas.
use std::{ops::Range, time::Duration};

use tokio::time::sleep;

use super::{
    START, Session, millis,
    push::{DELETED, PUSHED},
};
use crate::{client::Answer, exporter::CLOCK, host::Host};

const AGGREGATIONS: [&str; 5] = [
    "sum(V)",
    "count(V)",
    "stddev(V)",
    "topk(2, V)",
    "quantile(0.5, V)",
];
const PAUSE: Duration = Duration::from_secs(3);
/// The range of the query, in seconds.
const RANGE: i64 = 30;
/// Rows arrive and ingesters fail between two queries, so a difference counts only if it is the same this many more times.
const N_REPETITIONS: usize = 3;
/// The seconds at the end of the range for which rows still arrive without a fault.
const UNSETTLED: i64 = 5;

/// One refresh of an aggregation.
#[derive(Debug)]
pub(crate) struct Refresh {
    pub(crate) aggregation: &'static str,
    pub(crate) time: Range<Duration>,
    pub(crate) agreement: Agreement,
}

/// How an answer compares with the evaluation over all replicas.
#[derive(Debug, PartialEq)]
pub(crate) enum Agreement {
    Equal,
    Different {
        found: Answer,
        expected: Answer,
    },
    /// Even the older steps changed between the queries of every repetition, as they do while rows are delayed.
    Changing,
    /// One of the queries had this error or warning.
    Incomplete(String),
}

impl Agreement {
    fn of(found: Answer, expected: Answer) -> Self {
        if found == expected {
            Self::Equal
        } else {
            Self::Different { found, expected }
        }
    }

    /// Returns the agreement of the steps up to the millisecond `last`.
    fn until(self, last: i64) -> Self {
        let cut = |mut answer: Answer| {
            answer.series.retain(|_, samples| {
                samples.retain(|(at, _)| *at <= last);
                !samples.is_empty()
            });
            answer
        };
        match self {
            Self::Different { found, expected } => Self::of(cut(found), cut(expected)),
            other => other,
        }
    }
}

pub(super) async fn run(session: Session) {
    sleep(START).await;
    for aggregation in AGGREGATIONS.into_iter().cycle() {
        sleep(PAUSE).await;
        let start = session.now();
        let agreement = lasting_agreement(&session, aggregation).await;
        let refresh = Refresh {
            aggregation,
            time: start..session.now(),
            agreement: agreement.unwrap_or_else(Agreement::Incomplete),
        };
        session.user.with(|seen| seen.refreshes.push(refresh));
    }
}

async fn lasting_agreement(session: &Session, aggregation: &str) -> Result<Agreement, String> {
    // After the newest row: which replica's row counts at the edge of a range depends on the range.
    let end = millis(session.now()) / 1000 + 2;
    let mut differences = Vec::new();
    for _ in 0..=N_REPETITIONS {
        match compare(session, aggregation, end).await? {
            Agreement::Equal => return Ok(Agreement::Equal),
            difference => differences.push(difference),
        }
    }
    differences.dedup();
    if differences.len() > 1 {
        let settled = |difference: Agreement| difference.until((end - UNSETTLED) * 1000);
        differences = differences.into_iter().map(settled).collect();
        differences.dedup();
    }
    Ok(match <[Agreement; 1]>::try_from(differences) {
        Ok([only]) => only,
        Err(several) if several.contains(&Agreement::Equal) => Agreement::Equal,
        Err(_) => Agreement::Changing,
    })
}

/// Compares both answers for the range up to the second `end`.
///
/// # Errors
/// The first error or warning of the querier.
async fn compare(session: &Session, aggregation: &str, end: i64) -> Result<Agreement, String> {
    let selector = format!("{{__name__=~\"{CLOCK}|{PUSHED}|{DELETED}\"}}");
    let expression = aggregation.replace('V', &selector) + " by (__name__, job)";
    let range = ((end - RANGE) * 1000, end * 1000);
    let querier = session.client(Host::Querier(0));
    let ask = |strategy| querier.query_range(&expression, range, strategy);
    let found = ask("").await?;
    let expected = ask("all-replicas").await?;
    match found.warnings.iter().chain(&expected.warnings).next() {
        Some(warning) => Err(warning.clone()),
        None => Ok(Agreement::of(found, expected)),
    }
}
