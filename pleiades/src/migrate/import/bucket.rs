//! A bucket with blocks, whose files are copied to the disk before they are read.
use std::{
    fs::File,
    io::{Seek as _, Write as _},
    path::PathBuf,
    time::Duration,
};

use anyhow::{Context as _, bail};
use archive::Access;

use super::wait;

/// For how long a failed request is repeated.
const PATIENCE: Duration = Duration::from_secs(180);

/// The objects below a prefix. All methods block.
pub(super) struct Bucket {
    objects: archive::Bucket,
    scratch: PathBuf,
}

impl Bucket {
    /// Copies will be in the directory `scratch`.
    pub(super) fn open(url: &str, scratch: PathBuf) -> anyhow::Result<Self> {
        let (scheme, _) = url.split_once("://").unwrap_or_default();
        if !["s3", "gs", "az"].contains(&scheme) {
            bail!(
                "{scheme}:// is no source: name a server as http:// or https://, a folder, a file, or a bucket as s3://, gs:// or az://"
            );
        }
        let objects = wait(archive::Bucket::open(url, Access::Read, PATIENCE))?;
        tempfile::tempfile_in(&scratch)
            .with_context(|| format!("cannot write to {}: set --scratch-dir", scratch.display()))?;
        Ok(Self { objects, scratch })
    }

    pub(super) fn list(&self, folder: &str) -> anyhow::Result<Vec<String>> {
        Ok(wait(self.objects.names_in(folder))?)
    }

    /// Returns a copy without a name, which thus vanishes with the process.
    pub(super) fn download(&self, name: &str) -> anyhow::Result<File> {
        let mut file = tempfile::tempfile_in(&self.scratch)?;
        let unwritable =
            |error| std::io::Error::other(format!("cannot write to --scratch-dir: {error}"));
        wait(
            self.objects
                .download(name, None, |part| file.write_all(part).map_err(unwritable)),
        )?;
        file.rewind()?;
        Ok(file)
    }
}
