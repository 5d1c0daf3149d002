//! Reads from the database of this ingester, for callers in the same process and for the gRPC service.
use std::sync::Arc;

use cluster::{IngesterError, LocalIngester, Pin, Summaries, SummaryRequest};
use coverage::Coverage;
use futures::future::BoxFuture;
use model::{Changes, DataVersion, Labels, SeriesQuery};
use proto::v1;
use tonic::Status;
use tsdb::TsdbError;

use super::{Serving, pinned::unencoded, summarize::summarize, write::write};
use crate::error::status;

/// Reads from the database and counts the calls.
pub(crate) struct Reader(pub(crate) Arc<Serving>);

impl Reader {
    /// Returns the label names of the selected series, sorted.
    pub(crate) fn label_names(&self, query: &SeriesQuery) -> Result<Vec<String>, TsdbError> {
        self.0.metrics.count_call("LabelNames");
        self.0.storage.db.label_names(query)
    }

    /// Returns the values of the label `name` of the selected series, sorted.
    pub(crate) fn label_values(
        &self,
        name: &str,
        query: &SeriesQuery,
    ) -> Result<Vec<String>, TsdbError> {
        self.0.metrics.count_call("LabelValues");
        self.0.storage.db.label_values(name, query)
    }

    /// Returns the label sets of the selected series, sorted.
    pub(crate) fn series(&self, query: &SeriesQuery) -> Result<Vec<Labels>, TsdbError> {
        self.0.metrics.count_call("Series");
        self.0.storage.db.series(query)
    }
}

impl LocalIngester for Reader {
    fn coverage(&self) -> Arc<Coverage> {
        self.0.storage.coverage().current(self.0.node.now()).1
    }

    fn state_version(&self) -> u64 {
        self.0.node.cluster.borrow().version
    }

    fn wait_for_deletion(&self, last: u64) -> BoxFuture<'static, Result<(), IngesterError>> {
        let serving = Arc::clone(&self.0);
        Box::pin(async move { Ok(serving.wait_for_deletion(last).await?) })
    }

    fn write(
        &self,
        request: v1::WriteRequest,
        last_deletion: u64,
    ) -> BoxFuture<'static, Result<v1::WriteResponse, Status>> {
        let serving = Arc::clone(&self.0);
        Box::pin(async move {
            serving.wait_for_deletion(last_deletion).await?;
            write(&serving, request).await
        })
    }

    fn summarize(
        &self,
        request: Arc<SummaryRequest>,
    ) -> BoxFuture<'static, Result<Summaries, Status>> {
        self.0.metrics.count_call("Summarize");
        let serving = Arc::clone(&self.0);
        Box::pin(async move {
            let answer = summarize(&serving, request, unencoded).await?;
            Ok((answer.messages, answer.query as Arc<dyn Pin>))
        })
    }

    fn changes_since(&self, version: DataVersion) -> Changes {
        self.0.storage.db.changes_since(version)
    }

    fn label_names(&self, query: &SeriesQuery) -> Result<Vec<String>, IngesterError> {
        Self::label_names(self, query).map_err(local_error)
    }

    fn label_values(&self, name: &str, query: &SeriesQuery) -> Result<Vec<String>, IngesterError> {
        Self::label_values(self, name, query).map_err(local_error)
    }

    fn has_few_label_values(&self, name: &str, query: &SeriesQuery) -> bool {
        self.0.storage.db.has_few_label_values(name, query)
    }

    fn has_few_series(&self, query: &SeriesQuery) -> bool {
        self.0.storage.db.has_few_series(query)
    }

    fn series(&self, query: &SeriesQuery) -> Result<Vec<Labels>, IngesterError> {
        Self::series(self, query).map_err(local_error)
    }
}

/// Returns the error for a caller in the same process.
fn local_error(error: TsdbError) -> IngesterError {
    status(&error).into()
}
