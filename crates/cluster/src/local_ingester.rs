//! The reads and writes of an ingester for callers in the same process, where encoding samples for gRPC would take longer than
//! the rest of a query.
use std::sync::Arc;

use coverage::Coverage;
use futures::future::BoxFuture;
use model::{Changes, DataVersion, Labels, SeriesQuery};
use proto::v1;
use tonic::Status;

use crate::{IngesterError, Pin, ReadBatches, SummaryRequest};

/// The summaries or samples of the requested selections, and the pin of their series.
pub type Summaries = (ReadBatches, Arc<dyn Pin>);

/// Calls an ingester directly. The methods that return labels block.
///
/// An ingester registers itself with [`runtime::LocalServices`] under its gRPC address;
/// [`IngesterClient`](crate::IngesterClient) finds it there.
pub trait LocalIngester: Send + Sync {
    /// Returns what the ingester has. Later reads return all rows that it claims.
    fn coverage(&self) -> Arc<Coverage>;

    /// Returns the version of the cluster's state that the ingester knows.
    fn state_version(&self) -> u64;

    /// Waits until the ingester has applied the deletion with the number `last`.
    ///
    /// # Errors
    /// [`IngesterError`] if it has not received the deletion in time.
    fn wait_for_deletion(&self, last: u64) -> BoxFuture<'static, Result<(), IngesterError>>;

    /// Stores pushed samples like the gRPC call `Write`, when the ingester has applied the deletion `last_deletion`.
    fn write(
        &self,
        request: v1::WriteRequest,
        last_deletion: u64,
    ) -> BoxFuture<'static, Result<v1::WriteResponse, Status>>;

    /// Answers like the gRPC call `Summarize`.
    fn summarize(
        &self,
        request: Arc<SummaryRequest>,
    ) -> BoxFuture<'static, Result<Summaries, Status>>;

    /// Returns what the ingester has written since `version`.
    fn changes_since(&self, version: DataVersion) -> Changes;

    /// Returns the label names of the selected series, sorted.
    ///
    /// # Errors
    /// [`IngesterError`]
    fn label_names(&self, query: &SeriesQuery) -> Result<Vec<String>, IngesterError>;

    /// Returns the values of the label `name` of the selected series, sorted.
    ///
    /// # Errors
    /// [`IngesterError`]
    fn label_values(&self, name: &str, query: &SeriesQuery) -> Result<Vec<String>, IngesterError>;

    /// Returns true if `label_values` would take only tens of microseconds.
    fn has_few_label_values(&self, name: &str, query: &SeriesQuery) -> bool;

    /// Returns true if `series` would take only tens of microseconds.
    fn has_few_series(&self, query: &SeriesQuery) -> bool;

    /// Returns the label sets of the selected series, sorted.
    ///
    /// # Errors
    /// [`IngesterError`]
    fn series(&self, query: &SeriesQuery) -> Result<Vec<Labels>, IngesterError>;
}
