//! Measures the backtest of a rule over counters with noise and rare bursts. Peers have none, so they only evaluate its query at the same steps.
use std::path::Path;

use anyhow::ensure;
use harness::{Api, write_request};
use model::{Labels, Millis};
use serde_json::Value;
use tokio::{
    process::Command,
    time::{Instant, sleep},
};

use super::{
    SystemArgs, history, measure_each,
    receiver::Receiver,
    server::Server,
    system::{Installation, System},
    system_table,
};
use crate::{
    duration, now, print_line,
    series::noise,
    table::{Costs, with_ratios},
};

const QUERY: &str = "rate(errors_total[5m]) > 2";
const INTERVAL: i64 = 30;
const DAY: i64 = 86_400;
/// The history is pushed in parts of this many seconds.
const PART: i64 = 3600;

/// Arguments of `bench backtest`.
#[derive(Clone, Debug, clap::Args)]
pub struct Args {
    /// The length of the history.
    #[arg(long, default_value_t = 30)]
    days: i64,
    /// The number of series, of which each instance has ten.
    #[arg(long, default_value_t = 1000)]
    series: u64,
    /// How long each system may work on the history before the queries.
    #[arg(long, default_value = "30s", value_parser = duration)]
    settle: Millis,
    /// Also move the sliders in Chromium. Needs the root of the repository as the directory.
    #[arg(long)]
    browser: bool,
    #[command(flatten)]
    systems: SystemArgs,
}

pub(super) async fn run(args: Args) -> anyhow::Result<()> {
    let (work, all) = (args.systems.work_dir()?, args.systems.find().await?);
    let measured = measure_each(&all, async |one| measure(one, &args, work.path()).await).await?;
    print_line(&system_table(&all, &measured, |one| with_ratios(one, &measured[0])).to_string());
    Ok(())
}

async fn push(receiver: &Receiver, n_series: u64, start: i64, end: i64) -> anyhow::Result<()> {
    let labels = |i: u64| {
        Labels::from_pairs([
            ("__name__", "errors_total"),
            ("job", "shop"),
            ("instance", &(i / 10).to_string()),
            ("route", &(i % 10).to_string()),
        ])
    };
    let mut totals: Vec<_> = (0..n_series).map(|i| (i, 0.0)).collect();
    for from in (start..end).step_by(PART as usize) {
        for some in totals.chunks_mut(250) {
            let series = some.iter_mut().map(|(i, total)| {
                let i = *i;
                let samples = (from..from + PART)
                    .step_by(INTERVAL as usize)
                    .map(move |at| {
                        // One in 2,000 quarters of an hour has ten times the errors.
                        let is_burst = noise(i, at as f64 / 900.0) < 1.0 / 2000.0;
                        let n_errors = (30.0 * noise(i, at as f64)).floor();
                        *total += if is_burst { 10.0 * n_errors } else { n_errors };
                        (at * 1000, *total)
                    });
                (labels(i), samples)
            });
            receiver.send(write_request(series)).await?;
        }
    }
    Ok(())
}

/// Returns the data at `path`, and the seconds that it took.
async fn timed(client: &Api, path: &str) -> anyhow::Result<(Value, f64)> {
    let begun = Instant::now();
    let mut answer = client.get(path).await?;
    ensure!(answer["status"] == "success", "{answer}");
    Ok((answer["data"].take(), begun.elapsed().as_secs_f64()))
}

async fn measure(installed: &Installation, args: &Args, work: &Path) -> anyhow::Result<Costs> {
    let (receiver, end) = (
        history::server::start(&Server::Single(installed.clone()), work).await?,
        now().as_millis() / 1000 / PART * PART,
    );
    let (client, start) = (&receiver.client, end - args.days * DAY);
    push(&receiver, args.series, start, end).await?;
    sleep(args.settle.to_std()).await;
    receiver.wait_until_idle().await?;
    let (encoded, mut seconds) = (
        |text: &str| String::from_iter(form_urlencoded::byte_serialize(text.as_bytes())),
        0.0,
    );
    if installed.system == System::Pleiades {
        let rule = encoded(&format!(
            "{{name: bench, interval: {INTERVAL}s, rules: [{{alert: Errors, expr: '{QUERY}', for: 5m}}]}}"
        ));
        let answer;
        (answer, seconds) = timed(
            client,
            &format!("/api/v1/rules/backtest?start={start}&end={end}&rules%5B%5D={rule}"),
        )
        .await?;
        ensure!(
            answer["rules"][0]["count"].as_u64() > Some(0),
            "the rule has not fired: {answer}"
        );
        print_line(&format!("{} firings", answer["rules"][0]["count"]));
        if args.browser {
            let page = format!(
                "{}/alerts?days={}&until={end}&rule={rule}",
                client.url(),
                args.days
            );
            ensure!(
                Command::new("node")
                    .args(["ui/tools/sliders.mjs", &page])
                    .status()
                    .await?
                    .success(),
                "the browser has failed"
            );
        }
    } else {
        for from in (start..end).step_by(DAY as usize) {
            seconds += timed(
                client,
                &format!(
                    "/api/v1/query_range?start={from}&end={}&step={INTERVAL}&query={}",
                    from + DAY - 1,
                    encoded(QUERY)
                ),
            )
            .await?
            .1;
        }
    }
    receiver.stop().await?;
    Ok(vec![("all evaluations, s", seconds)])
}
