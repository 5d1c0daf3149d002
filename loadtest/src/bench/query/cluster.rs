//! Measures queries in a cluster: beside one process, with a slow or paused ingester, and from the cache.
use std::{
    convert::Infallible,
    time::{Duration, Instant},
};

use anyhow::{Context as _, ensure};
use harness::Member;
use model::{Millis, Timestamp};
use rustix::process::Signal;
use tokio::time::sleep;

use super::{
    Args, Measurement, measure_in_turns,
    queries::{QUERIES, dashboard},
};
use crate::{
    bench::{
        receiver::{NO_TARGETS, Receiver},
        system::{Installation, System},
    },
    compare::verdict,
    print_line,
    table::{Table, format_number, with_ratio},
};

/// The number of queries for each state of an ingester.
const N_DISTURBED: usize = 200;

pub(super) async fn run(args: Args) -> anyhow::Result<()> {
    let pleiades = Installation::find(System::Pleiades, args.systems.pleiades.as_deref()).await?;
    let work = args.systems.work_dir()?;
    let config = if args.scrape {
        &args.dataset.serve().await?
    } else {
        NO_TARGETS
    };
    let mut systems = vec![
        Receiver::start_cluster(&pleiades, work.path(), config, &[]).await?,
        Receiver::start_with(&pleiades, work.path(), config, &[]).await?,
    ];
    let end = if args.scrape {
        args.dataset.wait_for_scrapes(&systems).await?
    } else {
        for other in args
            .systems
            .find()
            .await?
            .iter()
            .filter(|one| one.system != System::Pleiades)
        {
            systems.push(Receiver::start_with(other, work.path(), config, &[]).await?);
        }
        let end = args.dataset.fill(Millis::ZERO, &systems).await?.end;
        print_line(&dashboards(&systems, end).await?.to_string());
        end
    };
    print_line(
        &strategies(&args, &systems[1], &systems[0], end)
            .await?
            .to_string(),
    );
    print_line(&disturbances(&systems[0], end).await?.to_string());
    Ok(())
}

/// Measures each query in one process, and in the cluster with and without pushdown.
async fn strategies(
    args: &Args,
    single: &Receiver,
    cluster: &Receiver,
    end: Timestamp,
) -> anyhow::Result<Table> {
    let mut table = Table::new([
        "query",
        "one process, ms",
        "pushdown, ms",
        "all replicas, ms",
        "pushdown, kB",
        "all replicas, kB",
        "results",
    ]);
    for query in QUERIES
        .iter()
        .filter(|query| query.name.contains(&args.only))
    {
        // A query that names a strategy does not use the cache.
        let path = |strategy| format!("{}&strategy={strategy}", query.path_and_query(end));
        let requests = [
            (single, path("pushdown")),
            (cluster, path("pushdown")),
            (cluster, path("all-replicas")),
        ];
        let (answers, measured) = measure_in_turns(&requests, args.repeat).await?;
        let [alone, pushed, raw] = [0, 1, 2].map(|i| measured[i].quantile(0.5));
        table.push([
            query.name.to_owned(),
            format_number(alone),
            with_ratio(pushed, alone),
            with_ratio(raw, alone),
            kilobytes(cluster, &requests[1].1).await?,
            kilobytes(cluster, &requests[2].1).await?,
            verdict(&answers[1], &answers[2]),
        ]);
    }
    Ok(table)
}

/// Returns how much the ingesters send for a query.
async fn kilobytes(cluster: &Receiver, path: &str) -> anyhow::Result<String> {
    let answer = cluster.client.get(&format!("{path}&explain=true")).await?;
    let Some(ingesters) = answer["data"]["explanation"]["ingesters"].as_array() else {
        return Ok("-".to_owned());
    };
    let bytes = ingesters
        .iter()
        .filter_map(|ingester| ingester["bytes"].as_f64());
    Ok(format_number(bytes.sum::<f64>() / 1e3))
}

/// Loads a dashboard panel by panel: for the first time, again, and one step later.
async fn dashboards(systems: &[Receiver], end: Timestamp) -> anyhow::Result<Table> {
    let mut table = Table::new([
        "20 panels of 6 h",
        "first load, ms",
        "second load, ms",
        "one step later, ms",
    ]);
    for system in systems {
        let load = async |age| {
            let started = Instant::now();
            for path in dashboard(end - Millis::from_seconds(age)) {
                system.client.body(&path).await?;
            }
            anyhow::Ok(format_number(started.elapsed().as_secs_f64() * 1e3))
        };
        table.push([
            system.name.clone(),
            load(60).await?,
            load(60).await?,
            load(0).await?,
        ]);
    }
    Ok(table)
}

/// Repeats an aggregation while one ingester runs all the time, a tenth of the time, and not at all.
async fn disturbances(cluster: &Receiver, end: Timestamp) -> anyhow::Result<Table> {
    let members = cluster.processes.cluster().context("it is no cluster")?;
    let ingester = members.member("ingester-0")?;
    let path = QUERIES[1].path_and_query(end);
    let mut table = Table::new(["one ingester is", "p50 ms", "p99 ms", "slowest, ms"]);
    for (state, stopped) in [
        ("healthy", None),
        ("slowed tenfold", Some(Duration::from_millis(45))),
        ("paused", Some(Duration::MAX)),
    ] {
        let measured = tokio::select! {
            biased;
            never = throttle(&ingester, stopped) => match never {},
            measured = repeat(cluster, &path) => measured,
        };
        ingester.signal(Signal::CONT);
        let measured = measured.with_context(|| format!("query while an ingester is {state}"))?;
        let [median, high, slowest] = [0.5, 0.99, 1.0].map(|q| format_number(measured.quantile(q)));
        table.push([state.to_owned(), median, high, slowest]);
    }
    Ok(table)
}

/// Stops a process again and again for the time `stopped`, and lets it run for a ninth of that in between.
async fn throttle(ingester: &Member, stopped: Option<Duration>) -> Infallible {
    let Some(stopped) = stopped else {
        return std::future::pending().await;
    };
    loop {
        ingester.signal(Signal::STOP);
        sleep(stopped).await;
        ingester.signal(Signal::CONT);
        sleep(stopped / 9).await;
    }
}

/// Measures a query, all of whose answers must be complete.
async fn repeat(cluster: &Receiver, path: &str) -> anyhow::Result<Measurement> {
    let (mut times, before) = (Vec::new(), cluster.cpu_seconds()?);
    for _ in 0..N_DISTURBED {
        let started = Instant::now();
        let answer = cluster.client.get(path).await?;
        times.push(started.elapsed());
        ensure!(
            answer["status"] == "success" && answer["warnings"].is_null(),
            "the answer is incomplete: {answer}"
        );
    }
    times.sort();
    Ok(Measurement {
        times,
        cpu_seconds: cluster.cpu_seconds()? - before,
    })
}
