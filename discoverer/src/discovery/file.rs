//! Reads targets from files, and watches them for changes.
//!
//! Source: `discovery/file/file.go` in Prometheus.
use std::{
    collections::BTreeMap,
    fs,
    os::unix::fs::MetadataExt as _,
    sync::Arc,
    time::{Duration, SystemTime},
};

use config::{FileDiscovery, TargetFileError, TargetGroup, read_target_file};
use runtime::{Chain, Offload};
use tokio::time::Instant;
use tracing::error;

use super::{Failure, Metrics, Publisher};

/// The label with the path of the file.
const FILE_PATH: &str = "__meta_filepath";
/// How often the files are checked. Prometheus uses inotify, which does not work on some mounted file systems.
const POLL: Duration = Duration::from_secs(2);

/// Checks the files periodically and publishes their groups.
pub(crate) async fn run(discovery: FileDiscovery, offload: Offload, publisher: Publisher) {
    let pause = POLL.min(discovery.refresh_interval.to_std());
    let (mut files, mut refreshed) = (Files::default(), Instant::now());
    loop {
        if refreshed.elapsed() >= discovery.refresh_interval.to_std() {
            // Two writes within a tick of the file system's clock leave the same stamp.
            files.0.values_mut().for_each(|cached| cached.stamp = None);
            refreshed = Instant::now();
        }
        let discovery = discovery.clone();
        let metrics = Arc::clone(publisher.metrics());
        files = offload
            .run(move || files.read(&discovery.paths(), &metrics))
            .await;
        publisher.publish(files.groups());
        tokio::time::sleep(pause).await;
    }
}

/// The groups of all files by path.
#[derive(Default)]
struct Files(BTreeMap<String, CachedFile>);

struct CachedFile {
    stamp: Option<Stamp>,
    groups: Vec<TargetGroup>,
    _failure: Option<Failure>,
}

/// Shows whether a file has changed. Reproducible builds give all files one modification time, so the inode counts, too.
#[derive(Clone, Copy, PartialEq, Eq)]
struct Stamp {
    modified: SystemTime,
    len: u64,
    inode: u64,
    /// The seconds and nanoseconds of the last change of the inode.
    changed: (i64, i64),
}

impl Files {
    /// Reads the files that have changed. A file that cannot be read or parsed keeps its last groups.
    fn read(mut self, paths: &[String], metrics: &Metrics) -> Self {
        let mut now = BTreeMap::new();
        for path in paths {
            let stamp = stamp(path);
            let cached = match self.0.remove(path) {
                Some(cached) if cached.stamp == stamp && stamp.is_some() => cached,
                before => {
                    let mut failure = None;
                    let groups = groups(path).unwrap_or_else(|failed| {
                        error!(%path, error = %Chain(&failed), "reading target file failed");
                        metrics.file_failed();
                        let error = format!("{path}: {}", Chain(&failed));
                        failure = Some(metrics.failures.add("file", error));
                        before.map(|cached| cached.groups).unwrap_or_default()
                    });
                    CachedFile {
                        stamp,
                        groups,
                        _failure: failure,
                    }
                }
            };
            now.insert(path.clone(), cached);
        }
        Self(now)
    }

    fn groups(&self) -> Vec<TargetGroup> {
        let groups = self.0.values().flat_map(|cached| &cached.groups);
        groups.cloned().collect()
    }
}

fn stamp(path: &str) -> Option<Stamp> {
    let metadata = fs::metadata(path).ok()?;
    Some(Stamp {
        modified: metadata.modified().ok()?,
        len: metadata.len(),
        inode: metadata.ino(),
        changed: (metadata.ctime(), metadata.ctime_nsec()),
    })
}

fn groups(path: &str) -> Result<Vec<TargetGroup>, TargetFileError> {
    let named = read_target_file(path)?
        .into_iter()
        .enumerate()
        .map(|(i, group)| TargetGroup {
            source: format!("{path}:{i}"),
            labels: group.labels.with(FILE_PATH, path),
            ..group
        });
    Ok(named.collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn addresses(files: &Files) -> Vec<String> {
        let groups = files.groups();
        let targets = groups.iter().flat_map(|group| &group.targets);
        targets.map(|t| t.value("__address__").to_owned()).collect()
    }

    #[test]
    fn a_broken_file_keeps_its_targets_and_a_removed_one_does_not() {
        let directory = tempfile::tempdir().unwrap();
        let path = |name: &str| directory.path().join(name).display().to_string();
        let paths = [path("a.json"), path("b.yml")];
        fs::write(&paths[0], r#"[{"targets": ["a:1"], "labels": {"x": "y"}}]"#).unwrap();
        fs::write(&paths[1], "- targets: [b:1, b:2]").unwrap();
        let files = Files::default().read(&paths, &Metrics::default());
        assert_eq!(addresses(&files), ["a:1", "b:1", "b:2"]);
        let first = &files.groups()[0];
        assert_eq!(first.source, format!("{}:0", paths[0]));
        assert_eq!(first.labels.value(FILE_PATH), paths[0]);

        fs::write(&paths[0], "- targets: [yaml:1]").unwrap();
        let metrics = Metrics::default();
        let files = files.read(&paths, &metrics).read(&paths, &metrics);
        assert_eq!(addresses(&files), ["a:1", "b:1", "b:2"]);
        assert!(
            metrics.failures.list().failures[0]
                .error
                .starts_with(&paths[0])
        );

        fs::write(&paths[0], "[]").unwrap();
        let files = files.read(&paths[..1], &metrics);
        assert_eq!(metrics.failures.list().n_failures, 0);
        assert_eq!(addresses(&files), Vec::<String>::new());
    }

    #[test]
    fn a_file_of_the_same_size_and_time_is_read_again() {
        let directory = tempfile::tempdir().unwrap();
        let [next, path] = ["next", "a.yml"].map(|name| directory.path().join(name));
        let mut files = Files::default();
        for host in ["web-1", "web-2"] {
            fs::write(&next, format!("- targets: [{host}]")).unwrap();
            fs::File::open(&next)
                .unwrap()
                .set_modified(SystemTime::UNIX_EPOCH)
                .unwrap();
            fs::rename(&next, &path).unwrap();
            files = files.read(&[path.display().to_string()], &Metrics::default());
            assert_eq!(addresses(&files), [host]);
        }
    }
}
