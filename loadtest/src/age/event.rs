//! The accidents and chores of a year.
use std::{collections::BTreeSet, fs, time::Duration};

use anyhow::Context as _;
use fastrand::Rng;
use harness::{Cluster, Process, ServerCommand, TIMEOUT, Wait, command, equal, free_address, run};
use tokio::time::sleep;

use super::{
    DAY, HOUR, audit,
    installation::{BUCKET_FAILS_EVERY, Installation, PUSHED},
};

/// How long a mistake lasts. Ingesters apply their retention twice in this time.
const MISTAKE: Duration = Duration::from_secs(11);

/// Something that must neither lose a sample nor cause a warning.
#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
pub enum Event {
    /// The retention is 30 minutes for some seconds.
    Typo,
    /// All clocks are some hours ahead for some seconds.
    Ahead,
    /// All clocks are some hours behind for some seconds.
    Behind,
    /// The cluster boots with clocks that are two months ahead, and again with the right time.
    WrongBoot,
    /// The cluster is off for 60 hours, and one ingester boots long after the others.
    Weekend,
    /// An ingester is killed, and the others must have everything.
    Crash,
    /// Two ingesters lose their disks, one after the other.
    LostDisks,
    /// An ingester joins, and leaves a day later.
    Scale,
    /// The pushed samples of some days are deleted.
    Delete,
    /// The disk of an ingester is replaced by a backup of the day before.
    Restore,
    /// The leader restarts at an address that nobody knows, and stays there for a day.
    NewAddress,
    /// `pleiades all` opens the snapshot of an ingester with the default retention.
    Snapshot,
    /// With --archive: the bucket is away for two days more than the retention.
    BucketAway,
}

impl Event {
    pub(super) async fn happen(
        self,
        installation: &mut Installation,
        rng: &mut Rng,
    ) -> anyhow::Result<()> {
        let first = rng.usize(..3);
        let [victim, second] =
            [first, (first + 1) % 3].map(|ordinal| format!("ingester-{ordinal}"));
        installation.wait_for_repair().await?;
        match self {
            Self::Typo => {
                installation.set_retention(HOUR / 2).await?;
                sleep(MISTAKE).await;
                installation.set_retention(installation.retention).await
            }
            Self::Ahead | Self::Behind => {
                let error =
                    rng.i64(1800..20 * 3600) * if self == Self::Ahead { 1000 } else { -1000 };
                installation.step_clock(error)?;
                sleep(MISTAKE).await;
                installation.step_clock(-error)
            }
            Self::WrongBoot => {
                reboot(installation, 60 * DAY).await?;
                reboot(installation, -60 * DAY).await
            }
            Self::Weekend => reboot(installation, 60 * HOUR).await,
            Self::Crash => {
                installation.cluster.local(&["kill", &victim]).await?;
                audit::stored(installation, installation.reach())
                    .await
                    .with_context(|| format!("without {victim}"))?;
                installation.cluster.start_member(&victim, TIMEOUT).await
            }
            Self::LostDisks => {
                for id in [victim, second] {
                    lose_disk(&installation.cluster, &id).await?;
                    installation.cluster.start_member(&id, TIMEOUT).await?;
                    installation.wait_for_repair().await?;
                }
                Ok(())
            }
            Self::Scale => {
                installation
                    .cluster
                    .local(&["scale", "--ingesters=4"])
                    .await?;
                installation.next_day(rng).await?;
                installation
                    .cluster
                    .local(&["scale", "--ingesters=3"])
                    .await
                    .map(drop)
            }
            Self::Delete => {
                let [start, end] = [5 * DAY, DAY].map(|age| (installation.now() - age) / 1000);
                installation
                    .pushes
                    .retain(|at| !(start * 1000..=end * 1000).contains(at));
                let path = format!(
                    "/api/v1/admin/tsdb/delete_series?match[]={PUSHED}&start={start}&end={end}"
                );
                installation.cluster.api().post(&path).await.map(drop)
            }
            Self::BucketAway => lose_bucket(installation, rng).await,
            Self::NewAddress => move_leader(installation, rng).await,
            Self::Snapshot => open_snapshot(installation, &victim).await,
            Self::Restore => {
                let (data, backup) = (
                    installation.cluster.data(&victim),
                    installation.dir.join("backup"),
                );
                installation.cluster.local(&["stop", &victim]).await?;
                run(command("cp").arg("-a").arg(&data).arg(&backup)).await?;
                installation.cluster.start_member(&victim, TIMEOUT).await?;
                installation.next_day(rng).await?;
                installation.wait_for_repair().await?;
                lose_disk(&installation.cluster, &victim).await?;
                fs::rename(backup, data)?;
                installation.cluster.start_member(&victim, TIMEOUT).await
            }
        }
    }
}

/// Checks each day that the samples within the retention answer without the bucket.
async fn lose_bucket(installation: &mut Installation, rng: &mut Rng) -> anyhow::Result<()> {
    let fail_every = |installation: &Installation, n| {
        let bucket = installation.bucket.as_ref();
        bucket
            .map(|bucket| bucket.fail_every(n))
            .context("the event needs --archive")
    };
    fail_every(installation, 1)?;
    for _ in 0..installation.retention / DAY + 2 {
        installation.next_day(rng).await?;
        audit::stored(installation, installation.retention - HOUR)
            .await
            .context("without the bucket")?;
    }
    fail_every(installation, BUCKET_FAILS_EVERY)?;
    let api = installation.cluster.api();
    let is_noticed = async || {
        equal(
            api.data("/api/v1/status/archive").await?["errors"].take(),
            serde_json::json!([]),
        )
    };
    Wait::default()
        .until("the ingesters reach the bucket again", is_noticed)
        .await
}

async fn move_leader(installation: &mut Installation, rng: &mut Rng) -> anyhow::Result<()> {
    let cluster = &installation.cluster;
    let leader = cluster.member(&cluster.ring(&[]).await?.leader)?;
    let line = fs::read_to_string(format!("/proc/{}/cmdline", leader.pid))?;
    let flags = line.split_terminator('\0').skip(1);
    let mut command = installation.command();
    command.args(flags.filter(|flag| !flag.starts_with("--grpc.")));
    command.arg(format!("--grpc.listen-address={}", free_address()));
    command.arg(format!("--grpc.advertise-address={}", leader.grpc));
    cluster.local(&["kill", &leader.id]).await?;
    let moved = Process::start(&mut command, &installation.dir.join("moved.log"))?;
    // Leases would have ended by then.
    sleep(2 * MISTAKE).await;
    installation.next_day(rng).await?;
    moved.kill().await?;
    installation.cluster.start_member(&leader.id, TIMEOUT).await
}

/// Checks that a snapshot of the ingester `id` keeps the pushes of all days.
async fn open_snapshot(installation: &Installation, id: &str) -> anyhow::Result<()> {
    let cluster = &installation.cluster;
    let answer = cluster.api().post("/api/v1/admin/tsdb/snapshot").await?;
    let answer: serde_json::Value = serde_json::from_slice(&answer)?;
    let name = answer["data"]["name"]
        .as_str()
        .context("the snapshot has no name")?;
    let [data, config] = [name, "empty.yml"].map(|name| installation.dir.join(name));
    fs::write(&config, "")?;
    fs::create_dir(&data)?;
    let snapshot = cluster.data(id).join("snapshots").join(name);
    run(command("cp")
        .arg("-r")
        .arg(snapshot)
        .arg(data.join("ingester")))
    .await?;
    let (process, api) = ServerCommand::pleiades(installation.command(), &config, &data)
        .start()
        .await?;
    sleep(MISTAKE).await;
    let all = api.query(&format!("{PUSHED}[10y]"), None).await?;
    let samples = all.iter().flat_map(|series| &series.samples);
    let times = BTreeSet::from_iter(samples.map(|(seconds, _)| (seconds * 1000.0).round() as i64));
    let since = installation.now() - installation.retention;
    let lost = installation
        .pushes
        .iter()
        .find(|at| **at > since && !times.contains(at));
    equal(lost, None).context("the snapshot lacks a push")?;
    process.stop().await
}

async fn lose_disk(cluster: &Cluster, id: &str) -> anyhow::Result<()> {
    cluster.local(&["kill", id]).await?;
    Ok(fs::remove_dir_all(cluster.data(id))?)
}

/// Stops all members, steps the clock, and starts them. Each start waits for some time, so that the last ingester comes late.
async fn reboot(installation: &mut Installation, step: i64) -> anyhow::Result<()> {
    let mut members = installation.cluster.members()?;
    members.retain(harness::Member::is_running);
    for member in members.iter().rev() {
        installation.cluster.local(&["stop", &member.id]).await?;
    }
    installation.step_clock(step)?;
    for member in &members {
        installation.cluster.local(&["start", &member.id]).await?;
    }
    for member in &members {
        installation
            .cluster
            .wait_until_ready(&member.id, TIMEOUT)
            .await?;
    }
    Ok(())
}
