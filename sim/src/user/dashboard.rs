//! Refreshes aggregations, which ingesters compute and the querier caches, and compares them with the evaluation over all replicas.
use std::time::Duration;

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

pub(super) async fn run(session: Session) {
    sleep(START).await;
    'refresh: for aggregation in AGGREGATIONS.into_iter().cycle() {
        sleep(PAUSE).await;
        // After the newest row: which replica's row counts at the edge of a range depends on the range.
        let end = millis(session.now()) / 1000 + 2;
        let Some(first) = difference(&session, aggregation, end).await else {
            continue;
        };
        for _ in 0..N_REPETITIONS {
            if difference(&session, aggregation, end).await.as_ref() != Some(&first) {
                continue 'refresh;
            }
        }
        let [found, expected] = first.map(|answer| answer.series);
        let text =
            format!("{aggregation} up to {end} s is {found:?}, but {expected:?} over all replicas");
        session.user.with(|seen| seen.differences.push(text));
    }
}

/// Returns both answers for the range up to the second `end`, if they are complete and differ.
async fn difference(session: &Session, aggregation: &str, end: i64) -> Option<[Answer; 2]> {
    let selector = format!("{{__name__=~\"{CLOCK}|{PUSHED}|{DELETED}\"}}");
    let expression = aggregation.replace('V', &selector) + " by (__name__, job)";
    let range = ((end - RANGE) * 1000, end * 1000);
    let querier = session.client(Host::Querier(0));
    let ask = |strategy| querier.query_range(&expression, range, strategy);
    let answers = [ask("").await.ok()?, ask("all-replicas").await.ok()?];
    let are_complete = answers.iter().all(|answer| answer.warnings.is_empty());
    (are_complete && answers[0] != answers[1]).then_some(answers)
}
