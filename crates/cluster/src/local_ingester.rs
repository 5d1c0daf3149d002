//! The reads and writes of an ingester for callers in the same process, where encoding samples for gRPC would take longer than
//! the rest of a query.
use std::sync::Arc;

use coverage::Coverage;
use model::{Changes, DataVersion, Labels, SeriesQuery};
use proto::v1;
use tonic::Status;

use crate::{Pin, ReadBatches, SummaryRequest};

/// Calls an ingester directly. The methods answer and fail like the gRPC calls of the same names.
///
/// An ingester registers itself with [`runtime::LocalServices`] under its gRPC address;
/// [`IngesterClient`](crate::IngesterClient) finds it there.
#[tonic::async_trait]
pub trait LocalIngester: Send + Sync {
    /// Returns what the ingester has. Later reads return all rows that it claims.
    fn coverage(&self) -> Arc<Coverage>;

    /// Returns the version of the cluster's state that the ingester knows.
    fn state_version(&self) -> u64;

    /// Returns what the ingester has written since `version`.
    fn changes_since(&self, version: DataVersion) -> Changes;

    /// Waits until the ingester has applied the deletion with the number `last`.
    async fn wait_for_deletion(&self, last: u64) -> Result<(), Status>;

    /// Stores pushed samples.
    async fn write(&self, request: v1::WriteRequest) -> Result<v1::WriteResponse, Status>;

    /// Returns the summaries or samples of the requested selections, and the pin of their series.
    async fn summarize(
        &self,
        request: Arc<SummaryRequest>,
    ) -> Result<(ReadBatches, Arc<dyn Pin>), Status>;

    /// Returns the values of the label `name` of the selected series, or their label names if there is no `name`, sorted.
    async fn labels(&self, name: Option<String>, query: SeriesQuery)
    -> Result<Vec<String>, Status>;

    /// Returns the label sets of the selected series, sorted.
    async fn series(&self, query: SeriesQuery) -> Result<Vec<Labels>, Status>;
}
