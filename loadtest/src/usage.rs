//! Reads the resource usage of a process from `/proc`.
use std::{collections::HashMap, ffi::OsString, fs, io, path::Path};

use anyhow::Context as _;

/// The unit of CPU times in `/proc/PID/stat`, which Linux always reports in 1/100 s.
const TICKS_PER_SECOND: f64 = 100.0;
/// The positions of the CPU times among the fields after the name in `/proc/PID/stat`.
const OWN_TIMES: usize = 11;
const CHILDREN_TIMES: usize = 13;

/// The resource usage of a process so far.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub(super) struct Usage {
    /// User and system time of all threads.
    pub(super) cpu_seconds: f64,
    /// The current resident memory.
    pub(super) rss_bytes: u64,
    /// The peak of the resident memory since the start or the last [`reset_peak`].
    pub(super) peak_rss_bytes: u64,
    /// The bytes written to disk.
    pub(super) written_bytes: u64,
}

impl Usage {
    /// Reads the usage of the process `pid`.
    pub(super) fn of(pid: u32) -> anyhow::Result<Self> {
        let read = |name: &str| {
            let path = format!("/proc/{pid}/{name}");
            fs::read_to_string(&path).with_context(|| format!("read {path}"))
        };
        let (stat, status, io) = (read("stat")?, read("status")?, read("io")?);
        Self::parse(&stat, &status, &io).with_context(|| format!("parse /proc/{pid}"))
    }

    fn parse(stat: &str, status: &str, io: &str) -> Option<Self> {
        let field = |text: &str, name: &str| -> Option<u64> {
            let line = text.lines().find_map(|line| line.strip_prefix(name))?;
            line.split_whitespace().next()?.parse().ok()
        };
        Some(Self {
            cpu_seconds: cpu_seconds(stat, OWN_TIMES)?,
            rss_bytes: field(status, "VmRSS:")? << 10,
            peak_rss_bytes: field(status, "VmHWM:")? << 10,
            written_bytes: field(io, "write_bytes:")?,
        })
    }
}

/// The nanoseconds for which each thread of some processes has run. [`Usage`] is too coarse for work of a few milliseconds.
pub(super) struct ThreadTimes(HashMap<OsString, u64>);

impl ThreadTimes {
    pub(super) fn of(pids: &[u32]) -> anyhow::Result<Self> {
        let mut times = HashMap::new();
        for pid in pids {
            for thread in fs::read_dir(format!("/proc/{pid}/task"))?.flatten() {
                // An idle thread may end meanwhile.
                if let Ok(text) = fs::read_to_string(thread.path().join("schedstat")) {
                    times.insert(
                        thread.file_name(),
                        text.split(' ').next().unwrap_or_default().parse()?,
                    );
                }
            }
        }
        anyhow::ensure!(!times.is_empty(), "this kernel has no /proc/PID/schedstat");
        Ok(Self(times))
    }

    /// Returns the CPU time since `earlier`, without that of threads that have ended.
    pub(super) fn millis_since(&self, earlier: &Self) -> f64 {
        let gain = |(thread, nanos): (&OsString, &u64)| nanos - earlier.0.get(thread).unwrap_or(&0);
        self.0.iter().map(gain).sum::<u64>() as f64 / 1e6
    }
}

/// Returns the sum of the user time at `position` and the system time after it.
fn cpu_seconds(stat: &str, position: usize) -> Option<f64> {
    // The name in parentheses may contain blanks.
    let (_, fields) = stat.rsplit_once(')')?;
    let mut ticks = fields
        .split_whitespace()
        .skip(position)
        .map(str::parse::<u64>);
    Some((ticks.next()?.ok()? + ticks.next()?.ok()?) as f64 / TICKS_PER_SECOND)
}

/// Returns the CPU time of all descendants of this process that have ended and were waited for.
pub(super) fn cpu_seconds_of_ended_children() -> anyhow::Result<f64> {
    let stat = fs::read_to_string("/proc/self/stat").context("read /proc/self/stat")?;
    cpu_seconds(&stat, CHILDREN_TIMES).context("parse /proc/self/stat")
}

/// Resets the memory peak of the process `pid` to its current resident memory.
pub(super) fn reset_peak(pid: u32) -> anyhow::Result<()> {
    // Source: proc_pid_clear_refs(5).
    let path = format!("/proc/{pid}/clear_refs");
    fs::write(&path, "5").with_context(|| format!("write {path}"))
}

/// Returns the disk space of all files below `folder`. Files that are deleted meanwhile are ignored.
pub(super) fn disk_bytes(folder: &Path) -> io::Result<u64> {
    use std::os::unix::fs::MetadataExt as _;
    let mut bytes = 0;
    let mut folders = vec![folder.to_owned()];
    while let Some(folder) = folders.pop() {
        for entry in fs::read_dir(folder)? {
            let entry = entry?;
            match entry.metadata() {
                Ok(found) if found.is_dir() => folders.push(entry.path()),
                // Files may have preallocated space and holes.
                Ok(found) => bytes += found.len().min(found.blocks() * 512),
                Err(e) if e.kind() == io::ErrorKind::NotFound => {}
                Err(e) => return Err(e),
            }
        }
    }
    Ok(bytes)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn usage_is_parsed_from_proc_files() {
        let stat = "17 (a (b) c) S 1 17 17 0 -1 4194560 9 0 1 0 250 50 0 0 20 0 4 0 100 1 1";
        let status = "Name:\ta\nVmHWM:\t   30 kB\nVmRSS:\t   20 kB\n";
        let io = "rchar: 1\nwrite_bytes: 4096\ncancelled_write_bytes: 7\n";
        let usage = Usage::parse(stat, status, io).unwrap();
        assert_eq!(
            usage,
            Usage {
                cpu_seconds: 3.0,
                rss_bytes: 20 << 10,
                peak_rss_bytes: 30 << 10,
                written_bytes: 4096,
            }
        );
        assert_eq!(Usage::parse("17 (a", status, io), None);
        assert!(Usage::of(std::process::id()).unwrap().rss_bytes > 0);
    }

    #[test]
    fn the_memory_peak_can_be_reset() {
        let own = std::process::id();
        let filled = std::hint::black_box(vec![1_u8; 256 << 20]);
        let with = Usage::of(own).unwrap().peak_rss_bytes;
        drop(filled);
        // jemalloc returns freed memory in the background.
        let is_reset = |_| {
            std::thread::sleep(std::time::Duration::from_millis(200));
            reset_peak(own).unwrap();
            Usage::of(own).unwrap().peak_rss_bytes + (128 << 20) < with
        };
        assert!((0..300).any(is_reset));
    }

    #[test]
    fn disk_space_includes_subdirectories() {
        let folder = tempfile::tempdir().unwrap();
        fs::create_dir(folder.path().join("a")).unwrap();
        fs::write(folder.path().join("a/b"), [1; 5000]).unwrap();
        fs::write(folder.path().join("c"), [1; 300]).unwrap();
        assert_eq!(disk_bytes(folder.path()).unwrap(), 5300);
    }
}
