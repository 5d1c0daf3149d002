//! Measures what teams cost, beside a Pleiades without them that has the same samples, and how well they keep a flood from others.
use std::{
    fs,
    path::PathBuf,
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicU64, Ordering::Relaxed},
    },
    time::Duration,
};

use anyhow::ensure;
use futures::future::{join, join_all};
use harness::{Api, Process, Query, write_request};
use http::Method;
use model::{Labels, Millis};
use tokio::time::{Instant, sleep};

use super::system::{Installation, System};
use crate::{
    duration, now, print_line,
    series::noise,
    table::{Table, format_number},
};

/// The hash of the password `secret`.
const HASH: &str = "$2b$04$IeYTW95H38sQ55i1fBljqujdBOjynFxZ5sJJ9tzg/UFn2mIvArw52";
const SHOP: &str = "Basic c2hvcDpzZWNyZXQ=";
const FLOOD: &str = "Basic Zmxvb2Q6c2VjcmV0";
const ROOT: &str = "Basic cm9vdDpzZWNyZXQ=";
const N_SHOP_SERIES: u64 = 1000;
const INTERVAL: i64 = 30;
const HISTORY: i64 = 3 * 3600;
const N_DASHBOARDS: usize = 300;
/// The panels. Without teams, `SCOPE` stands for the matcher of the namespace.
const DASHBOARD: [&str; 4] = [
    "sum by (instance) (rate(work_total{SCOPE}[5m]))",
    "topk(5, rate(work_total{SCOPE}[5m]))",
    "rate(work_total{instance='7',SCOPE}[5m])",
    "count(work_total{SCOPE})",
];
const SMALL_QUERY: &str = "sum(rate(work_total{instance='7'}[5m]))";
const LARGE_QUERY: &str = "quantile(0.9, stddev_over_time(work_total[30m]))";

/// Arguments of `bench teams`.
#[derive(Clone, Debug, clap::Args)]
pub struct Args {
    /// The series with which the flooding team begins. Its limit is twice that.
    #[arg(long, default_value_t = 20_000)]
    series: u64,
    /// The number of large queries that it sends at once.
    #[arg(long, default_value_t = 32)]
    clients: usize,
    /// The limit `running_queries` of each team.
    #[arg(long, default_value_t = 1)]
    running_queries: u64,
    /// How long the flood lasts.
    #[arg(long, default_value = "60s", value_parser = duration)]
    duration: Millis,
    /// The pleiades binary. The default is the one in the directory of this program.
    #[arg(long)]
    pleiades: Option<PathBuf>,
}

pub(super) async fn run(args: Args) -> anyhow::Result<()> {
    let installed = Installation::find(System::Pleiades, args.pleiades.as_deref()).await?;
    let (work, end) = (tempfile::tempdir()?, now().as_millis() / 1000);
    let (without, plain) = start(&installed, work.path().join("plain"), None).await?;
    let (_with, api) = start(&installed, work.path().join("teams"), Some(&args)).await?;
    let [root, shop, flood] =
        [ROOT, SHOP, FLOOD].map(|login| api.with_header("authorization", login));
    for server in [&plain, &root] {
        push_history(server, &args, end).await?;
    }
    sleep(Duration::from_secs(15)).await;

    let mut seconds = [Vec::new(), Vec::new()];
    for round in 0..N_DASHBOARDS {
        // Taking turns spreads the noise of the machine over both.
        for index in [round % 2, 1 - round % 2] {
            let (api, scope) = [(&plain, "namespace='shop'"), (&shop, "")][index];
            let begun = Instant::now();
            for text in DASHBOARD {
                api.body(&graph(&text.replace("SCOPE", scope), end, round as u64))
                    .await?;
            }
            seconds[index].push(begun.elapsed().as_secs_f64());
        }
    }
    without.stop().await?;
    let mut table = Table::new(["", "median ms", "95th percentile ms"]);
    let mut add = |name: &str, mut seconds: Vec<f64>| {
        seconds.sort_by(f64::total_cmp);
        let millis =
            [50, 95].map(|percent| format_number(seconds[seconds.len() * percent / 100] * 1e3));
        table.push(std::iter::once(name.to_owned()).chain(millis));
    };
    let [of_plain, of_teams] = seconds;
    add("dashboard without teams", of_plain);
    add("dashboard with a password and a team", of_teams);

    let (n_sent, is_over) = (AtomicU64::new(0), Arc::<AtomicBool>::default());
    add(
        "small query alone",
        work_on(&shop, end, Duration::from_secs(15), &n_sent).await?,
    );
    let beside = async {
        let seconds = work_on(&shop, end, args.duration.to_std(), &n_sent).await;
        is_over.store(true, Relaxed);
        seconds
    };
    let (url, n_clients, stop) = (api.url().to_owned(), args.clients, Arc::clone(&is_over));
    let flooding = tokio::task::spawn_blocking(move || send_flood(&url, end, n_clients, &stop));
    let (seconds, sent) = join(beside, flooding).await;
    add("small query beside the flood", seconds?);
    print_line(&table.to_string());

    let (n_queries, n_offered) = sent??;
    let n_admitted = flood.value("count(count_over_time(new[1h]))").await?;
    let (n_sent, n_stored) = (
        n_sent.into_inner(),
        shop.value("sum(count_over_time(live[1h]))").await?,
    );
    let n_evaluated = root.metric_sum("prometheus_rule_evaluations_total").await?;
    let n_missed = root
        .metric_sum("prometheus_rule_group_iterations_missed_total")
        .await?;
    let n_failed = root
        .metric_sum("prometheus_rule_evaluation_failures_total")
        .await?;
    print_line(&format!(
        "flood: {n_queries} large queries answered, {n_admitted} of {n_offered} new series admitted\n\
         other team: {n_stored} of {n_sent} samples stored\nrules: {n_evaluated} evaluations, {n_missed} missed, {n_failed} failed"
    ));
    ensure!(
        n_stored == n_sent as f64 && n_evaluated > 0.0 && n_missed + n_failed == 0.0,
        "the flood has harmed others"
    );
    Ok(())
}

/// Starts a server in `dir`, which has teams if there are `args` for them.
async fn start(
    installed: &Installation,
    dir: PathBuf,
    args: Option<&Args>,
) -> anyhow::Result<(Process, Api)> {
    let folder = installed.prepare(&dir, "rule_files: [rules.yml]")?;
    let rule =
        "{record: 'namespace:work:rate5m', expr: 'sum by (namespace) (rate(work_total[5m]))'}";
    fs::write(
        folder.join("rules.yml"),
        format!("groups: [{{name: work, interval: 2s, rules: [{rule}]}}]"),
    )?;
    let mut command = installed
        .command(&folder)
        .flags(["--web.enable-remote-write-receiver"]);
    if let Some(args) = args {
        let team = |name| {
            format!(
                "{name}: {{labels: {{namespace: {name}}}, read: [user:{name}], write: [user:{name}]}}"
            )
        };
        let limits = format!(
            "{{series: {}, running_queries: {}}}",
            2 * args.series,
            args.running_queries
        );
        let teams = format!(
            "admins: [user:root]\nlimits: {limits}\nteams: {{{}}}",
            ["shop", "flood"].map(team).join(", ")
        );
        let users = format!("basic_auth_users: {{root: {HASH}, shop: {HASH}, flood: {HASH}}}");
        for (flag, text) in [("teams.file", teams), ("web.config.file", users)] {
            fs::write(folder.join(flag), text)?;
            command = command.flags([format!("--{flag}={}", folder.join(flag).display())]);
        }
    }
    command.start().await
}

fn labels(name: &str, namespace: &str, number: u64) -> Labels {
    let (instance, route) = ((number / 10).to_string(), (number % 10).to_string());
    Labels::from_pairs([
        ("__name__", name),
        ("namespace", namespace),
        ("job", namespace),
        ("instance", &instance),
        ("route", &route),
    ])
}

async fn push_history(api: &Api, args: &Args, end: i64) -> anyhow::Result<()> {
    let series = Vec::from_iter(
        (0..N_SHOP_SERIES)
            .map(|i| ("shop", i))
            .chain((0..args.series).map(|i| ("flood", i))),
    );
    for from in (end - HISTORY..end).step_by(1800) {
        for some in series.chunks(1000) {
            let some = some.iter().map(|&(namespace, i)| {
                let times = (from..from + 1800).step_by(INTERVAL as usize);
                let samples = times.map(move |at| {
                    (
                        at * 1000,
                        (at - end + HISTORY) as f64 + (20.0 * noise(i, at as f64)).floor(),
                    )
                });
                (labels("work_total", namespace, i), samples)
            });
            api.write(write_request(some)).await?;
        }
    }
    Ok(())
}

/// Returns a query over two hours that no other `number` shares its steps with, so that the cache cannot answer it.
fn graph(text: &str, end: i64, number: u64) -> String {
    let query = Query {
        text: text.to_owned(),
        end: end as f64 - number as f64 / 1000.0,
        range: Some((Millis::from_seconds(7200), Millis::from_seconds(60))),
    };
    query.path_and_query()
}

/// Pushes the series of a quiet team each second and asks small queries, for some time. Returns the seconds of each query.
async fn work_on(
    api: &Api,
    end: i64,
    time: Duration,
    n_sent: &AtomicU64,
) -> anyhow::Result<Vec<f64>> {
    let until = Instant::now() + time;
    let push = async {
        while Instant::now() < until {
            let sample = [(now().as_millis(), 1.0)];
            api.write(write_request(
                (0..N_SHOP_SERIES).map(|i| (labels("live", "shop", i), sample)),
            ))
            .await?;
            n_sent.fetch_add(N_SHOP_SERIES, Relaxed);
            sleep(Duration::from_secs(1)).await;
        }
        anyhow::Ok(())
    };
    let ask = async {
        let mut seconds = Vec::new();
        while Instant::now() < until {
            let begun = Instant::now();
            api.body(&graph(SMALL_QUERY, end, seconds.len() as u64))
                .await?;
            seconds.push(begun.elapsed().as_secs_f64());
            sleep(Duration::from_millis(50)).await;
        }
        Ok(seconds)
    };
    let (pushed, seconds) = join(push, ask).await;
    pushed.and(seconds)
}

/// Returns the numbers of answered queries and offered series. Blocks: with a thread and connections of its own, building
/// these requests does not count as the latency of others.
fn send_flood(
    url: &str,
    end: i64,
    n_clients: usize,
    is_over: &AtomicBool,
) -> anyhow::Result<(u64, u64)> {
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build()?;
    runtime.block_on(async {
        let api = Api::from_url(url).with_header("authorization", FLOOD);
        let queries = (0..n_clients).map(|client| flood_queries(&api, end, client, is_over));
        let (n_queries, n_offered) = join(join_all(queries), flood_series(&api, is_over)).await;
        Ok((
            n_queries.into_iter().sum::<anyhow::Result<_>>()?,
            n_offered?,
        ))
    })
}

/// Returns the number of queries that were answered.
async fn flood_queries(
    api: &Api,
    end: i64,
    client: usize,
    is_over: &AtomicBool,
) -> anyhow::Result<u64> {
    let mut n_answered = 0;
    while !is_over.load(Relaxed) {
        let path = graph(LARGE_QUERY, end, client as u64 * 1000 + n_answered) + "&timeout=20s";
        n_answered += u64::from(api.send(Method::GET, &path).await?.0 == 200);
    }
    Ok(n_answered)
}

/// Offers new series as fast as one sender can, and returns their number.
async fn flood_series(api: &Api, is_over: &AtomicBool) -> anyhow::Result<u64> {
    let mut n_offered = 0;
    while !is_over.load(Relaxed) {
        let (numbers, sample) = (n_offered..n_offered + 2000, [(now().as_millis(), 1.0)]);
        n_offered = numbers.end;
        let request = write_request(numbers.map(|i| (labels("new", "flood", i), sample)));
        api.exchange(Method::POST, "/api/v1/write", &[], request)
            .await?;
    }
    Ok(n_offered)
}
