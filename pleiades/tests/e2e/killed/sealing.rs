//! `kill -9` while days are sealed, and while the days of earlier formats are converted.
//!
//! A server waits for silence after each start before it seals. Most kills therefore hit `pleiades tsdb compact`, which takes the same
//! steps at once.
use std::{
    fs,
    path::Path,
    sync::Arc,
    time::{Duration, Instant},
};

use fastrand::Rng;
use harness::{Api, Process, command, equal, run, until, write_request};
use model::{Labels, Timestamp};
use tempfile::TempDir;
use tokio::time::{sleep, timeout};
use tsdb::{Options, Tsdb};

use super::n_kills;
use crate::support::{
    assert_same_samples, now, pleiades_at, problems, start_all, stored_samples, unpack,
};

const DAY_SECONDS: i64 = 86_400;
/// The ages of the pushed days. They lie in several volumes, each of which is a step of sealing.
const AGES: [i64; 12] = [100, 99, 83, 66, 65, 49, 33, 17, 10, 6, 3, 2];
const N_SERIES: usize = 5;
const INTERVAL_SECONDS: usize = 300;
/// The interval of a server's maintenance, unless it seals.
const MAINTENANCE_INTERVAL: Duration = Duration::from_secs(5);
/// A server is killed once for this number of kills of `tsdb compact`.
const KILLS_PER_SERVER: u64 = 10;

/// The directory of an ingester with days to seal. Only copies of it are changed.
struct Unsealed<'a> {
    store: &'a Path,
    /// Its sorted samples.
    samples: Vec<String>,
    /// The time at which it is sealed, in seconds.
    now: i64,
}

impl Unsealed<'_> {
    /// Kills `tsdb compact` at random times and starts it again, until a copy is sealed. Repeats this with fresh copies until there
    /// were enough kills.
    async fn survives_killed_compactions(&self) {
        let clock = tempfile::tempdir().unwrap();
        let compact = async |store: &Path| {
            let mut command = pleiades_at(self.now, clock.path()).await;
            command.args(["--log.level=warn", "tsdb", "compact"]);
            command.arg(store).stdout(std::process::Stdio::null());
            command.spawn().unwrap()
        };
        let copy = copy_of(self.store).await;
        assert!(self.seal(copy.path()) > 0, "there is nothing to seal");

        let copy = copy_of(self.store).await;
        let (mut undisturbed, started) = (compact(copy.path()).await, Instant::now());
        assert!(undisturbed.wait().await.unwrap().success());
        let duration = started.elapsed();

        let mut rng = Rng::with_seed(0);
        let mut n_killed = 0;
        while n_killed < n_kills() {
            let copy = copy_of(self.store).await;
            // The limit grows, so that the compaction also ends on a machine that has become slower.
            for limit in (0..).map(|attempt| duration.mul_f64(1.1_f64.powi(attempt))) {
                let mut child = compact(copy.path()).await;
                if let Ok(status) = timeout(limit.mul_f64(rng.f64()), child.wait()).await {
                    assert!(status.unwrap().success());
                    break;
                }
                child.kill().await.unwrap();
                n_killed += 1;
                self.assert_intact(copy.path()).await;
            }
            self.assert_sealed(copy.path()).await;
        }
    }

    /// Kills a server that is sealing a copy in the background, and seals the rest.
    async fn survives_a_killed_server(&self, seed: u64) {
        let (dir, store) = (tempfile::tempdir().unwrap(), copy_of(self.store).await);
        let data = dir.path().join("data");
        fs::create_dir(&data).unwrap();
        std::os::unix::fs::symlink(store.path(), data.join("ingester")).unwrap();
        let started = Instant::now();
        let (process, api) = start_server(dir.path()).await;
        until("the server seals", async || {
            let n_runs = api.metric("pleiades_ingester_maintain_duration_seconds_count");
            let n_runs = n_runs.await?;
            let n_regular = 1 + started.elapsed().as_secs() / MAINTENANCE_INTERVAL.as_secs();
            let n_sealed = api.metric("pleiades_ingester_sealed_days_total").await?;
            equal(n_runs > n_regular || n_sealed > 0, true)
        })
        .await;
        sleep(Duration::from_millis(Rng::with_seed(seed).u64(..200))).await;
        process.kill().await.unwrap();
        self.assert_intact(store.path()).await;
        self.seal(store.path());
        self.assert_sealed(store.path()).await;
    }

    /// Checks a copy of `store`, so that the next process finds it as the kill has left it.
    async fn assert_intact(&self, store: &Path) {
        let copy = copy_of(store).await;
        assert_eq!(problems(copy.path()).await, [""; 0]);
        assert_same_samples(&stored_samples(copy.path()).await, &self.samples);
    }

    async fn assert_sealed(&self, store: &Path) {
        assert_eq!(self.seal(store), 0, "days were left unsealed");
        assert_eq!(problems(store).await, [""; 0]);
        assert_same_samples(&stored_samples(store).await, &self.samples);
    }

    /// Seals all days of `store` that are due, and returns their number.
    fn seal(&self, store: &Path) -> u64 {
        let store = kv::Db::open(store, kv::Tuning::default()).unwrap();
        let now = Timestamp::from_millis(self.now * 1000);
        let options = Options {
            retention: None,
            ..Options::default()
        };
        let db = Tsdb::open(Arc::new(store), options, now).unwrap();
        db.compact(now).unwrap();
        db.sync().unwrap();
        db.stats().totals.sealed_days
    }
}

async fn copy_of(dir: &Path) -> TempDir {
    let copy = tempfile::tempdir().unwrap();
    let files = dir.join(".");
    run(command("cp").arg("-R").args([&*files, copy.path()]))
        .await
        .unwrap();
    copy
}

async fn start_server(dir: &Path) -> (Process, Api) {
    let config = dir.join("prometheus.yml");
    fs::write(&config, "").unwrap();
    let flags = [
        "--web.enable-remote-write-receiver",
        "--storage.tsdb.retention.time=10y",
    ];
    start_all(&config, &dir.join("data"), &flags).await
}

/// Pushes counters for the days of [`AGES`]. Returns the acknowledged samples as sorted lines of `tsdb dump`.
async fn push_history(api: &Api) -> Vec<String> {
    let mut lines = Vec::new();
    for age in AGES {
        let midnight = (now() as i64 / DAY_SECONDS - age) * DAY_SECONDS;
        for series in 0..N_SERIES {
            let times = (midnight..midnight + DAY_SECONDS).step_by(INTERVAL_SECONDS);
            let sample = |at: i64| (at * 1000, (at * (series as i64 + 1) % 100_003) as f64);
            let samples = Vec::from_iter(times.map(sample));
            let instance = series.to_string();
            let labels = [("__name__", "old"), ("instance", &instance)];
            let request = write_request([(Labels::from_pairs(labels), samples.clone())]);
            assert_eq!(api.write(request).await.unwrap(), 204);
            let labels = format!(r#"{{__name__="old", instance="{instance}"}}"#);
            lines.extend(
                samples
                    .iter()
                    .map(|(at, value)| format!("{labels} {value} {at}")),
            );
        }
    }
    lines.sort_unstable();
    lines
}

#[tokio::test(flavor = "multi_thread")]
async fn a_kill_during_sealing_neither_loses_nor_repeats_an_acknowledged_sample() {
    let dir = tempfile::tempdir().unwrap();
    let (process, api) = start_server(dir.path()).await;
    let samples = push_history(&api).await;
    process.kill().await.unwrap();
    let unsealed = Unsealed {
        store: &dir.path().join("data/ingester"),
        samples,
        now: now() as i64,
    };
    let servers = async {
        for seed in 0..n_kills().div_ceil(KILLS_PER_SERVER) {
            unsealed.survives_a_killed_server(seed).await;
        }
    };
    tokio::join!(servers, unsealed.survives_killed_compactions());
}

#[tokio::test(flavor = "multi_thread")]
async fn a_kill_during_the_conversion_of_an_earlier_format_changes_no_sample() {
    let single = (testdata::own("release/4b9882d/data.tar.gz"), "ingester");
    let clusters = testdata::releases_with("cluster.tar.xz").into_iter();
    let clusters = clusters.map(|release| (release.join("cluster.tar.xz"), "ingester-0"));
    for (archive, ingester) in clusters.chain([single]) {
        let dir = unpack(&archive).await;
        let store = &dir.path().join("data").join(ingester);
        let samples = stored_samples(copy_of(store).await.path()).await;
        let time_of = |line: &String| line.rsplit(' ').next()?.parse::<i64>().ok();
        let newest = samples.iter().filter_map(time_of).max().unwrap();
        let now = newest / 1000 + 2 * DAY_SECONDS;
        let unsealed = Unsealed {
            store,
            samples,
            now,
        };
        unsealed.survives_killed_compactions().await;
    }
}
