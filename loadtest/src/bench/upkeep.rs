//! Measures the time and the memory that one large target costs its ingesters in the background.
//!
//! ```text
//! a day of scrapes ─> a second copy ─> sealing beside a lost disk ─> a lost disk after sealing ─> a scale-in
//! ```
//!
//! The ingester that scraped the day loses its disk twice, and then leaves. So the last answers come from copies of copies.
mod target;

use std::{
    fs,
    path::{Path, PathBuf},
    time::{Duration, Instant},
};

use anyhow::{Context as _, bail, ensure};
use harness::{Cluster, Wait, equal, write_request};
use model::{Labels, METRIC_NAME, Millis, Timestamp, format_duration};
use serde_json::json;
use tokio::time::sleep;

use self::target::Target;
use crate::{
    duration,
    fleet::{Churn, Fleet, Shape},
    now, print_line,
    table::{Table, format_number},
    usage::{Usage, reset_peak},
};

const HOUR: Millis = Millis::from_seconds(3600);
const DAY: Millis = Millis::from_seconds(86_400);
const MIB: f64 = (1 << 20) as f64;
/// The ingester that a scale-in removes.
const LAST: &str = "ingester-2";
const PATIENCE: Wait = Wait::at_most(Duration::from_secs(7200)).every(Duration::from_secs(1));
/// The time between two pushes, which show whether writes wait.
const PUSH_PAUSE: Duration = Duration::from_millis(250);
/// The series whose samples are compared after each step.
const CHECKED: [&str; 3] = [
    "app_http_requests_total",
    "app_http_request_duration_seconds_bucket",
    "app_http_entries",
];

/// Arguments of `bench upkeep`.
#[derive(Clone, Debug, clap::Args)]
pub struct Args {
    /// The number of series on the page. Half of them are replaced twice a day.
    #[arg(long, default_value_t = 300_000, value_parser = clap::value_parser!(u32).range(1000..))]
    series: u32,
    /// The scrape interval, from 5s to 1m.
    #[arg(long, default_value = "30s", value_parser = duration)]
    interval: Millis,
    /// The memory limit of each ingester in MiB. The default is that of deploy/base.
    #[arg(long, default_value_t = 1536)]
    memory_limit: u32,
    /// The pleiades binary. The default is the one in the directory of this program.
    #[arg(long)]
    pleiades: Option<PathBuf>,
    /// Keep the data and the logs, and print where they are.
    #[arg(long)]
    keep: bool,
}

/// A cluster with the large target.
struct Trial<'t> {
    args: &'t Args,
    cluster: Cluster,
    target: Target,
    dir: &'t Path,
    midnight: Timestamp,
}

/// What one step has cost.
struct StepCosts {
    name: &'static str,
    time: Duration,
    /// That of the ingester with the highest one.
    peak_mebibytes: f64,
    slowest_push: Duration,
}

pub(super) async fn run(args: Args) -> anyhow::Result<()> {
    ensure!(
        (5.0..=60.0).contains(&args.interval.as_seconds()),
        "--interval must be from 5s to 1m"
    );
    let mut work = tempfile::tempdir().context("create the working directory")?;
    work.disable_cleanup(args.keep);
    if args.keep {
        print_line(&format!("the data stays in {}", work.path().display()));
    }
    let steps = Trial::start(&args, work.path()).await?.run().await?;
    let mut table = Table::new(["", "s", "peak of an ingester, MiB", "slowest push, ms"]);
    for step in &steps {
        let push_millis = step.slowest_push.as_secs_f64() * 1e3;
        let figures = [step.time.as_secs_f64(), step.peak_mebibytes, push_millis];
        table.push(
            [step.name.to_owned()]
                .into_iter()
                .chain(figures.map(format_number)),
        );
    }
    print_line(&table.to_string());
    let limit = f64::from(args.memory_limit);
    match steps.iter().find(|step| step.peak_mebibytes > limit) {
        Some(step) => bail!("{} took more memory than the limit", step.name),
        None => Ok(()),
    }
}

impl<'t> Trial<'t> {
    async fn start(args: &'t Args, dir: &'t Path) -> anyhow::Result<Self> {
        let fleet = Fleet::new(Shape {
            seed: 0,
            targets: 1,
            series: args.series as usize,
            churn: Churn {
                fraction: 0.5,
                every: Millis::from_seconds(12 * 3600),
            },
            explicit_grid: None,
        });
        let midnight = now().floor(DAY);
        let target = Target::start(fleet, args.interval, midnight, dir).await?;
        fs::write(dir.join("prometheus.yml"), "")?;
        let limit = format!("--ingester-arg=--memory.limit={}MiB", args.memory_limit);
        let flags = [
            "--discoverers=1",
            "--ingesters=3",
            "--rulers=0",
            "--replication-factor=1",
            "--querier-arg=--web.enable-lifecycle",
            "--querier-arg=--web.enable-remote-write-receiver",
            &limit,
        ];
        let binary = crate::pleiades_binary(args.pleiades.as_deref())?;
        let cluster = Cluster::start(target.timeline.clock.command(binary), dir, &flags).await?;
        Ok(Self {
            args,
            cluster,
            target,
            dir,
            midnight,
        })
    }

    async fn run(self) -> anyhow::Result<Vec<StepCosts>> {
        self.place_target().await?;
        let scrapes = self.scrape_until(self.midnight + DAY + HOUR);
        let mut steps = vec![self.measure("25 hours of scrapes", scrapes).await?];
        let expected = self.checksums().await?;
        let mut step = async |name, work: futures::future::LocalBoxFuture<'_, _>| {
            steps.push(self.measure(name, work).await?);
            equal(&self.checksums().await?, &expected)
                .with_context(|| format!("compare the samples after {name}"))
        };
        step(
            "a second copy",
            Box::pin(self.scale("--replication-factor=2")),
        )
        .await?;
        self.replace_disk().await?;
        step("sealing beside a lost disk", Box::pin(self.seal())).await?;
        self.replace_disk().await?;
        step(
            "a lost disk after sealing",
            Box::pin(self.wait_for_repair()),
        )
        .await?;
        step("a scale-in", Box::pin(self.scale("--ingesters=2"))).await?;
        Ok(steps)
    }

    /// Tries names for the target until [`LAST`] gets it.
    async fn place_target(&self) -> anyhow::Result<()> {
        let ingester = self.cluster.member(LAST)?.api();
        for number in 0..100 {
            let labels = json!({"instance": format!("10.0.0.{number}:8443"), "container": "kube-state-metrics", "endpoint": "https-main", "service": "kube-state-metrics"});
            let config = json!({
                "global": {"scrape_interval": format_duration(self.args.interval)},
                "scrape_configs": [{"job_name": "large", "static_configs": [{"targets": [self.target.address], "labels": labels}]}],
            });
            let file = self.dir.join("prometheus.yml");
            fs::write(file.with_extension("new"), config.to_string())?;
            fs::rename(file.with_extension("new"), file)?;
            self.cluster.api().post("/-/reload").await?;
            sleep(Duration::from_secs(3)).await;
            if ingester.metric("pleiades_ingester_targets").await? == 1
                && self.cluster.n_copies().await? == 1
            {
                return Ok(());
            }
        }
        bail!("{LAST} gets no target")
    }

    async fn scrape_until(&self, end: Timestamp) -> anyhow::Result<()> {
        let timeline = &self.target.timeline;
        timeline.hurry_until(end);
        let has_passed = async || {
            ensure!(timeline.now() >= end, "it is {}", timeline.now());
            Ok(())
        };
        PATIENCE.until("the scrapes have ended", has_passed).await
    }

    async fn scale(&self, flag: &str) -> anyhow::Result<()> {
        self.cluster.local(&["scale", flag]).await?;
        self.wait_for_repair().await
    }

    async fn replace_disk(&self) -> anyhow::Result<()> {
        self.cluster.local(&["kill", LAST]).await?;
        fs::remove_dir_all(self.cluster.data(LAST))?;
        self.cluster.local(&["start", LAST]).await.map(drop)
    }

    /// Sets the clock to the time at which the day is due, and waits until all ingesters have the day, and have sealed it.
    async fn seal(&self) -> anyhow::Result<()> {
        let timeline = &self.target.timeline;
        timeline.skip_to(self.midnight + DAY + HOUR + HOUR)?;
        self.wait_for_repair().await?;
        // A few rows beside a copied volume are sealed only after two hours.
        timeline.skip_to(timeline.now() + HOUR + HOUR)?;
        for ingester in self.cluster.members_of("ingester")? {
            let api = ingester.api();
            // The gauge can lag behind by two rounds of maintenance.
            let stays_sealed = async || {
                for _ in 0..12 {
                    let n_days = api.metric("pleiades_ingester_unsealed_days").await?;
                    ensure!(n_days == 0, "{} has an unsealed day", ingester.id);
                    sleep(Duration::from_secs(1)).await;
                }
                Ok(())
            };
            PATIENCE.until("the day is sealed", stays_sealed).await?;
        }
        Ok(())
    }

    /// Waits until no ingester has lacked samples for longer than it takes to notice that.
    async fn wait_for_repair(&self) -> anyhow::Result<()> {
        let stays_repaired = async || {
            for _ in 0..5 {
                sleep(Duration::from_secs(1)).await;
                self.cluster.is_repaired().await?;
            }
            Ok(())
        };
        PATIENCE.until("all is copied", stays_repaired).await
    }

    /// Returns the numbers and the sums of some of the day's samples. Fails if a scrape is missing.
    async fn checksums(&self) -> anyhow::Result<Vec<String>> {
        // The first minutes pass before the target is placed.
        let window = DAY - HOUR;
        let (api, at) = (self.cluster.api(), (self.midnight + DAY).as_seconds());
        let total = async |function: &str, metric: &str| {
            let text = format!("sum({function}({metric}[{}]))", format_duration(window));
            let result = api.query(&text, Some(at)).await?;
            let value = result.first().and_then(|series| series.samples.first());
            anyhow::Ok(value.with_context(|| format!("{text} is empty"))?.1.clone())
        };
        let n_slots = window.as_millis() / self.args.interval.as_millis();
        let n_scrapes: i64 = total("sum_over_time", "up").await?.parse()?;
        ensure!(
            (n_scrapes - n_slots).abs() <= 1,
            "{n_scrapes} of {n_slots} scrapes are stored"
        );
        let mut sums = Vec::new();
        for metric in CHECKED {
            sums.push(total("count_over_time", metric).await?);
            sums.push(total("sum_over_time", metric).await?);
        }
        Ok(sums)
    }

    /// Does `work`, and meanwhile pushes samples to all ingesters.
    async fn measure(
        &self,
        name: &'static str,
        work: impl Future<Output = anyhow::Result<()>>,
    ) -> anyhow::Result<StepCosts> {
        print_line(&format!("{name} …"));
        let mut ingesters = self.cluster.members_of("ingester")?;
        ingesters.retain(harness::Member::is_running);
        ingesters
            .iter()
            .try_for_each(|member| reset_peak(member.pid))?;
        let (begun, mut peak, mut slowest_push) = (Instant::now(), 0, Duration::ZERO);
        let watch = async {
            loop {
                // An ingester that has left has no usage.
                let usages = ingesters
                    .iter()
                    .filter_map(|member| Usage::of(member.pid).ok());
                peak = usages.fold(peak, |peak, usage| peak.max(usage.peak_rss_bytes));
                slowest_push = slowest_push.max(self.push().await?);
                sleep(PUSH_PAUSE).await;
            }
        };
        let outcome: anyhow::Result<()> = tokio::select! {
            outcome = work => outcome,
            outcome = watch => outcome,
        };
        outcome.with_context(|| format!("measure {name}"))?;
        let costs = StepCosts {
            name,
            time: begun.elapsed(),
            peak_mebibytes: peak as f64 / MIB,
            slowest_push,
        };
        print_line(&format!(
            "  {:.0?}, {:.0} MiB, {slowest_push:.0?}",
            costs.time, costs.peak_mebibytes
        ));
        Ok(costs)
    }

    /// Returns how long the cluster takes to accept a sample for each ingester, including repeats.
    async fn push(&self) -> anyhow::Result<Duration> {
        let (api, begun) = (self.cluster.api(), Instant::now());
        let at = self.target.timeline.now().as_millis();
        let labels = |instance: u32| {
            Labels::from_pairs([(METRIC_NAME, "pushed"), ("instance", &instance.to_string())])
        };
        let request = write_request((0..20).map(|instance| (labels(instance), [(at, 1.0)])));
        let write = async || api.write(request.clone()).await.map(drop);
        Wait::default().until("a push is accepted", write).await?;
        Ok(begun.elapsed())
    }
}
