//! A server whose disk becomes full and is cleaned up later, on a small tmpfs.
use std::{
    fs::{self, File},
    io::Write as _,
    os::unix::fs::symlink,
    path::{Path, PathBuf},
};

use anyhow::ensure;
use harness::{Cluster, Member, Process, ServerCommand, TIMEOUT, Wait, command, equal, run, until};
use http::Method;
use rustix::process::Signal;
use tokio::process::Command;

use crate::support::{Pages, binary, now};

const N_TARGETS: usize = 10;
/// The number of failed appends to wait for. They take some seconds, in which syncs and maintenance fail too.
const N_FAILURES: u64 = 60;
const MOUNT: &str = "mount -t tmpfs -o size=96m tmpfs \"$1\"";

/// Returns a command that runs `script` in a new mount namespace, with `folder` as `$1`.
fn with_small_disk(folder: &Path, script: &str) -> Command {
    let mut unshare = command("unshare");
    unshare.args(["-rm", "sh", "-c", script, "sh"]).arg(folder);
    unshare
}

/// Writes zeros to `file` until the disk is full.
fn fill(file: &Path) {
    let mut file = File::create(file).unwrap();
    for size in [1 << 20, 4096, 1] {
        while file.write_all(&vec![0; size]).is_ok() {}
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_server_with_a_full_disk_answers_queries_and_recovers_when_space_is_freed() {
    let dir = tempfile::tempdir().unwrap();
    let (disk, config) = (dir.path().join("disk"), dir.path().join("prometheus.yml"));
    fs::create_dir(&disk).unwrap();
    let pages = Pages::start().await;
    fs::write(&config, pages.config_with_many_series(N_TARGETS, "500ms")).unwrap();
    let mut shell = with_small_disk(&disk, &format!("{MOUNT} && shift && exec \"$@\""));
    shell.arg(binary());
    let server = ServerCommand::pleiades(shell, &config, &disk.join("data"));
    let (process, api) = server.start().await.unwrap();
    let are_up = async |n: usize| equal(api.value("sum(up{job=\"pages\"})").await?, n as f64);
    until("all targets are up", async || are_up(N_TARGETS).await).await;

    let disk_of_process = format!("/proc/{}/root{}", process.pid(), disk.display());
    let filler = Path::new(&disk_of_process).join("filler");
    let before = now();
    fill(&filler);
    // RocksDB preallocates its log, so that writes fail only after some time.
    let have_failed = async || {
        let n = api
            .metric("pleiades_ingester_append_failures_total")
            .await?;
        ensure!(n >= N_FAILURES, "only {n} have failed");
        Ok(())
    };
    let wait = Wait::at_most(3 * TIMEOUT);
    wait.until("appends fail", have_failed).await.unwrap();
    assert_eq!(api.send(Method::GET, "/-/healthy").await.unwrap().0, 200);
    let stored = api.query("sum(up{job=\"pages\"})", Some(before)).await;
    assert_eq!(stored.unwrap()[0].samples[0].1, N_TARGETS.to_string());

    fs::remove_file(&filler).unwrap();
    let freed = now();
    until("rows are stored again", async || {
        let newest = api.value("min(timestamp(up{job=\"pages\"}))").await?;
        ensure!(newest > freed, "{newest} is before {freed}");
        Ok(())
    })
    .await;
    // The discoverer can write again, too.
    fs::write(
        &config,
        pages.config_with_many_series(N_TARGETS + 1, "500ms"),
    )
    .unwrap();
    process.signal(Signal::HUP);
    until("a new configuration is active", async || {
        are_up(N_TARGETS + 1).await
    })
    .await;
    process.stop().await.unwrap();
}

/// A small disk that outlives the processes on it.
struct SmallDisk {
    /// Keeps the mount namespace.
    holder: Process,
    folder: PathBuf,
}

impl SmallDisk {
    async fn mount(dir: &Path) -> Self {
        let folder = dir.join("disk");
        fs::create_dir(&folder).unwrap();
        let script = format!("{MOUNT} && echo mounted && exec sleep 3600");
        let mut shell = with_small_disk(&folder, &script);
        let mut holder = Process::start(&mut shell, &dir.join("disk.log")).unwrap();
        holder.wait_for_line("mounted").await.unwrap();
        Self { holder, folder }
    }

    /// Returns the path under which processes outside of the namespace reach `name`.
    fn path(&self, name: &str) -> PathBuf {
        let (pid, folder) = (self.holder.pid(), self.folder.display());
        PathBuf::from(format!("/proc/{pid}/root{folder}/{name}"))
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn members_that_start_on_a_full_disk_stay_up_and_resume_when_space_is_freed() {
    let (dir, pages) = (tempfile::tempdir().unwrap(), Pages::start().await);
    let disk = SmallDisk::mount(dir.path()).await;
    fs::write(dir.path().join("prometheus.yml"), pages.config(4, "1s")).unwrap();
    let flags = [
        "--discoverers=3",
        "--ingesters=1",
        "--replication-factor=1",
        "--rulers=0",
    ];
    let cluster = Cluster::start(command(binary()), dir.path(), &flags)
        .await
        .unwrap();
    let api = cluster.api();
    let count = "count(up{job=\"pages\"} == 1)";
    until("all targets are up", async || {
        equal(api.value(count).await?, 4.0)
    })
    .await;
    let (before, ids) = (now(), ["ingester-0", "discoverer-2"]);
    for id in ids {
        cluster.local(&["stop", id]).await.unwrap();
        let (data, moved) = (cluster.data(id), disk.path(id));
        run(command("mv").arg(&data).arg(&moved)).await.unwrap();
        symlink(moved, data).unwrap();
    }
    fill(&disk.path("filler"));

    for id in ids {
        cluster.local(&["start", id]).await.unwrap();
        until("it says what to do", async || {
            let log = fs::read_to_string(cluster.log(id))?;
            equal(log.contains("enlarge the volume"), true)
        })
        .await;
    }
    let members = ids.map(|id| cluster.member(id).unwrap());
    let [ingester, discoverer] = members.each_ref().map(Member::api);
    until("the only copy is read", async || {
        equal(api.find_value(count, before).await?, Some(4.0))
    })
    .await;
    let is_full = async || ingester.metric("pleiades_ingester_disk_full").await;
    assert_eq!(is_full().await.unwrap(), 1);
    for member in [&ingester, &discoverer] {
        assert_eq!(member.send(Method::GET, "/-/healthy").await.unwrap().0, 200);
    }
    let is_ready = async || anyhow::Ok(discoverer.send(Method::GET, "/-/ready").await?.0 == 200);
    assert!(!is_ready().await.unwrap());

    fs::remove_file(disk.path("filler")).unwrap();
    let freed = now();
    until("both have resumed", async || {
        let newest = api.value("min(timestamp(up{job=\"pages\"}))").await?;
        ensure!(newest > freed, "{newest} is before {freed}");
        equal((is_full().await?, is_ready().await?), (0, true))
    })
    .await;
    // A warning would show that the disk has counted as lost.
    let stored = api.query(count, Some(before)).await.unwrap();
    assert_eq!(stored[0].samples[0].1, "4");
    let pids = ids.map(|id| cluster.member(id).unwrap().pid);
    assert_eq!(pids, members.map(|member| member.pid));
    cluster.stop().await.unwrap();
}
