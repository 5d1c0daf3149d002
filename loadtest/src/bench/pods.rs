//! Measures queries that take one metric from thousands of pods, wherever its samples lie.
//!
//! ```text
//! |──────── a sealed day ────────|──── today's blocks ────|─ head ─| the clock of Pleiades
//! ```
//!
//! The two days are in the past. Pleiades gets a shifted clock, so that each part stays where it is.
mod contestant;
pub(super) mod history;
pub(super) mod scraped;

use std::{num::NonZeroU32, path::PathBuf};

use anyhow::{Context as _, ensure};
use harness::Query;
use model::{Millis, Timestamp};

use self::{
    contestant::Contestant,
    history::{History, INTERVAL},
};
use super::{
    SystemArgs,
    receiver::Receiver,
    report::{Costs, table},
    turns,
};
use crate::{duration, print_line};

/// The names and texts of the queries.
const QUERIES: [(&str, &str); 5] = [
    ("count(up)", "count(up)"),
    ("up == 0", "up == 0"),
    ("rates", "sum by (namespace) (rate(m0_total[5m]))"),
    (
        "one namespace",
        "sum by (pod) (rate(m0_total{namespace='n7'}[5m]))",
    ),
    ("one pod", "sum(rate(m0_total{seat='7'}[5m]))"),
];
const HOUR: Millis = Millis::from_seconds(3600);
/// Queries end this long before their part does, since they read a little beyond their range.
const MARGIN: Millis = Millis::from_seconds(600);
/// The step of the graph of a day.
const LONG_STEP: Millis = Millis::from_seconds(120);

/// Arguments of `bench pods`.
#[derive(Clone, Debug, clap::Args)]
pub struct Args {
    #[command(flatten)]
    systems: SystemArgs,
    /// The number of pods that run at any time.
    #[arg(long, default_value = "5000")]
    pods: NonZeroU32,
    /// The number of series of each pod, beside `up`.
    #[arg(long, default_value = "20")]
    series: NonZeroU32,
    /// The time after which a pod is replaced, at least 1h.
    #[arg(long, default_value = "6h", value_parser = duration)]
    lifetime: Millis,
    /// Also measure three ingesters with two copies.
    #[arg(long)]
    cluster: bool,
    /// Keep the histories in this directory, where later runs with the same pods find them.
    #[arg(long)]
    keep: Option<PathBuf>,
}

pub(super) async fn run(args: Args) -> anyhow::Result<()> {
    ensure!(args.lifetime >= HOUR, "--lifetime must be at least 1h");
    let servers = args.systems.servers(args.cluster).await?;
    let work = args.systems.work_dir()?;
    let kept = args
        .keep
        .as_deref()
        .map_or(Ok(work.path().join("kept")), std::path::absolute)?;
    let history = History::new(args.pods.get(), args.series.get(), args.lifetime, &kept)?;

    let contestants = Vec::from_iter(
        servers
            .iter()
            .map(|server| Contestant::new(server, &history, &kept)),
    );
    let mut columns = Vec::new();
    for (server, contestant) in servers.iter().zip(&contestants) {
        print_line(&format!("{server} …"));
        let n_bytes = (contestant.load().await).with_context(|| format!("load {server}"))?;
        columns.push(Costs::from([("disk, MB".to_owned(), n_bytes as f64 / 1e6)]));
    }
    let mut receivers = Vec::new();
    for contestant in &contestants {
        receivers.push(contestant.start_copy(work.path()).await?);
    }

    measure(&history, &receivers, &mut columns).await?;
    for (receiver, costs) in receivers.into_iter().zip(&mut columns) {
        let peak = receiver.total(|usage| usage.peak_rss_bytes as f64 / f64::from(1 << 20))?;
        costs.push(("peak memory, MiB".to_owned(), peak));
        receiver.stop().await?;
    }
    print_line(&format!(
        "CPU ms, {} pods x {} series:\n\n{}",
        args.pods,
        args.series,
        table(&servers, &columns)
    ));
    Ok(())
}

/// Adds the CPU time of each query to the column of each receiver.
async fn measure(
    history: &History,
    receivers: &[Receiver],
    columns: &mut [Costs],
) -> anyhow::Result<()> {
    // Each part has its name, its end, and the length of its longest graph.
    let parts = [
        ("head", history.end - INTERVAL, None),
        (
            "blocks",
            history.head_start() - MARGIN,
            Some(history.head_start() - history.today()),
        ),
        (
            "sealed",
            history.today() - MARGIN,
            Some(history.today() - history.start),
        ),
    ];
    for (part, end, longest) in parts {
        for receiver in receivers {
            check(receiver, history, end).await?;
        }
        let ranges = [
            Some(("instant", None)),
            Some(("hour", Some((HOUR, INTERVAL)))),
            longest.map(|length| ("day", Some((length - HOUR, LONG_STEP)))),
        ];
        for (length, range) in ranges.into_iter().flatten() {
            for (name, text) in QUERIES {
                let query = Query {
                    text: text.to_owned(),
                    end: end.as_seconds(),
                    range,
                };
                let all = median_millis(receivers, &query).await?;
                for (costs, millis) in columns.iter_mut().zip(all) {
                    costs.push((format!("{part}, {length}: {name}"), millis));
                }
            }
        }
    }
    Ok(())
}

/// Fails unless the system has each scrape of the hour before `end`.
async fn check(receiver: &Receiver, history: &History, end: Timestamp) -> anyhow::Result<()> {
    let n_scrapes = i64::from(history.n_seats) * HOUR.as_millis() / INTERVAL.as_millis();
    (receiver.wait_for_value("sum(count_over_time(up[1h]))", end, n_scrapes as f64)).await
}

/// Returns the median CPU time that each of `receivers` takes for `query`. The first run, which fills its caches, does not count.
async fn median_millis(receivers: &[Receiver], query: &Query) -> anyhow::Result<Vec<f64>> {
    for receiver in receivers {
        let answer = receiver.client.answer(query).await?;
        let (warnings, first) = (&answer["warnings"], &answer["data"]["result"][0]);
        ensure!(warnings.is_null(), "{query}: {warnings}");
        ensure!(!first.is_null(), "{query} has no result");
    }

    let ask = async |receiver: &Receiver| receiver.client.answer(query).await.map(drop);
    turns::median_millis(receivers, ask).await
}
