//! Measures a cluster that has a history, so that the windows of rules and dashboards are full.
//!
//! ```text
//! history ─> blocks or remote write ─> restart ─> settle     one system at a time
//!         ─> the samples since then ─> scrapes and rules     all systems together
//!         ─> dashboards                                      without scrapes and rules
//!         ─> the same over imported history ─> comparison
//! ```
//!
//! VictoriaMetrics has no ruler. It gets generated samples for the time in which the others scrape.
mod block;
mod bystander;
mod candidate;
mod comparison;
mod dashboards;
mod delivery;
mod history;
mod live;
mod loading;
mod recorded;
mod scraped;

use std::{num::NonZeroU32, path::Path};

use anyhow::{Context as _, ensure};
use futures::future::try_join_all;
use model::{Millis, Timestamp};

use self::{
    candidate::Candidate,
    comparison::Comparison,
    delivery::{Delivery, Route},
    history::History,
    loading::Loading,
};
use super::{report::table, trial::Trial};
use crate::{
    bench::{
        server::Server,
        system::{Installation, System},
    },
    duration, now, print_line,
};

const HOUR: Millis = Millis::from_seconds(3600);
const DAY: Millis = Millis::from_seconds(86_400);

/// The arguments of `bench kubernetes` that concern the history.
#[derive(Clone, Debug, clap::Args)]
pub(super) struct AgeArgs {
    /// Give the cluster this much history, at least 1h. Values and cAdvisor's timestamps then have jitter.
    #[arg(long, value_parser = duration)]
    pub(super) age: Option<Millis>,
    /// How the systems get the history. VictoriaMetrics always gets it by remote write.
    #[arg(long, value_enum, default_value = "scraped", requires = "age")]
    history: Route,
    /// The interval between the samples of the history, from 1s to 5m. The default is --interval.
    #[arg(long, value_parser = duration, requires = "age")]
    history_interval: Option<Millis>,
    /// How long a system must be idle until its work on the history counts as done. Sealing begins after up to 15s.
    #[arg(long, default_value = "20s", value_parser = duration, requires = "age")]
    settle: Millis,
    /// The number of times that each dashboard is loaded and refreshed over each range.
    #[arg(long, default_value = "3", requires = "age")]
    repeat: NonZeroU32,
}

/// Prints a table for each phase, and fails if results differ from those of Prometheus.
pub(super) async fn run(
    age: Millis,
    args: &AgeArgs,
    trial: &Trial<'_>,
    servers: &[Server],
    pleiades: &Installation,
    work: &Path,
) -> anyhow::Result<()> {
    let interval = args.history_interval.unwrap_or(trial.interval.into());
    ensure!(age >= HOUR, "--age must be at least 1h");
    ensure!(
        (1.0..=300.0).contains(&interval.as_seconds()),
        "--history-interval must be from 1s to 5m"
    );
    let recorded = recorded::probe(trial, interval, pleiades, work).await;
    let history = History {
        cluster: trial.cluster,
        interval,
        recorded: recorded.context("find the recorded series")?,
    };
    let delivery = Delivery {
        history: &history,
        route: args.history,
        pleiades,
        work,
    };
    let end = now().floor(Millis::from_seconds(1));
    let loading = Loading::prepare(&delivery, end - age..end, args.settle.to_std())?;
    let (mut candidates, mut costs) = (Vec::new(), Vec::new());
    for server in servers {
        print_line(&format!("{server} loads the history …"));
        let candidate = candidates.push_mut(Candidate::new(server, age, work)?);
        let loaded = loading.measure(candidate, trial).await;
        costs.push(loaded.with_context(|| format!("load the history into {server}"))?);
    }
    print_line(&table(servers, &costs).to_string());

    // Scraped rows can be added only while Pleiades is stopped. So all systems lack the time that their start takes.
    let until = if args.history == Route::Scraped {
        now()
    } else {
        Timestamp::MAX
    };
    let mut systems = Vec::new();
    for candidate in &candidates {
        loading.write_scraped(candidate, end..until)?;
        let system = systems.push_mut(candidate.start().await?);
        print_line(&format!(
            "{} at {} …",
            candidate.server,
            system.receiver.client.url()
        ));
        loading.check(&system.receiver).await?;
    }
    try_join_all(
        systems
            .iter()
            .map(|system| system.receiver.wait_until_settled(args.settle.to_std())),
    )
    .await?;
    let (costs, live_end) = live::measure(trial, &delivery, &systems, end, until).await?;
    print_line(&table(servers, &costs).to_string());

    let current = dashboards::screens(trial, age, interval, live_end);
    let costs = dashboards::measure(&systems, &current, args.repeat).await?;
    print_line(&table(servers, &costs).to_string());

    let past = dashboards::screens(trial, age, interval, end);
    let is_single = |server: &Server| matches!(server, Server::Single(installed) if installed.system == System::Pleiades);
    if args.history == Route::Scraped
        && let Some(single) = servers.iter().position(is_single)
    {
        let candidate = Candidate::new(&servers[single], age, work)?;
        let pair = [
            systems.remove(single),
            loading.import_into(&candidate).await?,
        ];
        let costs = dashboards::measure(&pair, &past, args.repeat).await?;
        print_line(&table(&["scraped history", "imported history"], &costs).to_string());
        systems.extend(pair);
    }
    Comparison::of(&systems, &past).await?.report()
}
