//! History that is imported into the disk of a stopped ingester. No coverage accounts for it.
use std::sync::Arc;

use model::{Labels, Millis, Sample, Series, Timestamp};
use store::MemoryStore;
use tsdb::{Options, Tsdb, TsdbError};

use crate::{client::Client, cluster::EPOCH};

/// Each series is pushed by itself. With so many, that takes longer than it takes to leave the cluster.
const N_SERIES: usize = 1200;
/// The time of the samples, in milliseconds since the start of the run.
const TIME: i64 = -5 * 3_600_000;

/// Stores the history on `disk`.
pub(crate) fn import(disk: &MemoryStore, now: Timestamp) -> Result<(), TsdbError> {
    let db = Tsdb::open(Arc::new(disk.clone()), Options::default(), now)?;
    let at = EPOCH + Millis::new(TIME);
    let series = |number: usize| {
        let labels =
            Labels::from_pairs([("__name__", "imported"), ("instance", &number.to_string())]);
        Series::from_samples(labels, vec![Sample { at, value: 1.0 }])
    };
    db.record_unreplicated(at)?;
    db.store_history((0..N_SERIES).map(series).collect())
        .map(drop)
}

/// Checks that `querier` finds all of the history.
pub(crate) async fn check(querier: Client<'_>) -> Result<(), String> {
    match querier
        .query("imported", (TIME - 1, TIME))
        .await?
        .series
        .len()
    {
        N_SERIES => Ok(()),
        n => Err(format!("only {n} of {N_SERIES} imported series are left")),
    }
}
