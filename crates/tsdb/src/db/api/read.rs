//! Selects samples and labels, and exports rows.
use std::collections::BTreeMap;

use model::{Catalog, Changes, DataVersion, Labels, Matcher, SeriesQuery, Shard, TimeRange};

use crate::{
    db::{Tsdb, digest, export::Export, label_queries::LabelReader, select::Selection},
    error::TsdbError,
};

impl Tsdb {
    /// Selects the series that match all of `matchers` and returns their data in `range`, one group at a time.
    ///
    /// Groups come in the order of their keys; those without a selected sample in the range are left out. A row is in
    /// range if its own time is, or the explicit timestamp of a selected sample.
    ///
    /// The slice of a scraped group contains all its rows in range, also those without a selected series, so that the
    /// caller sees when a series is absent after it was present. A deleted sample is present with the value
    /// [`model::DELETED_NAN`]. The slice of a pushed group contains only rows with a selected sample.
    ///
    /// A row that is appended during the iteration may or may not be returned. An error of the iterator names damaged
    /// data; the intact data of the same group comes before it, and that of other groups follows.
    ///
    /// # Errors
    /// An error of the store, or a damaged index.
    pub fn select(&self, matchers: &[Matcher], range: TimeRange) -> Result<Selection, TsdbError> {
        Selection::new(&self.inner, matchers, range)
    }

    /// Returns the label names of the series, sorted.
    ///
    /// # Errors
    /// An error of the store, or a damaged index.
    pub fn label_names(&self, query: &SeriesQuery) -> Result<Vec<String>, TsdbError> {
        LabelReader::new(&self.inner).label_names(query)
    }

    /// Returns the values of the label `name` of the series, sorted.
    ///
    /// # Errors
    /// An error of the store, or a damaged index.
    pub fn label_values(&self, name: &str, query: &SeriesQuery) -> Result<Vec<String>, TsdbError> {
        LabelReader::new(&self.inner).label_values(name, query)
    }

    /// Returns the label sets of the series, sorted and without duplicates.
    ///
    /// # Errors
    /// An error of the store, or a damaged index.
    pub fn series(&self, query: &SeriesQuery) -> Result<Vec<Labels>, TsdbError> {
        LabelReader::new(&self.inner).series(query)
    }

    /// Returns true if [`Tsdb::select`] is cheap for these arguments: the matchers scan few label values, they
    /// select at most `max_series` active and few older series, and the time range is short.
    pub fn is_small_select(&self, matchers: &[Matcher], range: TimeRange, max_series: u64) -> bool {
        LabelReader::new(&self.inner).is_small_select(matchers, range, max_series)
    }

    /// Returns true if [`Tsdb::series`] is cheap for `query`.
    pub fn has_few_series(&self, query: &SeriesQuery) -> bool {
        LabelReader::new(&self.inner).has_few_series(query)
    }

    /// Returns true if [`Tsdb::label_values`] is cheap for these arguments: the label has few values, and no index of a
    /// day must be read.
    pub fn has_few_label_values(&self, name: &str, query: &SeriesQuery) -> bool {
        LabelReader::new(&self.inner).has_few_label_values(name, query)
    }

    /// Returns the catalog, or `None` if damage may hide names. The first call reads the indexes of all days.
    ///
    /// # Errors
    /// An error of the store, or a damaged index.
    pub fn catalog(&self) -> Result<Option<Catalog>, TsdbError> {
        LabelReader::new(&self.inner).catalog()
    }

    /// Returns what was appended, imported or dropped since `version`. Deletions are not included.
    ///
    /// A later selection has all writes up to the version in the result.
    pub fn changes_since(&self, version: DataVersion) -> Changes {
        self.inner.changes.lock().since(version)
    }

    /// Returns all that is stored for the groups in `shards` in `range`, by ascending group and then by UTC day.
    ///
    /// For a scraped group, these are all rows with a slot in the range, also those without a sample. A deleted sample
    /// has the value [`model::DELETED_NAN`]. For a pushed group, these are at least the samples that arrived in the
    /// range or within 6 s of it, whatever their timestamps; [`Export::arrivals`] must be imported with them.
    ///
    /// Each slice has the rows of one group and day. An error of the iterator names damaged data; the intact rows of the
    /// same day come before it, and other slices follow.
    ///
    /// # Errors
    /// An error of the store.
    pub fn export(
        &self,
        shards: impl IntoIterator<Item = Shard>,
        range: TimeRange,
    ) -> Result<Export, TsdbError> {
        Export::of_arrivals(&self.inner, shards, range)
    }

    /// Returns the digest of each of `shards` that has rows with slots in `range`.
    ///
    /// Reads all of these rows and thereby verifies their checksums. Corrupt blocks are reported as damage and skipped.
    ///
    /// # Errors
    /// An error of the store.
    pub fn digests(
        &self,
        shards: impl IntoIterator<Item = Shard>,
        range: TimeRange,
    ) -> Result<BTreeMap<Shard, u64>, TsdbError> {
        digest::by_shard(Export::new(&self.inner, shards, range, range, Vec::new())?)
    }
}
