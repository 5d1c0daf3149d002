//! Faults of the machine of one ingester: a full disk, and a clock that jumps.
use std::{
    fs, io, iter,
    path::{Path, PathBuf},
    time::Duration,
};

use anyhow::{Context as _, ensure};
use rustix::{
    fs::{FallocateFlags, fallocate},
    process::{Pid, Signal, kill_process},
};
use tokio::{
    process::Command,
    time::{Instant, sleep},
};

use super::{cluster::Cluster, poll};
use crate::{api, local::Member, now, process::Process, remote_write};

/// The ingester with the faults.
pub(super) const FAULTY: &str = "ingester-2";
/// How long a fault lasts after it was reported, and how long the recovery is observed. This is longer than a lease.
const DURATION: Duration = Duration::from_secs(15);
/// How long a push may take, and how late the result of a rule may be.
const MAX_DELAY: Duration = Duration::from_secs(1);
/// The interval of the rule.
const RULE_INTERVAL: Duration = Duration::from_secs(1);
/// The number of series of a push. Each has an instance of its own, so that all ingesters store some.
const SERIES: usize = 20;
/// Copies the directory `$0` to a small file system that is mounted over it, and runs the other arguments.
const ON_SMALL_DISK: &str =
    r#"cd "$0" && mount -t tmpfs -o size=512m tmpfs "$0" && cp -a ./* "$0" && cd / && exec "$@""#;

/// Restarts `member` of the cluster in `dir` with a disk and a clock of its own.
pub(super) async fn isolate(
    binary: &Path,
    dir: &Path,
    member: &mut Member,
) -> anyhow::Result<Process> {
    fs::write(dir.join("clock.c"), include_str!("clock.c"))?;
    run(Command::new("cc")
        .args(["-shared", "-fPIC", "-oclock.so", "clock.c"])
        .current_dir(dir))
    .await?;
    let (data, line) = (
        dir.join("data"),
        fs::read_to_string(format!("/proc/{}/cmdline", member.pid))?,
    );
    run(Command::new(binary)
        .args(["local", "stop", &member.id, "--data-dir"])
        .arg(&data))
    .await?;
    let mut command = Command::new("unshare");
    command.args(["--map-root-user", "--mount", "sh", "-c", ON_SMALL_DISK]);
    command
        .arg(data.join(&member.id))
        .args(line.split_terminator('\0'));
    command.env("LD_PRELOAD", dir.join("clock.so"));
    let mut process = Process::start(command, &data.join(format!("{}.log", member.id)))?;
    member.pid = process.pid();
    while api::client(member.http)?.body("/-/ready").await.is_err() {
        process.check_running()?;
        sleep(Duration::from_millis(100)).await;
    }
    Ok(process)
}

async fn run(command: &mut Command) -> anyhow::Result<()> {
    let output = command.output().await;
    let command = command.as_std();
    let output = output.with_context(|| format!("run {command:?}"))?;
    let error = String::from_utf8_lossy(&output.stderr);
    ensure!(output.status.success(), "{command:?}: {error}");
    Ok(())
}

/// Fills the disk of the ingester for a while.
pub(super) async fn fill_disk(cluster: &Cluster) -> anyhow::Result<String> {
    let (pid, dir) = (cluster.member(FAULTY)?.pid, cluster.dir.display());
    let dir = PathBuf::from(format!("/proc/{pid}/root{dir}/data/{FAULTY}"));
    let filler = dir.join("filler");
    let fill = || {
        free_preallocated(&dir)?;
        match io::copy(&mut io::repeat(0), &mut fs::File::create(&filler)?) {
            Err(error) if error.kind() != io::ErrorKind::StorageFull => Err(error),
            _ => Ok(()),
        }
    };
    let free = || fs::remove_file(&filler);
    observe(cluster, fill, free, "No space left on device").await
}

/// Frees the space that RocksDB has allocated beyond the end of its logs in `dir`, which would last for many minutes.
fn free_preallocated(dir: &Path) -> io::Result<()> {
    /// More than is appended to a log meanwhile.
    const MARGIN: u64 = 256 << 10;
    for entry in fs::read_dir(dir)? {
        let path = entry?.path();
        if path.extension().is_some_and(|extension| extension == "log") {
            let file = fs::File::options().write(true).open(path)?;
            let flags = FallocateFlags::PUNCH_HOLE | FallocateFlags::KEEP_SIZE;
            fallocate(&file, flags, file.metadata()?.len() + MARGIN, 1 << 30)?;
        }
    }
    Ok(())
}

/// Sets the clock of the ingester 40 days ahead for a while.
pub(super) async fn jump_clock(cluster: &Cluster) -> anyhow::Result<String> {
    let pid = Pid::from_raw(cluster.member(FAULTY)?.pid.try_into()?);
    let pid = pid.context("process IDs are positive")?;
    let send = |signal| move || Ok(kill_process(pid, signal)?);
    observe(
        cluster,
        send(Signal::USR1),
        send(Signal::USR2),
        "time has jumped ahead",
    )
    .await
}

/// Begins and ends a fault, which must be logged as `expected`. Pushes and a rule must not notice it.
async fn observe(
    cluster: &Cluster,
    begin: impl FnOnce() -> io::Result<()>,
    end: impl FnOnce() -> io::Result<()>,
    expected: &str,
) -> anyhow::Result<String> {
    let rules = "groups: [{name: a, rules: [{record: evaluated_at, expr: up * 0 + time()}]}]";
    fs::write(cluster.dir.join("rules.yml"), rules)?;
    let observing = async {
        poll(async || Ok(check_rule(cluster).await.ok())).await?;
        let before = cluster.count_in_logs(expected)?;
        begin()?;
        let during = async {
            while cluster.count_in_logs(expected)? == before {
                write_for(cluster, RULE_INTERVAL).await?;
            }
            write_for(cluster, DURATION).await
        };
        let during = during.await;
        end()?;
        let after = write_for(cluster, DURATION).await;
        during.and(after.context("after the fault"))
    };
    cluster
        .with_config("rule_files: [rules.yml]", observing)
        .await?;
    Ok(format!("logged, `{expected}`"))
}

/// Pushes samples and checks the rule for `duration`. No push is repeated.
async fn write_for(cluster: &Cluster, duration: Duration) -> anyhow::Result<()> {
    let labels = |i: usize| {
        [
            ("__name__", "pushed_at".to_owned()),
            ("instance", i.to_string()),
        ]
    };
    let all: Vec<_> = (0..SERIES).map(labels).collect();
    let (client, end) = (cluster.client()?, Instant::now() + duration);
    while Instant::now() < end {
        let (at, started) = (now(), Instant::now());
        let sample = iter::once((at.as_millis(), at.as_seconds()));
        let request = remote_write::request(all.iter().map(|labels| (&labels[..], sample.clone())));
        client
            .write("/api/v1/write", request)
            .await
            .context("push")?;
        let took = started.elapsed();
        ensure!(took <= MAX_DELAY, "a push took {took:?}");
        let count = format!("count(pushed_at == {})", at.as_seconds());
        let n_stored = api::query_number(&client, &count, now().as_seconds())
            .await?
            .unwrap_or(0.0) as usize;
        ensure!(
            n_stored == SERIES,
            "{n_stored} of {SERIES} pushed samples were returned"
        );
        check_rule(cluster).await?;
        sleep(Duration::from_millis(200)).await;
    }
    Ok(())
}

/// Checks that all series of the rule are up to date.
async fn check_rule(cluster: &Cluster) -> anyhow::Result<()> {
    let (client, query) = (cluster.client()?, "time() - min(evaluated_at)");
    let age = api::query_number(&client, query, now().as_seconds()).await?;
    let age = age.context("the rule has no result")?;
    let max_age = (RULE_INTERVAL + MAX_DELAY).as_secs_f64();
    ensure!(age <= max_age, "the result of the rule is {age:.1} s old");
    Ok(())
}
