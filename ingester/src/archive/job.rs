//! Writes one pack: gathers its rows in a database of its own, sorts them by metric, and publishes the result.
use std::{
    fs::{self, File},
    io::{self, BufWriter, Write},
    path::{Path, PathBuf},
    sync::Arc,
};

use ::archive::{Checksum, DAY, DeletionId, Expiry, PackName, Receipt, Span, plan::Job};
use coverage::ShardTimes;
use runtime::{Canceled, Chain};
use store::{Store, StoreError};
use tokio::time::Instant;
use tracing::{info, warn};
use tsdb::{Options, Tsdb, TsdbError};

use super::{Archive, packing::Situation};

/// Why a pack was not written.
#[derive(Debug, thiserror::Error)]
pub(super) enum JobError {
    /// The next round tries again, and nobody needs to know.
    #[error("its rows are not complete yet")]
    NotYet,
    #[error(transparent)]
    Archive(#[from] ::archive::Error),
    #[error("{0}; put an intact copy there, or delete it to go on without its samples")]
    Input(::archive::Error),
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
    pub(super) folder: PathBuf,
    /// Set when the job is given up, as at the end of the process.
    pub(super) canceled: Canceled,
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
    fn scratch_folder(&self) -> PathBuf {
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
        let (folder, open_store, span) =
            (self.scratch_folder(), self.settings.open_store, job.span);
        let open = move || -> Result<Scratch, JobError> {
            remove(&folder)?;
            let store = open_store(&folder.join("rows"))?;
            let options = Options {
                retention: None,
                ..Options::default()
            };
            Ok(Scratch {
                // The rows of a day that has ended are stored with the fastest compression.
                db: Tsdb::open(Arc::clone(&store), options, span.time().end + DAY + DAY)?,
                store,
                folder,
                canceled: Canceled::default(),
            })
        };
        let scratch = self.node.offload().run(open).await?;
        let _guard = scratch.canceled.on_drop();
        let written = self.write_by(&scratch, job, situation).await;
        self.node.offload().run(move || drop(scratch)).await;
        self.remove_scratch().await;
        written
    }

    async fn write_by(
        &self,
        scratch: &Scratch,
        job: &Job,
        situation: &Situation,
    ) -> Result<(), JobError> {
        let (
            began,
            Situation {
                catalog, cluster, ..
            },
        ) = (Instant::now(), situation);
        let name = PackName {
            span: job.span,
            partition: job.partition,
            id: fastrand::u64(..),
        };
        let inputs = Vec::from_iter(job.inputs(catalog));
        let mut receipt = Receipt {
            inputs: inputs.iter().map(|pack| pack.name).collect(),
            deletion: DeletionId {
                owner: self.ownership(catalog).ok_or(JobError::NotYet)?.number,
                number: cluster.last_deletion,
            },
            expired: job.expiry.as_ref().map(Expiry::marks).unwrap_or_default(),
            ..Receipt::default()
        };
        for source in situation.sources.iter().filter(|_| job.span.hour.is_none()) {
            let mut days = source.days.iter().flat_map(|answer| &answer.days);
            if let Some(day) = days.find(|one| one.day == job.span.day) {
                receipt.add_disk(source.node.0, day.number);
            }
        }
        if !job.expiry.as_ref().is_some_and(Expiry::has_all) {
            let mut holes = self.gather_disks(scratch, job, situation).await?;
            // A disk that was put back to a snapshot reports no hole, and yet lacks rows that the inputs have.
            for input in &inputs {
                if !input.is_present {
                    continue;
                }
                self.gather_pack(scratch, job, input, catalog).await?;
                holes = holes.difference(&input.complete());
                if input.name.span == job.span
                    && name.pairs().difference(&input.name.pairs()).is_empty()
                {
                    for (node, number) in &input.receipt.disks {
                        receipt.disks.entry(*node).or_insert_with(|| number.clone());
                    }
                }
            }
            receipt.holes = holes.intersection(&catalog.expected(job.span.time()));
        }
        // Readers apply a later deletion to the whole pack, also to samples that were pushed after it.
        if self.cluster().last_deletion != cluster.last_deletion {
            return Err(JobError::NotYet);
        }
        let (file, packing) = (scratch.folder.join("pack"), scratch.clone());
        let pack = move || -> Result<_, JobError> {
            let file = BufWriter::new(File::create(packing.folder.join("pack"))?);
            let mut sink = Checksum::new(Output(file, packing.canceled));
            let directory = packing.db.pack(
                &name.scope(),
                name.to_string().into(),
                &*packing.store,
                &mut sink,
            )?;
            sink.flush()?;
            Ok((directory.n_samples, sink.finish()))
        };
        (receipt.samples, (receipt.bytes, receipt.checksum)) =
            self.node.offload().run(pack).await?;
        self.downloads()
            .await?
            .bucket
            .publish(name, &file, &receipt)
            .await?;
        self.metrics.written_packs.inc();
        self.metrics.written_samples.inc_by(receipt.samples);
        let (reason, has_holes) = (job.reason, receipt.holes != ShardTimes::new());
        info!(pack = %name, ?reason, n_samples = receipt.samples, n_bytes = receipt.bytes, has_holes, seconds = began.elapsed().as_secs(), "pack written");
        Ok(())
    }
}

fn remove(folder: &Path) -> io::Result<()> {
    match fs::remove_dir_all(folder) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
        removed => removed,
    }
}
