//! Times the dashboards over an hour, a day and the whole age: their first load, and their refreshes.
use std::{collections::BTreeSet, num::NonZeroU32, ops::Range, sync::Arc, thread};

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

/// Returns the median times of each screen in each system, and the peak of its memory meanwhile.
/// If a query fails, it prints the error and leaves these figures out.
pub(super) async fn measure(
    systems: &[RunningSystem],
    screens: &[Screen<'_>],
    repeat: NonZeroU32,
) -> anyhow::Result<Vec<Costs>> {
    let n = repeat.get();
    let mut costs = vec![Costs::new(); systems.len()];
    for system in systems {
        system.receiver.reset_peak()?;
    }
    for screen in screens {
        in_turns(systems, screen, 2 * n..2 * n + 1, Cache::Used).await?;
        let first = in_turns(systems, screen, 0..n, Cache::Bypassed).await?;
        let refresh = in_turns(systems, screen, n..2 * n, Cache::Used).await?;
        let _busy_loop = start_busy_loop();
        let busy = in_turns(systems, screen, 0..n, Cache::Used).await?;
        for (i, costs) in costs.iter_mut().enumerate() {
            let cpu = |time: LoadTime| time.cpu_millis;
            let figures = [
                ("load, CPU ms", first[i].map(cpu)),
                ("load, wall ms", first[i].map(|time| time.wall_millis)),
                ("refresh, CPU ms", refresh[i].map(cpu)),
                ("refresh beside a busy loop, CPU ms", busy[i].map(cpu)),
            ];
            for (what, millis) in figures {
                costs.extend(millis.map(|millis| (format!("{}: {what}", screen.name), millis)));
            }
        }
    }
    for (system, costs) in systems.iter().zip(&mut costs) {
        costs.push(("peak memory, MiB".to_owned(), system.peak_mebibytes()?));
    }
    Ok(costs)
}

/// Loads the screen once for each of `refreshes`, oldest first. Returns each system's median times, or `None` if one of its loads failed.
///
/// The systems take turns after each load, because the speed of a virtual machine drifts within minutes.
async fn in_turns(
    systems: &[RunningSystem],
    screen: &Screen<'_>,
    refreshes: Range<u32>,
    cache: Cache,
) -> anyhow::Result<Vec<Option<LoadTime>>> {
    let mut times = vec![Vec::new(); systems.len()];
    for n_later in refreshes.clone().rev() {
        let queries = screen.queries(n_later)?;
        for (system, times) in systems.iter().zip(&mut times) {
            match load(&system.receiver, &queries, cache).await {
                Ok(time) => times.push(time),
                Err(error) => print_line(&format!(
                    "{} fails in {}: {error:#}",
                    screen.name, system.receiver.name
                )),
            }
        }
    }
    let medians = times.iter().map(|times| {
        (times.len() == refreshes.len()).then(|| LoadTime {
            cpu_millis: median(times.iter().map(|time| time.cpu_millis).collect()),
            wall_millis: median(times.iter().map(|time| time.wall_millis).collect()),
        })
    });
    Ok(medians.collect())
}

/// Keeps a core busy until the result is dropped, so that some members of a cluster answer late.
fn start_busy_loop() -> Arc<()> {
    let guard = Arc::new(());
    let watched = Arc::downgrade(&guard);
    thread::spawn(move || while watched.strong_count() > 0 {});
    guard
}
