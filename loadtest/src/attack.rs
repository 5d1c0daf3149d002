//! Attacks a local cluster under load and checks that only the attacker suffers.
//!
//! ```text
//! attacker (a thread of its own) - requests, pages, targets -> cluster <- health checks, dashboard queries - users
//!                                                                 └─ scrapes -> fleet (its own process)
//! ```
mod connections;
mod kind;
mod machine;
mod report;
mod requests;
mod servers;
mod users;
mod victim;

use std::{path::PathBuf, sync::Arc, thread, time::Duration};

use anyhow::Context as _;
use clap::ValueEnum as _;
use harness::{Cluster, Wait};
use model::Millis;
use tokio::{
    sync::oneshot,
    time::{Instant, sleep, timeout},
};

use self::{kind::Attack, report::Report, users::Users, victim::Victim};
use crate::{duration, fleet_process::FleetProcess, pleiades_binary, print_line, shutdown_signal};

/// How long an attack may go on without an error, and how long the cluster may take to start.
const TIMEOUT: Duration = Duration::from_secs(90);
/// Waits for the effect of an attack, rarely enough not to add to its load.
const POLL: Wait = Wait::at_most(TIMEOUT).every(Duration::from_millis(200));
/// How long the load runs before it is measured. Queries are slower until the history has been flushed.
const WARM_UP: Duration = Duration::from_secs(30);
/// The time between the error of an attack and its repetition.
const PAUSE: Duration = Duration::from_millis(500);

/// Arguments of `attack`.
#[derive(Clone, Debug, clap::Args)]
pub struct Args {
    /// The attacks, in this order. The default is all of them.
    #[arg(long, value_enum, value_delimiter = ',')]
    attacks: Vec<Attack>,
    /// How long each attack is repeated. The load alone is measured for four times as long.
    #[arg(long, default_value = "4s", value_parser = duration)]
    duration: Millis,
    /// The number of series that are scraped every five seconds. A tenth as many have an hour of history.
    #[arg(long, default_value_t = 50_000)]
    series: usize,
    /// The pleiades binary. The default is the one in the directory of this program.
    #[arg(long)]
    pleiades: Option<PathBuf>,
    /// An empty directory for data and logs, which are kept. The default is a temporary directory.
    #[arg(long)]
    work_dir: Option<PathBuf>,
}

/// Runs the attacks and prints a table. Returns true if all of them failed and harmed nobody.
///
/// # Errors
/// If the cluster cannot be started or observed.
pub async fn run(args: Args) -> anyhow::Result<bool> {
    // A signal during the start is handled after it, so that no member is left running.
    let interrupted = tokio::spawn(shutdown_signal());
    connections::raise_file_limit()?;
    let temporary = tempfile::tempdir().context("create the working directory")?;
    let dir = std::path::absolute(args.work_dir.as_deref().unwrap_or(temporary.path()))?;
    std::fs::create_dir_all(&dir).with_context(|| format!("create {}", dir.display()))?;
    let binary = pleiades_binary(args.pleiades.as_deref())?;
    let flags = [
        format!("--targets={}", users::TARGETS),
        format!("--series={}", args.series / users::TARGETS),
    ];
    let fleet = FleetProcess::start(&flags, &dir).await?;
    let (cluster, victim) = Victim::start(&binary, &fleet.targets, &dir).await?;
    let result = tokio::select! {
        result = attack_all(&args, &cluster, victim) => result,
        _ = interrupted => Ok(false),
    };
    cluster.stop().await?;
    fleet.stop().await?;
    result
}

async fn attack_all(args: &Args, cluster: &Cluster, mut victim: Victim) -> anyhow::Result<bool> {
    let _faulty = machine::isolate(cluster, &mut victim)
        .await
        .context("restart an ingester in a user namespace")?;
    let cluster = Arc::new(victim);
    let users = Users::prepare(&cluster, args.series / 10).await?;
    let duration = args.duration.to_std();
    users.measure(sleep(WARM_UP)).await?;
    let ((), baseline) = users.measure(sleep(4 * duration)).await?;
    let mut report = Report::new(baseline);
    let attacks = match &args.attacks[..] {
        [] => Attack::value_variants(),
        chosen => chosen,
    };
    for attack in attacks {
        print_line(&format!("{attack} …"));
        let attacking = repeat(*attack, Arc::clone(&cluster), duration);
        let (rejection, measurement) = users.measure(attacking).await?;
        report.add(&attack.to_string(), rejection, &measurement);
    }
    print_line(&format!("\n{report}"));
    Ok(report.is_success())
}

/// Repeats `attack` for `duration` on another thread, where its work delays no measurement. Returns its last rejection.
async fn repeat(
    attack: Attack,
    cluster: Arc<Victim>,
    duration: Duration,
) -> anyhow::Result<String> {
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build()?;
    let (sender, result) = oneshot::channel();
    thread::spawn(move || {
        sender.send(runtime.block_on(async {
            let started = Instant::now();
            loop {
                let rejection = timeout(TIMEOUT, attack.run(&cluster)).await;
                let rejection =
                    rejection.with_context(|| format!("no error after {TIMEOUT:?}"))??;
                sleep(PAUSE).await;
                if started.elapsed() >= duration {
                    return Ok(rejection);
                }
            }
        }))
    });
    result.await?
}
