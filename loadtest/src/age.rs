//! Ageing: a cluster of real processes lives for some seconds of each day, and its clock skips the rest.
//!
//! ```text
//! each day: step the clock, replace a target, scrape, push, record, send ──> sometimes an event, then an audit
//! ```
//!
//! An audit compares all samples within the retention, and those sent by remote write, with what the exporter has served.
mod audit;
mod event;
mod installation;
mod levels;
mod outside;

use std::path::PathBuf;

use anyhow::Context as _;
use clap::ValueEnum as _;
use fastrand::Rng;
use tokio::time::Instant;

pub use self::event::Event;
use self::{installation::Installation, levels::Levels};
use crate::print_line;

/// In milliseconds, as all times of a run.
const HOUR: i64 = 3_600_000;
const DAY: i64 = 24 * HOUR;

/// The flags of `loadtest age`.
#[derive(Clone, Debug, clap::Args)]
pub struct Args {
    /// The binary; by default the one beside this program.
    #[arg(long)]
    pub pleiades: Option<PathBuf>,
    /// Begin with this binary of an earlier release, and upgrade before the first event.
    #[arg(long)]
    pub from: Option<PathBuf>,
    /// Decides the order of the events, their victims and the errors of the clock.
    #[arg(long, default_value_t = 0)]
    pub seed: u64,
    /// How many days pass.
    #[arg(long, default_value_t = 400)]
    pub days: u32,
    /// The retention in days.
    #[arg(long, default_value_t = 35)]
    pub retention: u32,
    /// Keep all days in an archive, whose bucket is slow and fails now and then. Audits then cover all days.
    #[arg(long, conflicts_with = "from")]
    pub archive: bool,
    /// The events, which are spread over the days in this order. By default each kind once, in random order.
    #[arg(long, value_delimiter = ',')]
    pub events: Vec<Event>,
}

/// Runs the days, and prints a line for each event.
///
/// # Errors
/// The first sample that is wrong or missing, a warning, or a resource that grows. The directory of the cluster then stays.
pub async fn run(args: Args) -> anyhow::Result<()> {
    let dir = tempfile::Builder::new().prefix("pleiades-age").tempdir()?;
    let lived = async { live(&mut Installation::start(dir.path(), &args).await?, &args).await };
    lived.await.with_context(|| {
        format!(
            "the seed {} has failed; see the logs in {}",
            args.seed,
            dir.keep().display()
        )
    })
}

async fn live(installation: &mut Installation, args: &Args) -> anyhow::Result<()> {
    let (mut rng, mut events, began) = (
        Rng::with_seed(args.seed),
        args.events.clone(),
        Instant::now(),
    );
    if events.is_empty() {
        events = Event::value_variants().to_vec();
        events.retain(|event| args.archive || *event != Event::BucketAway);
        rng.shuffle(&mut events);
    }
    let (n_parts, mut levels) = (events.len() as i64 + 1, Levels::default());
    for (event, part) in events.into_iter().map(Some).chain([None]).zip(1..) {
        while installation.age() < i64::from(args.days) * DAY * part / n_parts {
            installation.next_day(&mut rng).await?;
        }
        if part == 1 && args.from.is_some() {
            installation.upgrade().await?;
        }
        if installation.age() > installation.retention {
            levels.measure(installation).await?;
        }
        let (day, name) = (
            installation.age() / DAY,
            event.map_or("the end".to_owned(), |event| format!("{event:?}")),
        );
        let checked = async {
            if let Some(event) = event {
                event.happen(installation, &mut rng).await?;
            }
            installation.work().await?;
            installation.wait_for_repair().await?;
            audit::run(installation).await
        };
        let tally = checked
            .await
            .with_context(|| format!("day {day}, {name}"))?;
        print_line(&format!(
            "{:5} s, day {day:3}, {name}: {tally}",
            began.elapsed().as_secs()
        ));
    }
    audit::check_expiry(installation).await?;
    print_line(&levels.table().to_string());
    levels.check()
}
