//! Checks a directory before RocksDB opens it. A directory that cannot contain a store is left unchanged.
use std::{
    fs::{self, File},
    io::{self, ErrorKind},
    path::Path,
};

use rustix::fs::{FallocateFlags, FlockOperation, fallocate, fcntl_lock};
use store::{StoreError, StoreErrorKind};

use crate::errors::locked;

/// The file that names the current manifest. Every store has it.
const CURRENT: &str = "CURRENT";
/// The file that the process with the store keeps locked.
const LOCK: &str = "LOCK";
/// A file that is created and removed to check for write permission. The lock file must not be used for it, since
/// closing it would release the lock of this process.
const PROBE: &str = ".probe";
/// The largest number of foreign files that an error lists.
const MAX_LISTED: usize = 3;

/// Returns true if the directory `path`, which is created if necessary, contains a store.
///
/// # Errors
/// The path is not a directory, cannot be written or contains other files. The error is one line with the path, the
/// reason and the remedy.
pub(crate) fn has_store(path: &Path) -> Result<bool, StoreError> {
    match fs::create_dir_all(path) {
        Err(error) if error.kind() == ErrorKind::AlreadyExists => {
            return Err(not_a_directory(path));
        }
        Err(error) if error.kind() == ErrorKind::NotADirectory => {
            return Err(not_a_directory(path));
        }
        made => made.map_err(|error| not_writable(path, &error))?,
    }
    let mut names = Vec::new();
    for entry in fs::read_dir(path).map_err(|error| not_writable(path, &error))? {
        let entry = entry.map_err(|error| not_writable(path, &error))?;
        names.push(entry.file_name().to_string_lossy().into_owned());
    }
    let has_store = names.iter().any(|name| name == CURRENT);
    if !has_store {
        let tables = list(&names, |name| name.ends_with(".sst"));
        if !tables.is_empty() {
            let why = format!(
                "{CURRENT} is missing, but there are tables ({tables}): restore the whole directory, or name another one"
            );
            return Err(unusable_directory(path, &why));
        }
        let foreign = list(&names, |name| !is_unfinished_store(name));
        if !foreign.is_empty() {
            let why = format!("it contains other files ({foreign}): name an empty directory");
            return Err(unusable_directory(path, &why));
        }
    }
    // RocksDB fails too, but with a message that depends on the file.
    let probe = path.join(PROBE);
    let probed = File::create(&probe).and_then(|_| fs::remove_file(&probe));
    match probed {
        // A store on a full disk can still be read.
        Err(error) if has_store && error.kind() == ErrorKind::StorageFull => {}
        probed => probed.map_err(|error| not_writable(path, &error))?,
    }
    Ok(has_store)
}

/// Locks the store at `path` as RocksDB does when it opens one for writing. The lock ends when the file is closed.
pub(crate) fn lock(path: &Path) -> Result<File, StoreError> {
    let opened = File::options()
        .append(true)
        .create(true)
        .open(path.join(LOCK));
    let file = opened.map_err(|error| not_writable(path, &error))?;
    fcntl_lock(&file, FlockOperation::NonBlockingLockExclusive).map_err(|_| locked(path))?;
    Ok(file)
}

/// Returns true if the disk of `path` stores a file, and has `n_bytes` free.
pub(crate) fn has_room(path: &Path, n_bytes: u64) -> bool {
    let probe = path.join(PROBE);
    let write = || {
        let mut file = File::create(&probe)?;
        io::Write::write_all(&mut file, &vec![1; 1 << 20])?;
        file.sync_all()
    };
    let is_free =
        rustix::fs::statvfs(path).is_ok_and(|disk| disk.f_bavail * disk.f_frsize >= n_bytes);
    is_free && write().and(fs::remove_file(&probe)).is_ok()
}

/// Checks that the disk has room for the files that RocksDB writes when a family is created. If creation fails
/// halfway, a family exists that cannot be used before a restart.
pub(crate) fn check_room(path: &Path) -> Result<(), StoreError> {
    /// The size of a new manifest and options file.
    const PROBE_BYTES: usize = 1 << 20;
    let probe = path.join(PROBE);
    // Allocating is cheaper than writing, but not all file systems support it.
    let allocate = |file| fallocate(file, FallocateFlags::empty(), 0, PROBE_BYTES as u64);
    let written = File::create(&probe)
        .and_then(|file| allocate(file).or_else(|_| fs::write(&probe, vec![0; PROBE_BYTES])));
    let removed = fs::remove_file(&probe);
    written.and(removed).map_err(|source| {
        let kind = match source.kind() {
            ErrorKind::StorageFull | ErrorKind::QuotaExceeded => StoreErrorKind::Full,
            _ => StoreErrorKind::Unavailable,
        };
        let attempt = format!("write to the store at {}", path.display());
        StoreError::new(kind, attempt).because(source)
    })
}

/// Returns the error of a directory that cannot be used because of `why`.
pub(crate) fn unusable_directory(path: &Path, why: &str) -> StoreError {
    let attempt = format!("open the store at {}: {why}", path.display());
    StoreError::new(StoreErrorKind::Unusable, attempt)
}

/// Lists up to three files that are not expected in a directory with the files `ours`. Returns an empty text if there
/// are none.
///
/// # Errors
/// The directory cannot be read.
pub fn foreign_files(path: &Path, ours: &[&str]) -> io::Result<String> {
    let mut names = Vec::new();
    for entry in fs::read_dir(path)? {
        names.push(entry?.file_name().to_string_lossy().into_owned());
    }
    Ok(list(&names, |name| {
        !ours.contains(&name) && !is_system_file(name)
    }))
}

fn not_a_directory(path: &Path) -> StoreError {
    unusable_directory(path, "it is not a directory: name another one")
}

fn not_writable(path: &Path, error: &io::Error) -> StoreError {
    let cure = match error.kind() {
        ErrorKind::PermissionDenied | ErrorKind::ReadOnlyFilesystem => {
            "let this user write there, or name another directory"
        }
        ErrorKind::StorageFull | ErrorKind::QuotaExceeded => "make room",
        _ => "name another directory",
    };
    unusable_directory(path, &format!("it cannot be written, {error}: {cure}"))
}

/// Lists the first of the `names` for which `wanted` returns true.
fn list(names: &[String], wanted: impl Fn(&str) -> bool) -> String {
    let mut names: Vec<&str> = names.iter().map(String::as_str).collect();
    names.retain(|name| wanted(name));
    names.sort_unstable();
    let more = if names.len() > MAX_LISTED {
        ", …"
    } else {
        ""
    };
    names.truncate(MAX_LISTED);
    names.join(", ") + more
}

/// Returns true for the files that a process leaves if it is killed while it creates a store.
fn is_unfinished_store(name: &str) -> bool {
    let begins = ["LOG", "MANIFEST-", "OPTIONS-"];
    let ends = [".dbtmp", ".log"];
    name == LOCK
        || name == "IDENTITY"
        || begins.iter().any(|begin| name.starts_with(begin))
        || ends.iter().any(|end| name.ends_with(end))
        || is_system_file(name)
}

/// Returns true for files that file systems and tools create in any directory.
fn is_system_file(name: &str) -> bool {
    name == "lost+found" || name.starts_with('.')
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Checks the result for a directory with `files`, without its path.
    #[track_caller]
    fn check(files: &[&str], expected: Result<bool, &str>) {
        let folder = tempfile::tempdir().unwrap();
        for file in files {
            fs::write(folder.path().join(file), "").unwrap();
        }
        let found = has_store(folder.path()).map_err(|error| {
            let begin = format!("open the store at {}: ", folder.path().display());
            assert!(!folder.path().join(LOCK).exists() || files.contains(&LOCK));
            error.to_string().replace(&begin, "")
        });
        assert_eq!(found, expected.map_err(str::to_owned));
    }

    #[test]
    fn a_directory_is_empty_or_a_store() {
        check(&[], Ok(false));
        check(&["lost+found", ".keep"], Ok(false));
        check(&["CURRENT", "000009.sst", "notes.txt"], Ok(true));
        check(&["LOCK", "LOG", "MANIFEST-000001", "000004.log"], Ok(false));
        check(
            &["wal", "queries.active", "chunks_head", "lock"],
            Err(
                "it contains other files (chunks_head, lock, queries.active, …): name an empty directory",
            ),
        );
        check(
            &["MANIFEST-000001", "000009.sst"],
            Err(
                "CURRENT is missing, but there are tables (000009.sst): restore the whole directory, or name another one",
            ),
        );
    }

    #[test]
    fn a_file_is_not_a_directory() {
        let folder = tempfile::tempdir().unwrap();
        let file = folder.path().join("file");
        fs::write(&file, "").unwrap();
        for path in [file.clone(), file.join("below")] {
            let text = has_store(&path).unwrap_err().to_string();
            assert!(
                text.ends_with("it is not a directory: name another one"),
                "{text}"
            );
        }
    }
}
