//! The gRPC service `Archive`.
use std::{collections::BTreeSet, sync::Arc, time::Duration};

use ::archive::{Catalog, DiskRecord, Removal};
use cluster::Listed;
use coverage::{Archived, ShardTimes};
use futures::stream::{self, BoxStream, StreamExt as _};
use model::{Millis, TimeRange, Timestamp};
use proto::{
    DELETION_KEY, MAX_MESSAGE_BYTES, WireError,
    v1::{self, archive_server},
};
use runtime::MemoryLimits;
use tokio::time::timeout;
use tonic::{Request, Response, Status};
use tsdb::{Tsdb, TsdbError};

use super::Archive;
use crate::{batches, error::status, replication::deletions::wait_for_state};

/// How long the status of a process that has just started waits for its first look at the bucket.
const FIRST_ROUND: Duration = Duration::from_secs(3);

pub(crate) struct Service {
    archive: Arc<Archive>,
    /// The memory of queries.
    limits: Arc<MemoryLimits>,
}

pub(crate) fn server(
    archive: &Arc<Archive>,
    limits: &Arc<MemoryLimits>,
) -> archive_server::ArchiveServer<Service> {
    let (archive, limits) = (Arc::clone(archive), Arc::clone(limits));
    archive_server::ArchiveServer::new(Service { archive, limits })
        .max_decoding_message_size(MAX_MESSAGE_BYTES)
}

impl Service {
    fn writer(&self) -> Result<&Archive, Status> {
        if self.archive.settings.is_read_only {
            return Err(Status::unimplemented(
                "this ingester only reads the archive",
            ));
        }
        Ok(&self.archive)
    }
}

/// Returns the last deletion that the caller knows.
fn last_deletion<T>(request: &Request<T>) -> u64 {
    let number = request.metadata().get(DELETION_KEY);
    number
        .and_then(|number| number.to_str().ok()?.parse().ok())
        .unwrap_or(0)
}

/// Returns the time after the last pack for which the disks do not stand, as after a recovery or a restore.
fn lost_since_last_pack(catalog: &Catalog, border: Archived) -> ShardTimes {
    let Some(end) = catalog.end() else {
        return ShardTimes::new();
    };
    let after_end = |start: Timestamp, until: Timestamp| {
        let start = start.max(end);
        catalog.expected(start..until.max(start))
    };
    let lost = after_end(end, border.until);
    match border.foreign {
        Some(slots) => lost.union(&after_end(slots.start(), slots.end() + Millis::new(1))),
        None => lost,
    }
}

#[tonic::async_trait]
impl archive_server::Archive for Service {
    type LabelsStream = BoxStream<'static, Result<v1::ArchivedLabelsResponse, Status>>;

    async fn days(
        &self,
        request: Request<v1::DaysRequest>,
    ) -> Result<Response<v1::DaysResponse>, Status> {
        cluster::check_role(&request, v1::Role::Ingester)?;
        let archive = self.writer()?;
        let spans = archive.numbered_spans().await;
        let describe = |db: &Tsdb| {
            let message = |span: tsdb::NumberedSpan| {
                Ok(v1::days_response::Day {
                    day: span.day,
                    hour: span.hour.map(u32::from),
                    number: span.number,
                    is_archived: span.is_archived,
                    n_bytes: if span.is_archived || span.hour.is_some() {
                        0
                    } else {
                        db.day_bytes(span.day)?
                    },
                })
            };
            spans
                .into_iter()
                .map(message)
                .collect::<Result<Vec<_>, TsdbError>>()
        };
        let spans = archive
            .storage
            .with_db(describe)
            .await
            .map_err(|error| status(&error))?;
        let (hours, days) = spans.into_iter().partition(|span| span.hour.is_some());
        let mark = archive
            .storage
            .remember(|record| record.new_mark(fastrand::u64(..)))
            .await;
        let DiskRecord {
            border, downtime, ..
        } = archive.storage.disk_record();
        Ok(Response::new(v1::DaysResponse {
            days,
            hours,
            first_millis: border.has_archive().then_some(border.first.as_millis()),
            until_millis: border.until.as_millis(),
            foreign: border.foreign().map(Into::into),
            downtime: Some(downtime.encode()),
            mark,
        }))
    }

    async fn flush(
        &self,
        request: Request<v1::FlushRequest>,
    ) -> Result<Response<v1::FlushResponse>, Status> {
        cluster::check_role(&request, v1::Role::Querier)?;
        let archive = self.writer()?;
        wait_for_state(archive.node.cluster.clone(), last_deletion(&request)).await?;
        let until = archive.flush().await.map_err(Status::failed_precondition)?;
        Ok(Response::new(v1::FlushResponse {
            until_millis: until.as_millis(),
        }))
    }

    async fn status(
        &self,
        request: Request<v1::ArchiveStatusRequest>,
    ) -> Result<Response<v1::ArchiveStatus>, Status> {
        let archive = &self.archive;
        let _ = timeout(FIRST_ROUND, archive.has_looked.wait()).await;
        let (now, catalog) = (archive.node.now(), archive.listing.lock().shown.clone());
        let pending_days =
            BTreeSet::from_iter(archive.pending_spans().await.iter().map(|span| span.day));
        let n_pending_deletions = catalog.as_ref().map_or(0, |catalog| {
            archive.n_pending_deletions(catalog, last_deletion(&request))
        });
        let damage = catalog
            .as_ref()
            .and_then(|catalog| archive.recent_damage(catalog));
        let border = archive.storage.archived();
        let until = border.map_or(Timestamp::MIN, |border| border.until);
        let lost = match (&catalog, border) {
            (Some(catalog), Some(border)) => lost_since_last_pack(catalog, border),
            _ => ShardTimes::new(),
        };
        let summarize = move || catalog.map(|catalog| catalog.summary(now, until));
        let summary = archive.node.offload().run(summarize).await;
        let (is_listed, summary) = (summary.is_some(), summary.unwrap_or_default());
        let range = |time: std::ops::Range<Timestamp>| {
            TimeRange::between(time.start, time.end - Millis::new(1)).into()
        };
        let removal = |removal: Removal| v1::archive_status::Removal {
            selector: removal.selector,
            keep_millis: removal.keep.as_millis(),
            time: Some(range(removal.time)),
            n_bytes: removal.n_bytes,
            not_before_millis: removal.not_before.as_millis(),
        };
        let mut errors = Vec::from_iter(archive.errors.lock().values().cloned());
        errors.extend(damage.map(|error| error.to_string()));
        if errors.is_empty() && !is_listed {
            errors.push("it has not listed the bucket yet".to_owned());
        }
        Ok(Response::new(v1::ArchiveStatus {
            url: archive.settings.shown_url(),
            is_read_only: archive.settings.is_read_only,
            errors,
            n_pending_days: pending_days.len() as u32,
            n_pending_deletions,
            is_listed,
            time: summary.time.map(range),
            n_packs: summary.n_packs,
            n_bytes: summary.n_bytes,
            n_samples: summary.n_samples,
            absent_packs: summary.absent,
            holes: summary.holes.union(&lost).encode(),
            removals: summary.removals.into_iter().map(removal).collect(),
        }))
    }

    async fn labels(
        &self,
        request: Request<v1::ArchivedLabelsRequest>,
    ) -> Result<Response<Self::LabelsStream>, Status> {
        let request = request.into_inner();
        let listed = if request.wants_series {
            Listed::Series
        } else {
            Listed::of_label(request.name)
        };
        let share = request
            .share
            .ok_or(WireError::Missing("a share"))?
            .try_into()?;
        let within = request
            .within
            .ok_or(WireError::Missing("a request's bounds"))?;
        let query = self
            .archive
            .node
            .offload()
            .run(|| within.try_into())
            .await?;
        let (items, report) = self
            .archive
            .labels(listed, query, &share, &self.limits)
            .await?;
        let message = |items, report| Ok(v1::ArchivedLabelsResponse { items, report });
        let lists = batches::batches(items, batches::BATCH_BYTES, String::len);
        let last = message(Vec::new(), Some(report.into()));
        Ok(Response::new(
            stream::iter(lists.map(move |items| message(items, None)).chain([last])).boxed(),
        ))
    }
}
