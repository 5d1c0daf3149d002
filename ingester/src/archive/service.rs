//! The gRPC service `Archive`.
use std::sync::Arc;

use ::archive::Removal;
use cluster::Listed;
use futures::stream::{self, BoxStream, StreamExt as _};
use model::{Millis, TimeRange, Timestamp};
use proto::{
    MAX_MESSAGE_BYTES, WireError,
    v1::{self, archive_server},
};
use runtime::MemoryLimits;
use tonic::{Request, Response, Status};
use tsdb::{Tsdb, TsdbError};

use super::Archive;
use crate::{batches, error::status};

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

#[tonic::async_trait]
impl archive_server::Archive for Service {
    type LabelsStream = BoxStream<'static, Result<v1::ArchivedLabelsResponse, Status>>;

    async fn days(
        &self,
        request: Request<v1::DaysRequest>,
    ) -> Result<Response<v1::DaysResponse>, Status> {
        cluster::check_role(&request, v1::Role::Ingester)?;
        let Archive {
            settings, storage, ..
        } = &*self.archive;
        if settings.is_read_only {
            return Err(Status::unimplemented(
                "this ingester only reads the archive",
            ));
        }
        let number = |db: &Tsdb| {
            let message = |day: tsdb::NumberedDay| {
                Ok(v1::days_response::Day {
                    day: day.day,
                    number: day.number,
                    is_archived: day.is_archived,
                    n_bytes: if day.is_archived {
                        0
                    } else {
                        db.day_bytes(day.day)?
                    },
                })
            };
            let days = db.numbered_days(fastrand::u64(..)).into_iter();
            days.map(message).collect::<Result<_, TsdbError>>()
        };
        Ok(Response::new(v1::DaysResponse {
            days: storage
                .with_db(number)
                .await
                .map_err(|error| status(&error))?,
            until_millis: storage
                .archived()
                .map_or(Timestamp::MIN, |border| border.until)
                .as_millis(),
        }))
    }

    async fn status(
        &self,
        _: Request<v1::ArchiveStatusRequest>,
    ) -> Result<Response<v1::ArchiveStatus>, Status> {
        let archive = &self.archive;
        let (now, catalog) = (archive.node.now(), archive.last_catalog());
        let until = archive
            .storage
            .archived()
            .map_or(Timestamp::MIN, |border| border.until);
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
        let errors = archive.errors.lock().values().cloned().collect();
        Ok(Response::new(v1::ArchiveStatus {
            url: archive.settings.shown_url(),
            is_read_only: archive.settings.is_read_only,
            errors,
            n_pending_days: archive.n_pending_days(),
            is_listed,
            time: summary.time.map(range),
            n_packs: summary.n_packs,
            n_bytes: summary.n_bytes,
            n_samples: summary.n_samples,
            absent_packs: summary.absent.iter().map(|name| name.object()).collect(),
            holes: summary.holes.encode(),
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
