//! Times the dashboards over an hour, a day and the whole age: their first load, and their refreshes.
use std::{collections::BTreeSet, num::NonZeroU32, sync::Arc, thread};

use harness::Query;
use model::{Millis, Timestamp, format_duration};

use super::{DAY, HOUR, candidate::RunningSystem};
use crate::{
    bench::kubernetes::{
        cluster::Cluster,
        grafana::{Cache, LoadTime, load},
        report::Costs,
        trial::{Trial, median},
        view::View,
        workload::Dashboard,
    },
    print_line,
};

/// The seconds between two refreshes.
const REFRESH_SECONDS: i64 = 30;

/// A dashboard over one range of time.
pub(super) struct Screen<'t> {
    pub(super) name: String,
    dashboard: &'t Dashboard,
    cluster: Cluster,
    view: View,
    /// The time of the last refresh.
    end: Timestamp,
}

impl Screen<'_> {
    /// Returns the queries of the refresh that `n_later` others follow.
    pub(super) fn queries(&self, n_later: u32) -> anyhow::Result<Vec<Query>> {
        let end = self.end - Millis::from_seconds(REFRESH_SECONDS * i64::from(n_later));
        self.dashboard
            .queries(self.cluster, self.end, self.view, end)
    }
}

/// Returns each dashboard over each range that fits into `age`. Their last steps precede `end`.
pub(super) fn screens<'t>(
    trial: &Trial<'t>,
    age: Millis,
    scrape_interval: Millis,
    end: Timestamp,
) -> Vec<Screen<'t>> {
    let mut screens = Vec::new();
    for span in BTreeSet::from([HOUR, DAY.min(age), age]) {
        screens.extend(trial.workload.dashboards.iter().map(|dashboard| Screen {
            name: format!("{} over {}", dashboard.name, format_duration(span)),
            dashboard,
            cluster: trial.cluster,
            view: View {
                span,
                scrape_interval,
            },
            end: (end - Millis::new(1)).floor(scrape_interval),
        }));
    }
    screens
}

/// Returns the median times of each screen in each system. If a query fails, it prints the error and leaves these figures out.
pub(super) async fn measure(
    systems: &[RunningSystem],
    screens: &[Screen<'_>],
    repeat: NonZeroU32,
) -> Vec<Costs> {
    let mut costs = vec![Costs::new(); systems.len()];
    for screen in screens {
        for (system, costs) in systems.iter().zip(&mut costs) {
            match measure_screen(system, screen, repeat.get()).await {
                Ok(more) => costs.extend(more),
                Err(error) => print_line(&format!(
                    "{} fails in {}: {error:#}",
                    screen.name, system.receiver.name
                )),
            }
        }
    }
    costs
}

async fn measure_screen(
    system: &RunningSystem,
    screen: &Screen<'_>,
    n: u32,
) -> anyhow::Result<Costs> {
    // Loads the screen at each of the times that `refreshes` name, the earliest first.
    let median_of = async |refreshes: std::ops::Range<u32>, cache: Cache| {
        let mut times = Vec::new();
        for n_later in refreshes.rev() {
            times.push(load(&system.receiver, &screen.queries(n_later)?, cache).await?);
        }
        anyhow::Ok(LoadTime {
            cpu_millis: median(times.iter().map(|time| time.cpu_millis).collect()),
            wall_millis: median(times.iter().map(|time| time.wall_millis).collect()),
        })
    };
    median_of(2 * n..2 * n + 1, Cache::Used).await?;
    let first = median_of(0..n, Cache::Bypassed).await?;
    let refresh = median_of(n..2 * n, Cache::Used).await?;
    let _busy_loop = start_busy_loop();
    let busy = median_of(0..n, Cache::Used).await?;
    let figures = [
        ("load, CPU ms", first.cpu_millis),
        ("load, wall ms", first.wall_millis),
        ("refresh, CPU ms", refresh.cpu_millis),
        ("refresh beside a busy loop, CPU ms", busy.cpu_millis),
    ];
    Ok(figures
        .map(|(what, millis)| (format!("{}: {what}", screen.name), millis))
        .into())
}

/// Keeps a core busy until the result is dropped, so that some members of a cluster answer late.
fn start_busy_loop() -> Arc<()> {
    let guard = Arc::new(());
    let watched = Arc::downgrade(&guard);
    thread::spawn(move || while watched.strong_count() > 0 {});
    guard
}
