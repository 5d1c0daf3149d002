//! Finds the packs that this ingester has to write, and deletes those that are replaced.
use std::{collections::BTreeMap, sync::Arc, time::Duration};

use ::archive::{
    Error, PackName, Partition, Span,
    plan::{self, Disks, Job},
};
use futures::{StreamExt as _, stream};
use model::{DynSort as _, NodeId, Timestamp};
use tokio::{
    sync::oneshot,
    time::{Instant, sleep},
};
use xxhash_rust::xxh3::xxh3_64;

use super::{
    Activity, Archive,
    job::{JobError, describe},
    survey::Situation,
};

/// A span that is written all the time is packed after this long nevertheless.
const MAX_BUSY: Duration = Duration::from_secs(45 * 60);
/// For how many intervals an hour must have had no late write before it is packed again. A day waits for one, since an import may wait for it.
const QUIET_INTERVALS: u32 = 5;
/// For how many intervals a job that has failed lets the others go first.
const PAUSE_INTERVALS: u32 = 3;
/// A round ends after this many failed jobs, which mostly have one cause.
const MAX_FAILURES: usize = 3;
const CONCURRENT_DELETIONS: usize = 8;
/// How long a flush waits for the scrapes that were running when it began.
const FLUSH_PATIENCE: Duration = Duration::from_secs(180);
const FLUSH_PAUSE: Duration = Duration::from_secs(2);

struct Packer {
    archive: Arc<Archive>,
    writes: BTreeMap<Span, Writes>,
    /// When each job has last failed.
    failed: BTreeMap<(Span, Partition), Instant>,
    /// When the last job ended. An earlier listing may lack its pack.
    last_job: Instant,
}

/// The writes to a pending span.
struct Writes {
    numbers: BTreeMap<u32, u64>,
    /// When the first one since the last pack was noticed.
    first: Instant,
    last: Instant,
}

impl Archive {
    pub(super) async fn pack_continuously(self: Arc<Self>) {
        let (started, mut situations) = (Instant::now(), self.situation.subscribe());
        let mut packer = Packer {
            archive: Arc::clone(&self),
            writes: BTreeMap::new(),
            failed: BTreeMap::new(),
            last_job: started,
        };
        self.remove_scratch().await;
        while situations.changed().await.is_ok() {
            let situation = situations.borrow_and_update().clone();
            let began = situation
                .as_ref()
                .map_or_else(Instant::now, |one| one.began);
            if began < packer.last_job {
                self.hurry.notify_one();
                continue;
            }
            let flushes = Vec::from_iter(
                self.flushes
                    .lock()
                    .extract_if(.., |(asked, _)| *asked <= began),
            );
            if !flushes.is_empty() {
                let outcome = packer.flush(situation.as_deref()).await;
                for (_, reply) in flushes {
                    // The caller may be gone.
                    let _ = reply.send(outcome.clone());
                }
                self.hurry.notify_one();
            } else if let Some(situation) = situation
                // The other ingesters may still be starting.
                && began >= started + self.settings.interval
                && packer.work(&situation).await
            {
                self.hurry.notify_one();
            }
        }
    }

    /// Packs all that the disks of the cluster have. Returns the time before which the bucket then has all samples.
    pub(super) async fn flush(&self) -> Result<Timestamp, String> {
        let (reply, outcome) = oneshot::channel();
        self.flushes.lock().push((Instant::now(), reply));
        self.hurry.notify_one();
        outcome.await.map_err(|_| "the ingester stops")?
    }
}

impl Packer {
    /// Returns `disks` with the spans marked that are still being written.
    fn with_busy(&mut self, mut disks: Disks) -> Disks {
        self.writes
            .retain(|span, _| disks.pending.contains_key(span));
        for (span, pending) in &mut disks.pending {
            let now = Instant::now();
            let known = self.writes.entry(*span).or_insert(Writes {
                numbers: BTreeMap::new(),
                first: now,
                last: now,
            });
            // A disk that has confirmed the span is no change.
            if (pending.numbers.iter())
                .any(|(node, number)| known.numbers.get(node) != Some(number))
            {
                (known.numbers, known.last) = (pending.numbers.clone(), now);
            }
            let quiet = self.archive.settings.interval * span.hour.map_or(1, |_| QUIET_INTERVALS);
            pending.is_busy = known.last.elapsed() < quiet && known.first.elapsed() < MAX_BUSY;
        }
        disks
    }

    /// Works for about an interval. Returns true if jobs are left that can begin at once.
    async fn work(&mut self, situation: &Situation) -> bool {
        let archive = Arc::clone(&self.archive);
        let (began, now, interval) = (
            Instant::now(),
            archive.node.now(),
            archive.settings.interval,
        );
        let (catalog, disks) = (
            Arc::clone(&situation.catalog),
            self.with_busy(situation.disks.clone()),
        );
        let mut jobs = archive
            .node
            .offload()
            .run(move || plan::jobs(&catalog, &disks, now))
            .await;
        jobs.retain(|job| packer_of(job, situation) == Some(archive.node.id()));
        self.failed
            .retain(|key, _| jobs.iter().any(|job| (job.span, job.partition) == *key));
        let failed_at = |job: &Job| self.failed.get(&(job.span, job.partition)).copied();
        jobs.retain(|job| {
            failed_at(job).is_none_or(|at| at.elapsed() >= interval * PAUSE_INTERVALS)
        });
        jobs.dyn_sort_by_key(failed_at);
        let (mut jobs, mut has_written, mut n_failures) = (jobs.into_iter(), false, 0);
        while (!has_written || began.elapsed() < interval)
            && n_failures < MAX_FAILURES
            && let Some(job) = jobs.next()
        {
            match self.run(&job, situation).await {
                Ok(is_written) => has_written |= is_written,
                Err(_) => n_failures += 1,
            }
        }
        let cleaned = self.clean(situation).await;
        if cleaned.is_err() || self.failed.is_empty() {
            archive.record(Activity::Packing, cleaned);
        }
        n_failures == 0 && jobs.next().is_some()
    }

    /// Returns false if the rows of `job` are not complete yet.
    async fn run(&mut self, job: &Job, situation: &Situation) -> Result<bool, String> {
        let (key, written) = (
            (job.span, job.partition),
            self.archive.write_pack(job, situation).await,
        );
        if matches!(written, Err(JobError::NotYet)) {
            return Ok(false);
        }
        self.last_job = Instant::now();
        if let Err(error) = written {
            let text = format!("the pack of {}: {error}", describe(job.span));
            self.failed.insert(key, self.last_job);
            self.archive.record(Activity::Packing, Err(&text));
            return Err(text);
        }
        self.failed.remove(&key);
        self.writes
            .entry(job.span)
            .and_modify(|writes| writes.first = self.last_job);
        Ok(true)
    }

    /// Writes all packs that are pending, and those of the current hour, whichever ingester would write them otherwise.
    async fn flush(&mut self, situation: Option<&Situation>) -> Result<Timestamp, String> {
        let is_clear = |one: &&Situation| {
            one.disks.missed_deletions.is_empty() && one.catalog.unknown().next().is_none()
        };
        let Some(situation) = situation.filter(is_clear) else {
            let error = self.archive.errors.lock().values().next().cloned();
            return Err(error.unwrap_or_else(|| "a deletion is under way; try again".to_owned()));
        };
        if let Some(member) = situation.bystander() {
            return Err(format!(
                "{} does not answer, or has no --archive.url",
                member.id
            ));
        }
        let now = self.archive.node.now();
        for job in plan::flush(&situation.catalog, &situation.disks, now) {
            let began = Instant::now();
            while !self.run(&job, situation).await? {
                if began.elapsed() > FLUSH_PATIENCE
                    || self.archive.cluster().last_deletion != situation.cluster.last_deletion
                {
                    return Err(format!(
                        "the rows of {} are not complete yet; try again",
                        describe(job.span)
                    ));
                }
                sleep(FLUSH_PAUSE).await;
            }
        }
        Ok(now)
    }

    /// Deletes replaced packs for about an interval, if this is the first ingester that has answered. Returns the first failure.
    async fn clean(&self, situation: &Situation) -> Result<(), Error> {
        let (archive, began) = (&self.archive, Instant::now());
        if situation.packers().min() != Some(archive.node.id()) {
            return Ok(());
        }
        let bucket = archive.bucket().await?;
        let delete = |name: PackName| async move {
            if began.elapsed() < archive.settings.interval {
                bucket.delete(&name.receipt()).await?;
                bucket.delete(&name.object()).await?;
            }
            Ok(())
        };
        let garbage = plan::garbage(&situation.catalog, archive.node.now());
        let outcomes = stream::iter(garbage)
            .map(delete)
            .buffer_unordered(CONCURRENT_DELETIONS);
        outcomes.collect::<Vec<_>>().await.into_iter().collect()
    }
}

/// Picks one of the ingesters that have answered, by rendezvous hashing. Two that disagree only waste work.
fn packer_of(job: &Job, situation: &Situation) -> Option<NodeId> {
    let start = job.span.time().start.as_millis().to_le_bytes();
    let weight = |node: &NodeId| {
        xxh3_64(
            &[
                &start[..],
                &job.partition.first().0.to_le_bytes(),
                &node.0.to_le_bytes(),
            ]
            .concat(),
        )
    };
    situation.packers().max_by_key(weight)
}
