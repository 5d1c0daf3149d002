//! History and the backup in a bucket.
mod failures;
mod history;
mod procedures;
mod recovery;
mod release;
mod s3;
mod teams;

use std::{
    fs::{self, File},
    path::{Path, PathBuf},
    time::{Duration, SystemTime},
};

use harness::{Api, Process, Query, ServerCommand, ShiftedClock, until};
use model::Millis;
use serde_json::Value;

use crate::support::{binary, now};

const DAY: i64 = 86_400;
/// The day of the tests, 2024-01-10. The date decides which days share a volume, and which share a piece of a query.
const TODAY: i64 = 19_732 * DAY;

/// A directory with an empty configuration, a bucket, and a clock.
struct Site {
    dir: tempfile::TempDir,
    clock: ShiftedClock,
    /// The start of the day on which the test begins, in seconds.
    midnight: i64,
}

impl Site {
    /// The clock shows `seconds` after midnight.
    async fn at(seconds: i64) -> Self {
        let (dir, midnight) = (tempfile::tempdir().unwrap(), TODAY);
        fs::write(dir.path().join("prometheus.yml"), "").unwrap();
        fs::create_dir(dir.path().join("bucket")).unwrap();
        let clock = ShiftedClock::new(dir.path(), 0).await.unwrap();
        let site = Self {
            dir,
            clock,
            midnight,
        };
        site.set_clock(seconds);
        site
    }

    fn set_clock(&self, seconds: i64) {
        self.clock
            .set_offset(self.midnight + seconds - now() as i64)
            .unwrap();
    }

    fn path(&self, name: &str) -> PathBuf {
        self.dir.path().join(name)
    }

    fn url(&self) -> String {
        format!("file://{}", self.path("bucket").display())
    }

    /// Returns the flags of an archive in its bucket.
    fn flags(&self) -> [String; 2] {
        [
            format!("--archive.url={}", self.url()),
            "--archive.sync-interval=200ms".to_owned(),
        ]
    }

    /// Returns the command of `pleiades all` with its data in `name`.
    fn all(&self, name: &str) -> ServerCommand {
        let command = ServerCommand::pleiades(
            self.clock.command(binary()),
            &self.path("prometheus.yml"),
            &self.path(name),
        );
        command.flags(["--web.enable-admin-api"])
    }

    async fn start_all(&self, name: &str, flags: &[&str]) -> (Process, Api) {
        self.all(name)
            .flags(self.flags())
            .flags(flags)
            .start()
            .await
            .unwrap()
    }

    /// Returns the files below `folder` of the bucket, sorted.
    fn objects(&self, folder: &str) -> Vec<PathBuf> {
        files(&self.path("bucket").join(folder))
    }

    /// Makes the bucket say that the objects in `folder` were written `n_days` before midnight.
    fn age(&self, folder: &str, n_days: u64) {
        for object in self.objects(folder) {
            let written = SystemTime::UNIX_EPOCH
                + Duration::from_secs(self.midnight as u64 - n_days * DAY as u64);
            // The ingester may have deleted it meanwhile.
            let _ = File::open(object).and_then(|file| file.set_modified(written));
        }
    }

    /// Returns a range query that ends `end` seconds after midnight.
    fn graph(&self, text: &str, end: i64, length: i64, step: i64) -> Query {
        Query {
            text: text.to_owned(),
            end: (self.midnight + end) as f64,
            range: Some((Millis::from_seconds(length), Millis::from_seconds(step))),
        }
    }

    fn instant(&self, text: &str, seconds: i64) -> Query {
        Query::instant(text, (self.midnight + seconds) as f64)
    }
}

fn files(folder: &Path) -> Vec<PathBuf> {
    let entries = fs::read_dir(folder)
        .into_iter()
        .flatten()
        .map(|entry| entry.unwrap().path());
    let mut all = Vec::from_iter(entries.flat_map(|path| {
        if path.is_dir() {
            files(&path)
        } else {
            vec![path]
        }
    }));
    all.sort();
    all
}

async fn status(api: &Api) -> anyhow::Result<Value> {
    api.data("/api/v1/status/archive").await
}

/// Waits until no day is pending, and the disks have nothing before `first_day`, a time in seconds.
async fn until_dropped(api: &Api, first_day: i64) {
    until(
        "the archive has all days, and the disks only new ones",
        async || {
            let status = status(api).await?;
            anyhow::ensure!(
                status["pendingDays"] == 0 && status["contents"]["packs"].as_u64() > Some(0),
                "{status}"
            );
            let blocks = api.data("/api/v1/status/tsdb/blocks").await?;
            let ends = blocks["blocks"]
                .as_array()
                .into_iter()
                .flatten()
                .map(|block| block["maxTime"].as_i64());
            anyhow::ensure!(ends.min() > Some(Some(first_day * 1000)), "{blocks}");
            Ok(())
        },
    )
    .await;
}

/// Returns the only warning of `answer`.
#[track_caller]
fn warning(answer: &Value) -> &str {
    match answer["warnings"].as_array().map(Vec::as_slice) {
        Some([only]) => only.as_str().unwrap(),
        _ => panic!("not one warning: {answer:.2000}"),
    }
}
