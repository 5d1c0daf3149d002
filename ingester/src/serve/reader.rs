//! Reads from the database of this ingester, for callers in the same process and for the gRPC service.
use std::{num::NonZeroUsize, sync::Arc};

use cluster::{IngesterError, LocalIngester, TakeGroup};
use coverage::Coverage;
use futures::future::BoxFuture;
use model::{Changes, Damage, DataVersion, Labels, Matcher, SeriesQuery, TimeRange};
use parking_lot::Mutex;
use proto::v1;
use runtime::Chain;
use tonic::Status;
use tsdb::{ErrorKind, TsdbError};

use super::{Serving, write::write};

/// The maximum number of damaged entries that a response describes.
const MAX_DAMAGE: usize = 100;

/// Reads from the database and counts the calls. All methods block.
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

    fn select(
        &self,
        matchers: &[Matcher],
        range: TimeRange,
        n_threads: NonZeroUsize,
        take: &TakeGroup<'_>,
    ) -> Result<Vec<Damage>, IngesterError> {
        self.0.metrics.count_call("Select");
        let selection = self
            .0
            .storage
            .db
            .select(matchers, range)
            .map_err(local_error)?;
        let errors = Mutex::new(ReadErrors::default());
        selection.each(n_threads, &|group| match group {
            Ok(slice) => take(slice),
            Err(error) => {
                errors.lock().add(error);
                true
            }
        });
        errors.into_inner().into_damage().map_err(local_error)
    }

    fn changes_since(&self, version: DataVersion) -> Changes {
        self.0.storage.db.changes_since(version)
    }

    fn is_small_select(&self, matchers: &[Matcher], range: TimeRange) -> bool {
        self.0.storage.db.is_small_select(matchers, range)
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

/// The errors of a read.
#[derive(Debug, Default)]
pub(crate) struct ReadErrors {
    damage: Vec<Damage>,
    failure: Option<TsdbError>,
}

impl ReadErrors {
    pub(crate) fn add(&mut self, error: TsdbError) {
        if error.kind() != ErrorKind::Corrupt {
            self.failure.get_or_insert(error);
        } else if self.damage.len() < MAX_DAMAGE {
            self.damage.push(Damage {
                group: error.group(),
                text: Chain(&error).to_string(),
            });
        }
    }

    /// Returns the damaged data that was skipped.
    ///
    /// # Errors
    /// The first error that was not caused by damaged data.
    pub(crate) fn into_damage(self) -> Result<Vec<Damage>, TsdbError> {
        match self.failure {
            Some(failure) => Err(failure),
            None => Ok(self.damage),
        }
    }
}

/// Returns the error for a caller in the same process.
fn local_error(error: TsdbError) -> IngesterError {
    let text = Chain(&error).to_string();
    match error.kind() {
        ErrorKind::Invalid | ErrorKind::Limit => IngesterError::Rejected(text),
        ErrorKind::Unavailable | ErrorKind::Corrupt => IngesterError::Failed(text),
    }
}
