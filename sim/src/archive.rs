//! Simulates an archive whose operator does ordinary things in an unplanned order.
//!
//! ```text
//! seed -> operator -> installations: a discoverer, two ingesters, a querier -> bucket: slow, failing or throttled
//!            |                                                                    |
//!            `-> acknowledged samples, deletions, the status -> oracle <- a fresh reader
//! ```
//!
//! The clocks jump, so that a run covers weeks. Packs pass through a temporary directory of the real disk.
mod bucket;
mod installation;
mod operator;
mod oracle;
mod world;

use tracing_subscriber::layer::SubscriberExt as _;

use self::operator::Operator;
use crate::{Outcome, Verdict, trace::Trace};

/// Times in these runs are milliseconds since [`EPOCH`](crate::cluster::EPOCH).
const MINUTE: i64 = 60_000;
const HOUR: i64 = 60 * MINUTE;
const DAY: i64 = 24 * HOUR;

/// Runs the actions of `seed` on an archive, and checks that the bucket has all that the status has called archived.
pub fn run_archive(seed: u64) -> Outcome {
    // Ingesters draw the names of packs from this generator.
    fastrand::seed(!seed);
    let trace = Trace::default();
    let subscriber = tracing_subscriber::registry().with(trace.clone());
    let (ended, (faults, oracle)) = tracing::subscriber::with_default(subscriber, || {
        let mut operator = Operator::new(seed, trace.clone());
        (operator.run(), operator.finish())
    });
    let (log, verdicts) = (trace.log(), oracle.verdicts());
    Outcome {
        seed,
        digest: log.digest,
        n_events: log.n_events,
        faults,
        lines: log.lines,
        n_queries: oracle.n_answers,
        n_incomplete: oracle.n_warned,
        violations: ended
            .err()
            .into_iter()
            .chain(verdicts.iter().flat_map(Verdict::violations))
            .collect(),
        verdicts,
    }
}
