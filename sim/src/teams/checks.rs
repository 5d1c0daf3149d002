//! What both teams must have stored at the end of a run.
use std::collections::BTreeMap;

use tracing::info;

use super::workload::{CALM, CALM_SERIES, GREEDY, PUSHED, Push};
use crate::{Verdict, client::Client};

/// As in `teams/teams.yml`.
const LIMIT: f64 = 550.0;
/// The most series of the greedy team, as a multiple of that.
const MARGIN: f64 = 2.0;

/// Checks the samples up to the millisecond `end`. The calm team has sent `pushes`.
pub(super) async fn verdicts(
    client: Client<'_>,
    pushes: &[Push],
    end: i64,
) -> Result<Vec<Verdict>, String> {
    let calm = client
        .query(&format!("{{team='{CALM}',__name__=~'m.+|up'}}"), (0, end))
        .await?;
    // All pushed pods count as one.
    let mut n_samples = BTreeMap::<(&str, i64), u64>::new();
    for ([_, job, instance], samples) in calm.series.iter().filter(|([name, ..], _)| name != "up") {
        for (time, _) in samples {
            *n_samples
                .entry((if job == PUSHED { job } else { instance }, *time))
                .or_default() += 1;
        }
    }
    let lack = |source: &str, time: i64, n_wanted: u64| {
        let n_stored = n_samples.get(&(source, time)).copied().unwrap_or(0);
        (n_stored != n_wanted)
            .then(|| format!("{source} has {n_stored} of {n_wanted} samples at {time} ms"))
    };
    let mut of_scrapes = Verdict::new("scrapes of a team below its limit", 500);
    for ([.., instance], samples) in calm.series.iter().filter(|([name, ..], _)| name == "up") {
        for (time, up) in samples {
            of_scrapes.judge(lack(instance, *time, *up as u64 * CALM_SERIES));
        }
    }
    let mut of_pushes = Verdict::new("pushes of a team below its limit", 50);
    for push in pushes {
        of_pushes.judge(
            lack(PUSHED, push.time, push.n_samples)
                .into_iter()
                .chain(push.refusal.clone()),
        );
    }

    let greedy = client
        .query_range(&format!("count({{team='{GREEDY}'}})"), (0, end), "")
        .await?;
    let (mut of_margin, mut most) = (
        Verdict::new("seconds of a team above its limit", 100),
        0.0_f64,
    );
    for (time, n_series) in greedy.series.into_values().flatten() {
        most = most.max(n_series);
        of_margin.judge(
            (n_series > MARGIN * LIMIT)
                .then(|| format!("{GREEDY} has {n_series} series at {time} ms")),
        );
    }
    of_margin
        .judge((most < 0.9 * LIMIT).then(|| format!("{GREEDY} never has more than {most} series")));
    info!(factor = most / LIMIT, "most series of the greedy team");
    Ok(vec![of_scrapes, of_pushes, of_margin])
}
