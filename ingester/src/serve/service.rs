//! The gRPC service `Ingester`.
use std::sync::Arc;

use cluster::SummaryRequest;
use coverage::ShardSet;
use futures::{StreamExt as _, TryStreamExt as _};
use model::{SeriesQuery, Timestamp};
use prost::Message;
use proto::{
    COVERAGE_KEY, DELETION_KEY, STATE_KEY, UNREPLICATED_KEY, WireError,
    v1::{self, ingester_server::Ingester, target_status, targets_request::Detail},
};
use tonic::{Request, Response, Status, metadata::MetadataMap};
use tsdb::Tsdb;

use super::{
    Serving, exemplars, export, is_plain, metadata,
    pinned::Encode,
    stats,
    summarize::{Summarized, summarize},
    time_range,
    write::{skip, write},
};
use crate::{
    batches::{self, Messages},
    error::status,
    replication::scrub,
    scrape::RuleSelection,
    targets::{Health, TargetState},
};

pub(super) struct Service(pub(super) Arc<Serving>);

impl Service {
    /// Returns a response about the present, with the current version of the coverage.
    fn with_current_version<T>(&self, answer: T) -> Response<T> {
        let version = self.0.coverage_version();
        self.with_version(answer, version)
    }

    /// Returns a response that names `version` of the coverage, and the version of the cluster's state.
    pub(super) fn with_version<T>(&self, answer: T, version: u64) -> Response<T> {
        let (mut response, versions) = (Response::new(answer), self.versions(version));
        let metadata = response.metadata_mut();
        metadata.insert(COVERAGE_KEY, version.into());
        metadata.insert(STATE_KEY, versions.state.into());
        if let Some(until) = versions.unreplicated_until_millis {
            metadata.insert(UNREPLICATED_KEY, until.into());
        }
        response
    }

    /// Returns what an answer says about this ingester. `coverage` is the version that was valid before its data was read.
    pub(super) fn versions(&self, coverage: u64) -> v1::Versions {
        v1::Versions {
            coverage: Some(coverage),
            state: self.0.node.cluster.borrow().version,
            unreplicated_until_millis: (self.0.storage.db.unreplicated_until())
                .map(Timestamp::as_millis),
        }
    }

    /// Waits until the last deletion is applied that the caller knows.
    pub(super) async fn wait_for_deletion(&self, request: &MetadataMap) -> Result<(), Status> {
        let last = request.get(DELETION_KEY).and_then(|v| v.to_str().ok());
        let last = last.and_then(|last| last.parse().ok()).unwrap_or(0);
        self.0.wait_for_deletion(last).await
    }

    /// Answers `request`. Also returns the version of the coverage that was valid before.
    pub(super) async fn summarize<M: Send + 'static>(
        &self,
        request: v1::SummarizeRequest,
        encode: Encode<M>,
    ) -> Result<(u64, Summarized<M>), Status> {
        let version = self.0.coverage_version();
        let is_plain = request
            .selections
            .iter()
            .flat_map(|s| &s.selector)
            .all(is_plain);
        let offload = self.0.node.offload().unless(is_plain);
        let request = offload.run(|| SummaryRequest::try_from(request)).await?;
        Ok((
            version,
            summarize(&self.0, Arc::new(request), encode).await?,
        ))
    }

    /// Counts the bytes of `messages` when they are sent.
    pub(super) fn counted<M: Message + 'static>(&self, messages: Messages<M>) -> Messages<M> {
        let sent_bytes = self.0.metrics.sent_bytes.clone();
        let count = move |message: &M| {
            sent_bytes.inc_by(message.encoded_len() as u64);
        };
        messages.inspect_ok(count).boxed()
    }

    /// Returns the query of a request for a list, and the version of the coverage that is valid before the list is read.
    async fn query(
        &self,
        request: Request<v1::LabelsRequest>,
    ) -> Result<(SeriesQuery, u64), Status> {
        self.wait_for_deletion(request.metadata()).await?;
        let (version, request) = (self.0.coverage_version(), request.into_inner());
        let is_plain = request.selectors.iter().all(is_plain);
        let offload = self.0.node.offload().unless(is_plain);
        Ok((offload.run(|| request.try_into()).await?, version))
    }
}

#[tonic::async_trait]
impl Ingester for Service {
    type LabelNamesStream = Messages<v1::StringsResponse>;
    type LabelValuesStream = Messages<v1::StringsResponse>;
    type TargetsStream = Messages<v1::TargetsResponse>;
    type MetadataStream = Messages<v1::MetadataResponse>;
    type SeriesStream = Messages<v1::SeriesResponse>;
    type ExportStream = export::Messages;

    async fn label_names(
        &self,
        request: Request<v1::LabelsRequest>,
    ) -> Result<Response<Self::LabelNamesStream>, Status> {
        let (query, version) = self.query(request).await?;
        let names = self.0.local().labels(None, query).await?;
        Ok(self.with_version(batches::strings(names), version))
    }

    async fn label_values(
        &self,
        request: Request<v1::LabelValuesRequest>,
    ) -> Result<Response<Self::LabelValuesStream>, Status> {
        let name = request.get_ref().name.clone();
        let within = request.get_ref().within.clone();
        let within = within.ok_or(WireError::Missing("a request's bounds"))?;
        let (query, version) = self.query(request.map(|_| within)).await?;
        let values = self.0.local().labels(Some(name), query).await?;
        Ok(self.with_version(batches::strings(values), version))
    }

    async fn series(
        &self,
        request: Request<v1::LabelsRequest>,
    ) -> Result<Response<Self::SeriesStream>, Status> {
        let (query, version) = self.query(request).await?;
        let series = self.0.local().series(query).await?;
        Ok(self.with_version(batches::series(series), version))
    }

    async fn write(
        &self,
        request: Request<v1::WriteRequest>,
    ) -> Result<Response<v1::WriteResponse>, Status> {
        let applied = self.wait_for_deletion(request.metadata()).await;
        applied.map_err(|status| skip(&self.0, status))?;
        let response = write(&self.0, request.into_inner()).await?;
        Ok(Response::new(response))
    }

    async fn clean_tombstones(
        &self,
        request: Request<v1::CleanTombstonesRequest>,
    ) -> Result<Response<v1::CleanTombstonesResponse>, Status> {
        self.0.metrics.count_call("CleanTombstones");
        self.wait_for_deletion(request.metadata()).await?;
        let cleaned = self.0.storage.with_db(Tsdb::clean_tombstones);
        cleaned.await.map_err(|e| status(&e))?;
        Ok(Response::new(v1::CleanTombstonesResponse {}))
    }

    async fn exemplars(
        &self,
        request: Request<v1::ExemplarsRequest>,
    ) -> Result<Response<v1::ExemplarsResponse>, Status> {
        self.0.metrics.count_call("Exemplars");
        let (serving, request) = (Arc::clone(&self.0), request.into_inner());
        let select = move || exemplars::select(&serving, &request);
        let version = self.0.coverage_version();
        let response = self.0.node.offload().run(select).await?;
        Ok(self.with_version(response, version))
    }

    async fn snapshot(
        &self,
        request: Request<v1::SnapshotRequest>,
    ) -> Result<Response<v1::SnapshotResponse>, Status> {
        self.0.metrics.count_call("Snapshot");
        let (snapshots, name) = (self.0.storage.snapshots.clone(), request.into_inner().name);
        let created = self
            .0
            .node
            .offload()
            .run(move || snapshots.create(&name))
            .await;
        created.map_err(|error| status(&error.into()))?;
        Ok(Response::new(v1::SnapshotResponse {}))
    }

    async fn targets(
        &self,
        request: Request<v1::TargetsRequest>,
    ) -> Result<Response<Self::TargetsStream>, Status> {
        self.0.metrics.count_call("Targets");
        let (targets, request) = (self.0.targets.all(), request.into_inner());
        let targets = (targets.into_iter()).map(move |state| target_status(&state, request));
        let messages = batches::messages(targets, |targets| v1::TargetsResponse { targets });
        Ok(self.with_current_version(messages))
    }

    async fn metadata(
        &self,
        request: Request<v1::MetadataRequest>,
    ) -> Result<Response<Self::MetadataStream>, Status> {
        self.0.metrics.count_call("Metadata");
        let (targets, request) = (self.0.targets.clone(), request.into_inner());
        let collect = move || metadata::messages(&targets, &request);
        let messages = self.0.node.offload().run(collect).await;
        Ok(self.with_current_version(messages))
    }

    async fn first_scrapes(
        &self,
        request: Request<v1::FirstScrapesRequest>,
    ) -> Result<Response<v1::FirstScrapesResponse>, Status> {
        self.0.metrics.count_call("FirstScrapes");
        let selection = |message: v1::RuleSelection| {
            Ok(RuleSelection {
                matchers: (&message.selector.unwrap_or_default()).try_into()?,
                range: time_range(message.range)?,
                has_offset: message.has_offset,
            })
        };
        let (first_scrapes, now) = (Arc::clone(&self.0.first_scrapes), self.0.node.now());
        let work = move |db: &Tsdb| {
            let selections = request.into_inner().selections.into_iter().map(selection);
            let selections = selections.collect::<Result<Vec<_>, WireError>>()?;
            (first_scrapes.unscraped(&selections, db, now)).map_err(|error| status(&error))
        };
        let unscraped = self.0.storage.with_db(work).await?;
        Ok(self.with_current_version(v1::FirstScrapesResponse {
            targets: unscraped.targets.iter().map(|key| key.0).collect(),
            is_discovering: unscraped.is_discovering,
        }))
    }

    async fn stats(
        &self,
        request: Request<v1::StatsRequest>,
    ) -> Result<Response<v1::StatsResponse>, Status> {
        self.0.metrics.count_call("Stats");
        let stats = stats::stats(&self.0, request.into_inner()).await?;
        Ok(self.with_current_version(stats))
    }

    async fn export(
        &self,
        request: Request<v1::ExportRequest>,
    ) -> Result<Response<Self::ExportStream>, Status> {
        self.0.metrics.count_call("Export");
        // Read before the rows: the receiver applies all later deletions.
        let deletion = self.0.storage.db.last_deletion();
        let messages = export::export(&self.0, request.into_inner()).await?;
        let mut response = Response::new(messages);
        let metadata = response.metadata_mut();
        metadata.insert(DELETION_KEY, deletion.into());
        Ok(response)
    }

    async fn digests(
        &self,
        request: Request<v1::ExportRequest>,
    ) -> Result<Response<v1::DigestsResponse>, Status> {
        self.0.metrics.count_call("Digests");
        let v1::ExportRequest { shards, range, .. } = request.into_inner();
        let shards = ShardSet::decode(&shards).map_err(WireError::from)?;
        let digests = scrub::digests(&self.0.storage, shards, time_range(range)?).await?;
        Ok(Response::new(digests))
    }

    async fn coverage(
        &self,
        request: Request<v1::CoverageRequest>,
    ) -> Result<Response<v1::CoverageResponse>, Status> {
        let request = request.into_inner();
        let mut tracker = self.0.storage.coverage();
        let ((version, coverage), confirmed) = match request.version {
            0 => (tracker.current(self.0.node.now()), tracker.confirmed()),
            version => {
                let coverage = tracker.version(version);
                let unknown = || Status::not_found("the coverage has changed since");
                (
                    (version, coverage.ok_or_else(unknown)?),
                    Timestamp::default(),
                )
            }
        };
        drop(tracker);

        let message = if version == request.known_version {
            None
        } else if request.shards.is_empty() {
            Some((&*coverage).into())
        } else {
            let shards = ShardSet::decode(&request.shards).map_err(WireError::from)?;
            Some((&coverage.part(&shards, Timestamp::MIN..Timestamp::MAX)).into())
        };
        Ok(Response::new(v1::CoverageResponse {
            version,
            coverage: message,
            watermark_millis: coverage.watermark.as_millis(),
            confirmed_millis: confirmed.as_millis(),
        }))
    }
}

fn target_status(state: &TargetState, request: v1::TargetsRequest) -> v1::TargetStatus {
    let last = state.last_scrape();
    let health = match last.health {
        Health::Unknown => target_status::Health::Unknown,
        Health::Up => target_status::Health::Up,
        Health::Down => target_status::Health::Down,
    };
    let target = match request.detail() {
        Detail::All => (&state.target).into(),
        Detail::WithoutDiscovered => v1::Target::without_discovered(&state.target),
        Detail::OnlyAddress => v1::Target {
            address: state.target.settings.address.clone(),
            ..v1::Target::default()
        },
    };
    v1::TargetStatus {
        target: Some(target),
        key: state.key.0,
        rank: u32::from(state.rank),
        health: health.into(),
        last_error: last.error,
        last_error_cause: last.cause,
        last_scrape_millis: last.started_at.map_or(0, Timestamp::as_millis),
        last_duration_seconds: last.duration_seconds,
    }
}
