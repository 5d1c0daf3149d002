//! Where blocks are: in a folder or in a bucket. Neither is ever written to.
use std::{
    fs::{self, File},
    io::ErrorKind,
    path::{Path, PathBuf},
};

use anyhow::Context as _;

use super::bucket::Bucket;

/// A tree of files.
pub(super) enum Location {
    Folder(PathBuf),
    Bucket(Bucket),
}

impl Location {
    /// Returns the sorted names of the files and folders in `folder`, or none if it does not exist.
    pub(super) fn list(&self, folder: &str) -> anyhow::Result<Vec<String>> {
        let mut names = match self {
            Self::Bucket(bucket) => bucket.list(folder)?,
            Self::Folder(root) => match fs::read_dir(root.join(folder)) {
                Err(error)
                    if matches!(error.kind(), ErrorKind::NotFound | ErrorKind::NotADirectory) =>
                {
                    Vec::new()
                }
                entries => entries?
                    .map(|entry| Ok(entry?.file_name().to_string_lossy().into_owned()))
                    .collect::<anyhow::Result<_>>()?,
            },
        };
        names.sort();
        Ok(names)
    }

    /// Opens a file. That of a bucket is a copy, which takes space until it is closed.
    pub(super) fn open(&self, folder: &str, name: &str) -> anyhow::Result<File> {
        let file = match self {
            Self::Bucket(bucket) => bucket.download(&format!("{folder}/{name}")),
            Self::Folder(root) => File::open(root.join(folder).join(name)).map_err(Into::into),
        };
        file.with_context(|| name.to_owned())
    }
}

/// Returns true if `name` is a ULID, as that of a block.
pub(crate) fn is_block(name: &str) -> bool {
    name.len() == 26
        && name
            .bytes()
            .all(|byte| byte.is_ascii_digit() || byte.is_ascii_uppercase())
}

/// Returns true if `path` is a data directory or snapshot of Prometheus.
pub(crate) fn is_of_prometheus(path: &Path) -> bool {
    let names = Location::Folder(path.to_owned())
        .list("")
        .unwrap_or_default();
    names.iter().any(|name| name == "wal" || is_block(name))
}
