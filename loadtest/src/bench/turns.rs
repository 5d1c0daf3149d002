//! Measures the CPU time of a request. The systems take turns, so that changes in the speed of the machine affect all alike.
use std::time::{Duration, Instant};

use super::receiver::Receiver;
use crate::usage::ThreadTimes;

/// Each system has this many turns. The median counts.
const N_TURNS: usize = 3;
/// In each turn, the request is repeated for at least this time.
const MIN_TURN: Duration = Duration::from_millis(150);

/// Returns the median CPU time that each of `receivers` takes to answer `ask`.
pub(super) async fn median_millis(
    receivers: &[Receiver],
    ask: impl AsyncFn(&Receiver) -> anyhow::Result<()>,
) -> anyhow::Result<Vec<f64>> {
    let mut all = vec![[0.0; N_TURNS]; receivers.len()];
    for turn in 0..N_TURNS {
        for (receiver, turns) in receivers.iter().zip(&mut all) {
            turns[turn] = mean_millis(receiver, &ask).await?;
        }
    }
    let median = |mut turns: [f64; N_TURNS]| {
        turns.sort_by(f64::total_cmp);
        turns[N_TURNS / 2]
    };
    Ok(all.into_iter().map(median).collect())
}

/// Repeats `ask` for one turn. Returns the mean CPU time of all processes.
async fn mean_millis(
    receiver: &Receiver,
    ask: &impl AsyncFn(&Receiver) -> anyhow::Result<()>,
) -> anyhow::Result<f64> {
    let pids = receiver.processes.pids()?;
    let (before, began, mut n_runs) = (ThreadTimes::of(&pids)?, Instant::now(), 0);
    while began.elapsed() < MIN_TURN {
        ask(receiver).await?;
        n_runs += 1;
    }
    Ok(ThreadTimes::of(&pids)?.millis_since(&before) / f64::from(n_runs))
}
