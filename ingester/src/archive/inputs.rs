//! The packs that a job replaces: it copies their rows if it has to, and always checks that its own pack has them.
use std::{
    collections::{BTreeMap, BTreeSet},
    fs::{self, File},
    io::{self, BufWriter},
    ops::Range,
    os::unix::fs::FileExt as _,
    path::PathBuf,
    sync::Arc,
};

use ::archive::{Catalog, Error, Pack, PackName, Partition, plan::Job};
use model::{Deletion, DynSort as _, GroupKey, Labels, Shard};
use tsdb::pack::{Digests, LackingRow, Obstacle, PackRead, Tolerance};

use super::{
    Archive,
    gather::Batch,
    job::{JobError, Scratch},
};

/// The approximate size of the part of a pack that is in memory at once.
const PART_BYTES: u64 = 64 << 20;
/// Downloaded inputs stay on the disk up to this size. The others are downloaded again if they are needed again.
const KEPT_BYTES: u64 = 2 << 30;

type Download<'d> = dyn FnMut(usize, Range<u64>) -> Vec<u8> + 'd;

/// A pack on the local disk.
#[derive(Clone)]
pub(super) struct PackFile {
    pub(super) name: PackName,
    pub(super) path: PathBuf,
    pub(super) n_bytes: u64,
    /// The deletions that it lacks.
    pub(super) deletions: Vec<Deletion>,
}

/// The readable inputs of one job.
pub(super) struct Inputs<'j> {
    archive: &'j Archive,
    job: &'j Job,
    catalog: &'j Catalog,
    /// Oldest first.
    pub(super) packs: Vec<&'j Pack>,
    downloaded: BTreeMap<PackName, PackFile>,
    digests: Digests,
}

impl<'j> Inputs<'j> {
    /// Downloads each input and reads its digests, so that a job with a damaged one fails early.
    pub(super) async fn open(
        archive: &'j Archive,
        job: &'j Job,
        catalog: &'j Catalog,
    ) -> Result<Self, JobError> {
        let mut packs = Vec::from_iter(
            job.inputs(catalog)
                .filter(|pack| pack.is_readable() && !job.has_expired()),
        );
        packs.dyn_sort_by_key(|pack| pack.written);
        let mut inputs = Self {
            archive,
            job,
            catalog,
            packs,
            downloaded: BTreeMap::new(),
            digests: Digests::default(),
        };
        let mut digests = Digests::default();
        for pack in inputs.packs.clone() {
            let file = inputs.download(pack).await?;
            digests = inputs.add_digests(&file, digests).await?;
        }
        Ok(Self { digests, ..inputs })
    }

    /// Copies all rows into `scratch`, without the samples that are deleted or have expired.
    pub(super) async fn copy(&mut self, scratch: &Scratch) -> Result<(), JobError> {
        for pack in self.packs.clone() {
            let file = self.download(pack).await?;
            for part in self.parts(file.n_bytes) {
                let (mut batch, canceled) =
                    (Batch::new(scratch, self.job), scratch.canceled.clone());
                let copied = self.read(
                    vec![file.clone()],
                    part.iter().collect(),
                    move |mut read, download| {
                        let mut stored = Ok(());
                        read.visit_rows(download, |slice| {
                            if batch.add(slice) {
                                stored = batch.store();
                            }
                            stored.is_ok() && !canceled.get()
                        })?;
                        Ok(stored.and_then(|()| batch.store()))
                    },
                );
                copied.await??;
            }
        }
        Ok(())
    }

    /// Returns a row of an input that `successor` lacks, although no deletion or retention removes it.
    pub(super) async fn find_lacking(
        &mut self,
        successor: &PackFile,
        allows_other_values: bool,
    ) -> Result<Option<(PackName, LackingRow)>, JobError> {
        if self.packs.is_empty() {
            return Ok(None);
        }
        let digests = self.add_digests(successor, Digests::default()).await?;
        let groups: Arc<BTreeSet<GroupKey>> = Arc::new(self.digests.differences(&digests));
        let shards = BTreeSet::from_iter(groups.iter().map(|group| group.shard()));
        if shards.is_empty() {
            return Ok(None);
        }
        for pack in self.packs.clone() {
            let files = vec![self.download(pack).await?, successor.clone()];
            for part in self.parts(files[0].n_bytes + successor.n_bytes) {
                let shards = Vec::from_iter(shards.range(part.first()..=part.last()).copied());
                if shards.is_empty() {
                    continue;
                }
                let (groups, expiry) = (Arc::clone(&groups), self.job.expiry.clone());
                let found = self.read(files.clone(), shards, move |read, download| {
                    let has_expired =
                        &|labels: &Labels| expiry.as_ref().is_some_and(|expiry| expiry.has(labels));
                    read.find_lacking(
                        download,
                        &groups,
                        &Tolerance {
                            has_expired,
                            allows_other_values,
                        },
                    )
                });
                if let Some(row) = found.await? {
                    return Ok(Some((pack.name, row)));
                }
            }
        }
        Ok(None)
    }

    async fn add_digests(
        &self,
        file: &PackFile,
        mut digests: Digests,
    ) -> Result<Digests, JobError> {
        for part in self.parts(file.n_bytes) {
            let added = self.read(
                vec![file.clone()],
                part.iter().collect(),
                move |read, download| read.add_digests(download, &mut digests).map(|()| digests),
            );
            digests = added.await?;
        }
        Ok(digests)
    }

    fn parts(&self, n_bytes: u64) -> Vec<Partition> {
        self.job
            .partition
            .divide(n_bytes.div_ceil(PART_BYTES) as u32)
            .collect()
    }

    async fn download(&mut self, pack: &Pack) -> Result<PackFile, JobError> {
        if let Some(file) = self.downloaded.get(&pack.name) {
            return Ok(file.clone());
        }
        while self
            .downloaded
            .values()
            .map(|file| file.n_bytes)
            .sum::<u64>()
            + pack.receipt.bytes
            > KEPT_BYTES
            && let Some((_, file)) = self.downloaded.pop_last()
        {
            self.archive
                .node
                .offload()
                .run(move || fs::remove_file(file.path))
                .await?;
        }
        let file = PackFile {
            name: pack.name,
            path: self
                .archive
                .scratch_folder()
                .join(pack.name.to_string().replace('/', "_")),
            n_bytes: pack.receipt.bytes,
            deletions: self.catalog.deletions_for(pack, &[]),
        };
        let sink = BufWriter::new(File::create(&file.path)?);
        let downloaded = self
            .archive
            .bucket()
            .await?
            .download_pack(pack.name, &pack.receipt, sink)
            .await;
        downloaded.map_err(|error| match error {
            Error::Request { .. } | Error::NotFound(_) => error.into(),
            error => JobError::Unreadable(pack.name, error),
        })?;
        self.downloaded.insert(pack.name, file.clone());
        Ok(file)
    }

    /// Runs `work` in the background on a read of `shards` from `files`, in the span of the first one.
    async fn read<T: Send + 'static>(
        &self,
        files: Vec<PackFile>,
        shards: Vec<Shard>,
        work: impl FnOnce(PackRead, &mut Download<'_>) -> Result<T, (usize, Obstacle)> + Send + 'static,
    ) -> Result<T, JobError> {
        let run = move |_: &_| {
            let sizes = Vec::from_iter(files.iter().map(|file| file.n_bytes));
            let mut read = PackRead::new(&sizes, &[], files[0].name.span.slots(), None)
                .within(shards.into_iter())
                .of_local_files();
            read.set_deletions(0, files[0].deletions.clone());
            let open: Vec<File> = files
                .iter()
                .map(|file| File::open(&file.path))
                .collect::<io::Result<_>>()?;
            // A short result fails the read.
            let mut download = |index: usize, range: Range<u64>| {
                let mut bytes = vec![0; (range.end - range.start) as usize];
                open[index]
                    .read_exact_at(&mut bytes, range.start)
                    .map(|()| bytes)
                    .unwrap_or_default()
            };
            work(read, &mut download).map_err(|(index, obstacle)| {
                JobError::Unreadable(
                    files[index].name,
                    Error::of_obstacle(files[index].name, &obstacle),
                )
            })
        };
        self.archive.storage.in_background(run).await
    }
}
