//! Faults of the machine of one ingester: a full disk, and a clock that jumps.
use std::{
    fs, io, iter,
    path::{Path, PathBuf},
    time::Duration,
};

use anyhow::{Context as _, ensure};
use harness::{Cluster, Process, write_request};
use model::Labels;
use rustix::fs::{FallocateFlags, fallocate};
use tokio::time::{Instant, sleep};

use super::{POLL, victim::Victim};
use crate::now;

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

/// Restarts the ingester [`FAULTY`] with a disk and a clock of its own.
pub(super) async fn isolate(cluster: &Cluster, victim: &mut Victim) -> anyhow::Result<Process> {
    let member = victim.members.iter_mut().find(|member| member.id == FAULTY);
    let member = member.context("find the ingester")?;
    let line = fs::read_to_string(format!("/proc/{}/cmdline", member.pid))?;
    cluster.local(&["stop", FAULTY]).await?;
    let mut command = victim.clock.command("unshare");
    command.args(["--map-root-user", "--mount", "sh", "-c", ON_SMALL_DISK]);
    command
        .arg(cluster.data(FAULTY))
        .args(line.split_terminator('\0'));
    let mut process = Process::start(&mut command, &cluster.log(FAULTY))?;
    member.pid = process.pid();
    let is_ready = async || member.api().body("/-/ready").await;
    process.wait_until(POLL, "it is ready", is_ready).await?;
    Ok(process)
}

/// Fills the disk of the ingester for a while.
pub(super) async fn fill_disk(cluster: &Victim) -> anyhow::Result<String> {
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
pub(super) async fn jump_clock(cluster: &Victim) -> anyhow::Result<String> {
    let shift = |days: i64| move || cluster.clock.set_offset(days * 86_400);
    observe(cluster, shift(40), shift(0), "time has jumped ahead").await
}

/// Begins and ends a fault, which must be logged as `expected`. Pushes and a rule must not notice it.
async fn observe(
    cluster: &Victim,
    begin: impl FnOnce() -> io::Result<()>,
    end: impl FnOnce() -> io::Result<()>,
    expected: &str,
) -> anyhow::Result<String> {
    let rules = "groups: [{name: a, rules: [{record: evaluated_at, expr: up * 0 + time()}]}]";
    fs::write(cluster.dir.join("rules.yml"), rules)?;
    let observing = async {
        POLL.until("the rule records", async || check_rule(cluster).await)
            .await?;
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
async fn write_for(cluster: &Victim, duration: Duration) -> anyhow::Result<()> {
    let labels = |i: usize| {
        Labels::from_pairs([
            ("__name__", "pushed_at".to_owned()),
            ("instance", i.to_string()),
        ])
    };
    let all: Vec<_> = (0..SERIES).map(labels).collect();
    let (client, end) = (cluster.client(), Instant::now() + duration);
    while Instant::now() < end {
        let (at, started) = (now(), Instant::now());
        let sample = iter::once((at.as_millis(), at.as_seconds()));
        let request = write_request(all.iter().map(|labels| (labels.clone(), sample.clone())));
        client.write(request).await.context("push")?;
        let took = started.elapsed();
        ensure!(took <= MAX_DELAY, "a push took {took:?}");
        let count = format!("count(pushed_at == {})", at.as_seconds());
        let n_stored = client
            .find_value(&count, now().as_seconds())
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
async fn check_rule(cluster: &Victim) -> anyhow::Result<()> {
    let (client, query) = (cluster.client(), "time() - min(evaluated_at)");
    let age = client.find_value(query, now().as_seconds()).await?;
    let age = age.context("the rule has no result")?;
    let max_age = (RULE_INTERVAL + MAX_DELAY).as_secs_f64();
    ensure!(age <= max_age, "the result of the rule is {age:.1} s old");
    Ok(())
}
