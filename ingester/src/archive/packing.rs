//! Finds the packs that this ingester has to write, and deletes those that are replaced.
use std::{collections::BTreeMap, sync::Arc, time::Duration};

use ::archive::{
    Catalog, Error, Partition, Span,
    plan::{self, Disks, Job, PendingDay},
};
use cluster::Cluster;
use futures::{StreamExt as _, TryStreamExt as _, future::join_all, stream};
use model::{DynSort as _, NodeId, Timestamp};
use proto::v1::{self, archive_client::ArchiveClient};
use tokio::time::{Instant, sleep, timeout};
use tonic::Code;
use xxhash_rust::xxh3::xxh3_64;

use super::{Activity, Archive, job::JobError};

/// How long an ingester may take to report its days.
const TIMEOUT: Duration = Duration::from_secs(10);
/// A day that is written all the time is packed after this long nevertheless.
const MAX_BUSY: Duration = Duration::from_secs(3 * 3600);
/// For how many intervals a job that has failed lets the others go first.
const PAUSE_INTERVALS: u32 = 3;
const CONCURRENT_DELETIONS: usize = 8;

/// An ingester that has answered.
pub(super) struct Source {
    pub(super) node: NodeId,
    pub(super) address: String,
    /// `None` if it has no archive.
    pub(super) days: Option<v1::DaysResponse>,
}

/// What a round of packing knows.
pub(super) struct Situation {
    pub(super) cluster: Arc<Cluster>,
    pub(super) catalog: Arc<Catalog>,
    /// This ingester comes first.
    pub(super) sources: Vec<Source>,
    pub(super) disks: Disks,
}

struct Packer {
    archive: Arc<Archive>,
    /// The pending days of the last round, each with the times at which it was first seen so, and last seen changed.
    pending: BTreeMap<i64, (PendingDay, Instant, Instant)>,
    failed: BTreeMap<(Span, Partition), (Instant, String)>,
}

impl Archive {
    pub(super) async fn pack_continuously(self: Arc<Self>) {
        let mut packer = Packer {
            archive: Arc::clone(&self),
            pending: BTreeMap::new(),
            failed: BTreeMap::new(),
        };
        self.remove_scratch().await;
        loop {
            sleep(self.settings.interval).await;
            // The follower reports a bucket that cannot be listed.
            while let Some(situation) = packer.survey().await
                && packer.work(&situation).await
            {}
        }
    }
}

impl Packer {
    /// Returns `None` unless this cluster may write.
    async fn survey(&mut self) -> Option<Situation> {
        let archive = Arc::clone(&self.archive);
        archive.ownership(&*archive.last_catalog()?)?;
        let cluster = archive.cluster();
        let members = cluster.members_of(v1::Role::Ingester);
        let answers = join_all(members.map(|member| self.ask(member))).await;
        let mut sources = Vec::from_iter(answers.into_iter().flatten());
        sources.dyn_sort_by_key(|source| source.node != archive.node.id());
        let catalog = archive.catalog_since(Instant::now()).await.ok()?;
        let owner = archive.ownership(&catalog)?;
        let mut disks = self.disks(&sources, &cluster);
        if owner.number > 1 {
            disks.until = disks.until.max(owner.since);
        }
        // An ingester that joins later does not know what was dropped before.
        archive
            .storage
            .update_border(|border| border.until = border.until.max(disks.until));
        Some(Situation {
            cluster,
            catalog,
            sources,
            disks,
        })
    }

    async fn ask(&self, member: &v1::Member) -> Option<Source> {
        let (node, channels) = (NodeId(member.node), &self.archive.node.components.channels);
        let mut client = ArchiveClient::new(channels.to(&member.grpc).ok()?);
        let call = client.days(cluster::request_for(node, 0, v1::DaysRequest {}));
        let days = match timeout(TIMEOUT, call).await.ok()? {
            Err(status) if status.code() == Code::Unimplemented => None,
            answer => Some(answer.ok()?.into_inner()),
        };
        Some(Source {
            node,
            address: member.grpc.clone(),
            days,
        })
    }

    /// Adds up the answers of `sources`, and notes which days are still being written.
    fn disks(&mut self, sources: &[Source], cluster: &Cluster) -> Disks {
        let mut disks = Disks {
            until: Timestamp::MIN,
            ..Disks::default()
        };
        for (node, answer) in sources
            .iter()
            .filter_map(|one| Some((one.node, one.days.as_ref()?)))
        {
            disks.until = disks.until.max(Timestamp::from_millis(answer.until_millis));
            for day in answer.days.iter().filter(|day| !day.is_archived) {
                let pending = disks.pending.entry(day.day).or_default();
                pending.numbers.insert(node.0, day.number);
                pending.n_bytes +=
                    day.n_bytes / cluster.replication_factor.clamp(1, sources.len()) as u64;
            }
        }
        self.pending
            .retain(|day, _| disks.pending.contains_key(day));
        for (day, pending) in &mut disks.pending {
            let now = Instant::now();
            let (known, first, changed) =
                self.pending
                    .entry(*day)
                    .or_insert((pending.clone(), now, now));
            // A disk that has confirmed the day is no change.
            if pending
                .numbers
                .iter()
                .any(|(node, number)| known.numbers.get(node) != Some(number))
            {
                (*known, *changed) = (pending.clone(), now);
            }
            pending.is_busy =
                changed.elapsed() < self.archive.settings.interval && first.elapsed() < MAX_BUSY;
        }
        disks
    }

    /// Works for about an interval. Returns true if jobs are left.
    async fn work(&mut self, situation: &Situation) -> bool {
        let archive = Arc::clone(&self.archive);
        let (began, now, interval) = (
            Instant::now(),
            archive.node.now(),
            archive.settings.interval,
        );
        let (catalog, disks) = (Arc::clone(&situation.catalog), situation.disks.clone());
        let mut jobs = archive
            .node
            .offload()
            .run(move || plan::jobs(&catalog, &disks, now))
            .await;
        jobs.retain(|job| packer_of(job, situation) == Some(archive.node.id()));
        self.failed
            .retain(|key, _| jobs.iter().any(|job| (job.span, job.partition) == *key));
        let is_paused = |(at, _): &(Instant, String)| at.elapsed() < interval * PAUSE_INTERVALS;
        jobs.retain(|job| {
            !self
                .failed
                .get(&(job.span, job.partition))
                .is_some_and(is_paused)
        });
        let (mut jobs, mut has_written) = (jobs.into_iter(), false);
        while (!has_written || began.elapsed() < interval)
            && let Some(job) = jobs.next()
        {
            let key = (job.span, job.partition);
            match archive.write_pack(&job, situation).await {
                Ok(()) => {
                    has_written = true;
                    self.failed.remove(&key);
                    self.pending
                        .entry(job.span.day)
                        .and_modify(|(_, first, _)| *first = Instant::now());
                }
                Err(JobError::NotYet) => {}
                Err(error) => {
                    let text = format!("the pack of {}: {error}", super::job::describe(job.span));
                    self.failed.insert(key, (Instant::now(), text.clone()));
                    archive.record(Activity::Packing, Err(text));
                    return false;
                }
            }
        }
        let cleaned = self.clean(situation).await;
        if cleaned.is_err() || self.failed.is_empty() {
            archive.record(Activity::Packing, cleaned);
        }
        jobs.next().is_some()
    }

    /// Deletes replaced packs, if this is the first ingester that has answered.
    async fn clean(&self, situation: &Situation) -> Result<(), Error> {
        let archive = &self.archive;
        if packers(situation).min() != Some(archive.node.id()) {
            return Ok(());
        }
        let bucket = &archive.downloads().await?.bucket;
        let all = plan::garbage(&situation.catalog, archive.node.now()).into_iter();
        let (receipts, packs): (Vec<_>, Vec<_>) =
            all.partition(|name| name.starts_with("receipts/"));
        for names in [receipts, packs] {
            let deletions =
                stream::iter(names).map(|name| async move { bucket.delete(&name).await });
            deletions
                .buffer_unordered(CONCURRENT_DELETIONS)
                .try_collect::<()>()
                .await?;
        }
        Ok(())
    }
}

fn packers(situation: &Situation) -> impl Iterator<Item = NodeId> {
    let able = situation
        .sources
        .iter()
        .filter(|source| source.days.is_some());
    able.map(|source| source.node)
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
    packers(situation).max_by_key(weight)
}
