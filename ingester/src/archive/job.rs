//! Writes one pack: gathers its rows in a database of its own, sorts them by metric, checks the result and publishes it.
use std::{
    fs::{self, File},
    io::{self, BufWriter, Write},
    path::{Path, PathBuf},
    sync::Arc,
};

use ::archive::{Checksum, DAY, DeletionId, PackName, Receipt, Span, plan::Job};
use runtime::{Canceled, Chain};
use store::{Store, StoreError};
use tokio::time::Instant;
use tracing::{info, warn};
use tsdb::{Options, Tsdb, TsdbError, pack::LackingRow};

use super::{
    Archive, UnreadableInput,
    inputs::{Inputs, PackFile},
    survey::Situation,
};
use crate::storage::utc;

/// Why a pack was not written.
#[derive(Debug, thiserror::Error)]
pub(super) enum JobError {
    /// The next round tries again, and nobody needs to know.
    #[error("its rows are not complete yet")]
    NotYet,
    #[error(transparent)]
    Archive(#[from] ::archive::Error),
    /// The next job leaves this pack in the bucket, and goes on without it.
    #[error("{1}")]
    Unreadable(PackName, ::archive::Error),
    #[error("it lacks the row of the group {} at {} that {} has, and was discarded; please report this", .1.group, utc(.1.slot), .0.object())]
    Lacking(PackName, LackingRow),
    #[error("{0}: {1}")]
    Source(String, String),
    #[error("{}", Chain(.0))]
    Storage(#[from] TsdbError),
    #[error("{}", Chain(.0))]
    Store(#[from] StoreError),
    #[error("cannot use the data directory: {0}")]
    File(#[from] io::Error),
}

/// Where the rows of a pack are merged.
#[derive(Clone)]
pub(super) struct Scratch {
    pub(super) db: Tsdb,
    store: Arc<dyn Store>,
    /// Set when the job is given up, as at the end of the process.
    pub(super) canceled: Canceled,
}

/// Where a pack gets its rows. Of two rows that the merge ranks alike, the first one stays.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Origin {
    Disks,
    Inputs,
}

/// A file that refuses to be flushed once the job is given up.
struct Output(BufWriter<File>, Canceled);

impl Write for Output {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.0.write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        if self.1.get() {
            return Err(io::Error::other("the process ends"));
        }
        self.0.flush()
    }
}

pub(super) fn describe(span: Span) -> String {
    let start = chrono::DateTime::from_timestamp_millis(span.time().start.as_millis());
    let format = span.hour.map_or("%Y-%m-%d", |_| "%Y-%m-%d %H:00 UTC");
    start.unwrap_or_default().format(format).to_string()
}

impl Archive {
    pub(super) fn scratch_folder(&self) -> PathBuf {
        self.settings.folder.join("pack")
    }

    pub(super) async fn remove_scratch(&self) {
        let folder = self.scratch_folder();
        let removed = self.node.offload().run(move || remove(&folder)).await;
        if let Err(error) = removed {
            warn!(%error, "removing an unfinished pack failed");
        }
    }

    pub(super) async fn write_pack(
        &self,
        job: &Job,
        situation: &Situation,
    ) -> Result<(), JobError> {
        let written = self.write_checked(job, situation).await;
        self.remove_scratch().await;
        if let Err(JobError::Unreadable(name, error)) = &written
            && let Some(pack) = situation.catalog.get(*name)
        {
            let input = UnreadableInput {
                found: Instant::now(),
                written: pack.written,
                error: error.clone(),
            };
            self.unreadable.lock().insert(*name, input);
        }
        written
    }

    async fn write_checked(&self, job: &Job, situation: &Situation) -> Result<(), JobError> {
        let (
            began,
            Situation {
                catalog,
                cluster,
                disks,
                ..
            },
        ) = (Instant::now(), situation);
        let (file, mut receipt) = self.build_successor(job, situation).await?;
        for source in &situation.sources {
            if let Some((_, one)) = source.spans().find(|(span, _)| *span == job.span) {
                receipt.add_disk(source.node.0, one.number);
            }
            let mark = source.days.as_ref().and_then(|answer| answer.mark);
            receipt.marks.extend(mark.map(|mark| (source.node.0, mark)));
        }
        let owner = catalog
            .entry_of(situation.identity)
            .ok_or(JobError::NotYet)?;
        receipt.deletion = DeletionId {
            owner: owner.number,
            number: cluster.last_deletion,
        };
        job.finish_receipt(&mut receipt, catalog, disks);
        self.bucket()
            .await?
            .publish(file.name, &file.path, &receipt, self.node.offload())
            .await?;
        self.metrics.written_packs.inc();
        self.metrics.written_samples.inc_by(receipt.samples);
        let (reason, has_holes) = (job.reason, !receipt.holes.within(job.time()).is_empty());
        info!(pack = %file.name, %reason, n_samples = receipt.samples, n_bytes = receipt.bytes, has_holes, seconds = began.elapsed().as_secs(), "pack written");
        Ok(())
    }

    /// Returns a pack that was found to have all rows of its readable inputs. No other pack is ever uploaded.
    ///
    /// The disks mostly have these rows, so that a first attempt does without decoding the inputs.
    async fn build_successor(
        &self,
        job: &Job,
        situation: &Situation,
    ) -> Result<(PackFile, Receipt), JobError> {
        fs::create_dir_all(self.scratch_folder())?;
        let mut inputs = Inputs::open(self, job, &situation.catalog).await?;
        if inputs.packs.is_empty() || job.time().start >= situation.disks.border.until {
            let (file, receipt) = self
                .build(job, situation, &mut inputs, &[Origin::Disks])
                .await?;
            let Some((input, row)) = inputs.find_lacking(&file, false).await? else {
                return Ok((file, receipt));
            };
            info!(%input, group = %row.group, slot = %utc(row.slot), "the archive has rows that the disks lack, and keeps them");
            if situation.has_all_answers() && situation.disks.border.is_on_disks(input.span.slots())
            {
                self.storage
                    .remember(|record| {
                        record
                            .border
                            .add_foreign(input.span.time().start..job.time().end)
                    })
                    .await;
            }
        }
        let mut origins = [Origin::Inputs, Origin::Disks];
        if inputs
            .packs
            .iter()
            .any(|pack| situation.catalog.has_withdrawn_deletion(pack))
        {
            origins.reverse();
        }
        let (file, receipt) = self.build(job, situation, &mut inputs, &origins).await?;
        match inputs.find_lacking(&file, true).await? {
            Some((input, row)) => Err(JobError::Lacking(input, row)),
            None => Ok((file, receipt)),
        }
    }

    /// Packs the rows of `origins` into a local file. The receipt has its figures, and the holes of the disks.
    async fn build(
        &self,
        job: &Job,
        situation: &Situation,
        inputs: &mut Inputs<'_>,
        origins: &[Origin],
    ) -> Result<(PackFile, Receipt), JobError> {
        let scratch = self.open_scratch(job.span).await?;
        let (_guard, mut receipt) = (scratch.canceled.on_drop(), Receipt::default());
        let gathered = async {
            for origin in origins.iter().filter(|_| !job.has_expired()) {
                match origin {
                    Origin::Disks => {
                        receipt.holes = self.gather_disks(&scratch, job, situation).await?
                    }
                    Origin::Inputs => inputs.copy(&scratch).await?,
                }
            }
            // Readers apply a later deletion to the whole pack, also to samples that were pushed after it.
            (self.cluster().last_deletion == situation.cluster.last_deletion)
                .then_some(())
                .ok_or(JobError::NotYet)
        }
        .await;
        let name = PackName {
            span: job.span,
            partition: job.partition,
            id: fastrand::u64(..),
        };
        let path = self.scratch_folder().join("pack");
        let pack = move || {
            // The store is closed off the reactor, also after a failure.
            let Scratch {
                db,
                store,
                canceled,
            } = scratch;
            gathered?;
            let mut sink = Checksum::new(Output(BufWriter::new(File::create(&path)?), canceled));
            let directory = db.pack(&name.scope(), name.to_string().into(), &*store, &mut sink)?;
            sink.flush()?;
            (receipt.samples, (receipt.bytes, receipt.checksum)) =
                (directory.n_samples, sink.finish());
            Ok((
                PackFile {
                    name,
                    path,
                    n_bytes: receipt.bytes,
                    deletions: Vec::new(),
                },
                receipt,
            ))
        };
        self.node.offload().run(pack).await
    }

    async fn open_scratch(&self, span: Span) -> Result<Scratch, JobError> {
        let (folder, open_store) = (self.scratch_folder().join("rows"), self.settings.open_store);
        let open = move || {
            remove(&folder)?;
            let store = open_store(&folder)?;
            let options = Options {
                retention: None,
                ..Options::default()
            };
            Ok(Scratch {
                // The rows of a day that has ended are stored with the fastest compression.
                db: Tsdb::open(Arc::clone(&store), options, span.time().end + DAY + DAY)?,
                store,
                canceled: Canceled::default(),
            })
        };
        self.node.offload().run(open).await
    }
}

fn remove(folder: &Path) -> io::Result<()> {
    match fs::remove_dir_all(folder) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
        removed => removed,
    }
}
