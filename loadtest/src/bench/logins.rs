//! Measures many senders, each with a password and a team of its own, beside one that sends the same requests.
use std::{
    fs,
    path::{Path, PathBuf},
    time::Duration,
};

use anyhow::ensure;
use base64::{Engine as _, prelude::BASE64_STANDARD};
use futures::future::try_join_all;
use harness::{Api, Process, write_request};
use http::Method;
use model::Labels;
use tokio::time::{Instant, sleep};

use super::system::{Installation, System};
use crate::{
    now, print_line,
    table::{Table, format_number},
    usage::Usage,
};

/// The cost of bcrypt that the guides recommend.
const COST: u32 = 10;
/// A sender with a wrong password has this many connections …
const N_WRONG: usize = 10;
/// … and pauses this long on each.
const WRONG_PAUSE: Duration = Duration::from_millis(100);

/// Arguments of `bench logins`.
#[derive(Clone, Debug, clap::Args)]
pub struct Args {
    /// The number of senders.
    #[arg(long, default_value_t = 1000)]
    senders: usize,
    /// The series in each request.
    #[arg(long, default_value_t = 100)]
    series: usize,
    /// How often each sender pushes in each setting, after it has logged in.
    #[arg(long, default_value_t = 10)]
    rounds: usize,
    /// The pleiades binary. The default is the one in the directory of this program.
    #[arg(long)]
    pleiades: Option<PathBuf>,
}

struct Server {
    process: Process,
    api: Api,
    senders: Vec<Api>,
}

/// Who else sends.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Beside {
    Nobody,
    WrongPassword,
    /// Another wrong password in each request, so that each needs a check.
    Guesses,
}

pub(super) async fn run(args: Args) -> anyhow::Result<()> {
    ensure!(
        args.senders * args.rounds > 0,
        "--senders and --rounds must be above 0"
    );
    let (installed, work) = (
        Installation::find(System::Pleiades, args.pleiades.as_deref()).await?,
        tempfile::tempdir()?,
    );
    let one = Server::start(&installed, &work.path().join("one"), &[".+".to_owned()]).await?;
    let many = Server::start(
        &installed,
        &work.path().join("many"),
        &Vec::from_iter((0..args.senders).map(|n| n.to_string())),
    )
    .await?;
    for server in [&one, &many] {
        server.round(&args).await?;
    }
    let (mut table, n_senders) = (
        Table::new(["", "CPU ms / request", "median ms", "99th percentile ms"]),
        format!("{} senders", args.senders),
    );
    let comparisons: [&[_]; 2] = [
        &[
            ("one sender", &one, Beside::Nobody),
            (&*n_senders, &many, Beside::Nobody),
        ],
        &[
            ("those again", &many, Beside::Nobody),
            ("beside a wrong password", &many, Beside::WrongPassword),
            ("beside ever new wrong ones", &many, Beside::Guesses),
        ],
    ];
    for settings in comparisons {
        let mut measured = vec![(0.0, Vec::new()); settings.len()];
        // Taking turns spreads the noise of the machine over all.
        for _ in 0..args.rounds {
            for ((_, server, beside), (cpu_seconds, seconds)) in settings.iter().zip(&mut measured)
            {
                let before = server.cpu_seconds()?;
                tokio::select! {
                    biased;
                    more = server.round(&args) => seconds.extend(more?),
                    failed = try_join_all((0..N_WRONG).map(|_| server.send_wrong(*beside))), if *beside != Beside::Nobody => drop(failed?),
                }
                sleep(2 * WRONG_PAUSE).await;
                *cpu_seconds += server.cpu_seconds()? - before;
            }
        }
        for ((name, ..), (cpu_seconds, mut seconds)) in settings.iter().zip(measured) {
            seconds.sort_by(f64::total_cmp);
            let figures = [
                cpu_seconds / seconds.len() as f64,
                seconds[seconds.len() / 2],
                seconds[seconds.len() * 99 / 100],
            ];
            table.push(
                std::iter::once((*name).to_owned())
                    .chain(figures.map(|seconds| format_number(seconds * 1e3))),
            );
        }
    }
    print_line(&table.to_string());
    Ok(())
}

impl Server {
    /// Starts a server with a user and a team for each pattern of the label `cluster`.
    async fn start(
        installed: &Installation,
        dir: &Path,
        patterns: &[String],
    ) -> anyhow::Result<Self> {
        let (mut teams, mut users) = (
            "limits: {series: 10000000}\nteams:\n".to_owned(),
            "basic_auth_users:\n".to_owned(),
        );
        for (n, pattern) in patterns.iter().enumerate() {
            teams += &format!(
                "  team-{n}: {{labels: {{cluster: '{pattern}'}}, write: [user:sender-{n}]}}\n"
            );
            users += &format!(
                "  sender-{n}: {}\n",
                bcrypt::hash(format!("secret-{n}"), COST)?
            );
        }
        let folder = installed.prepare(dir, "")?;
        let mut command = installed
            .command(&folder)
            .flags(["--web.enable-remote-write-receiver"]);
        for (flag, text) in [("teams.file", teams), ("web.config.file", users)] {
            fs::write(folder.join(flag), text)?;
            command = command.flags([format!("--{flag}={}", folder.join(flag).display())]);
        }
        let (process, api) = command.start().await?;
        let senders = (0..patterns.len())
            .map(|n| login(&api, &format!("sender-{n}:secret-{n}")))
            .collect();
        Ok(Self {
            process,
            api,
            senders,
        })
    }

    fn cpu_seconds(&self) -> anyhow::Result<f64> {
        Ok(Usage::of(self.process.pid())?.cpu_seconds)
    }

    /// Pushes the series of each cluster once, and returns the seconds of each request.
    async fn round(&self, args: &Args) -> anyhow::Result<Vec<f64>> {
        let mut seconds = Vec::new();
        for (cluster, sender) in (0..args.senders).zip(self.senders.iter().cycle()) {
            let (cluster, sample) = (cluster.to_string(), [(now().as_millis(), 1.0)]);
            let labels = |n: usize| {
                Labels::from_pairs([
                    ("__name__", "level"),
                    ("cluster", &cluster),
                    ("instance", &cluster),
                    ("n", &n.to_string()),
                ])
            };
            let request = write_request((0..args.series).map(|n| (labels(n), sample)));
            let begun = Instant::now();
            sender.write(request).await?;
            seconds.push(begun.elapsed().as_secs_f64());
        }
        Ok(seconds)
    }

    /// Returns only if a wrong password is not refused.
    async fn send_wrong(&self, beside: Beside) -> anyhow::Result<()> {
        loop {
            let guess = if beside == Beside::Guesses {
                fastrand::u64(..)
            } else {
                0
            };
            let (status, _) = login(&self.api, &format!("sender-0:wrong-{guess}"))
                .send(Method::POST, "/api/v1/write")
                .await?;
            ensure!(status == 401, "a wrong password got status {status}");
            sleep(WRONG_PAUSE).await;
        }
    }
}

fn login(api: &Api, credentials: &str) -> Api {
    api.with_header(
        "authorization",
        &format!("Basic {}", BASE64_STANDARD.encode(credentials)),
    )
}
