//! Refreshes an aggregation, which ingesters compute and the querier caches, and compares it with the evaluation over all replicas.
use std::time::Duration;

use tokio::time::sleep;

use super::{
    START, Session, millis,
    push::{DELETED, PUSHED},
};
use crate::{
    client::{self, Answer},
    exporter::CLOCK,
    host::Host,
};

const PAUSE: Duration = Duration::from_secs(3);
/// The range of the query, in seconds.
const RANGE: i64 = 30;
/// Rows arrive and ingesters fail between two queries, so a difference counts only if it is the same this many more times.
const N_REPETITIONS: usize = 3;

pub(super) async fn run(session: Session) {
    sleep(START).await;
    'refresh: loop {
        sleep(PAUSE).await;
        // After the newest row: which replica's row counts at the edge of a range depends on the range.
        let end = millis(session.now()) / 1000 + 2;
        let Some(first) = difference(&session, end).await else {
            continue;
        };
        for _ in 0..N_REPETITIONS {
            if difference(&session, end).await.as_ref() != Some(&first) {
                continue 'refresh;
            }
        }
        let [found, expected] = first.map(|answer| answer.series);
        let text = format!(
            "the aggregation up to {end} s is {found:?}, but {expected:?} over all replicas"
        );
        session.user.with(|seen| seen.differences.push(text));
    }
}

/// Returns both answers for the range up to the second `end`, if they are complete and differ.
async fn difference(session: &Session, end: i64) -> Option<[Answer; 2]> {
    let expression =
        format!("sum by (__name__, job) ({{__name__=~\"{CLOCK}|{PUSHED}|{DELETED}\"}})");
    let range = ((end - RANGE) * 1000, end * 1000);
    let ask = |strategy| {
        client::query_range(
            &session.network,
            Host::Querier(0),
            &expression,
            range,
            strategy,
        )
    };
    let answers = [ask("").await.ok()?, ask("all-replicas").await.ok()?];
    let are_complete = answers.iter().all(|answer| answer.warnings.is_empty());
    (are_complete && answers[0] != answers[1]).then_some(answers)
}
