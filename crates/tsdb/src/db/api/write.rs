//! Appends, pushes, imports and deletes.
use std::sync::Arc;

use model::{Deletion, GroupKey, GroupSlice, Labels, RowHeader, SeriesId, Stamp, Timestamp};

use crate::{
    db::{
        Tsdb,
        append::{AppendOutcome, Appender, SeriesOrdinals},
        arrivals::Arrival,
        delete::Deleter,
        graft::{self, SealedGroup},
        import::{ImportOutcome, Importer},
        maintain::Maintainer,
        pushed::{PushOutcome, PushedSamples, Pusher, RejectedSample, SeriesName},
        relay::RelayGroup,
        repair::DamagedRange,
        ship::{EncodedRow, OutgoingRow, ReceivedSeries},
        unreplicated,
    },
    error::TsdbError,
    row::RowValues,
};

impl Tsdb {
    /// Returns the ordinals of `labels` in the current dictionary of `group`, which gets the series that it lacks.
    ///
    /// If there are new series and most of the dictionary is unused, a new dictionary replaces it. The caller then sees
    /// another [`SeriesOrdinals::dictionary`] and must define all its series again. New series become durable with the
    /// next row.
    pub fn define(&self, group: GroupKey, labels: &[Labels]) -> SeriesOrdinals {
        Appender::new(&self.inner).define(group, labels)
    }

    /// Like [`Tsdb::define`], but calls `admit` for each series that no dictionary of the group in memory contains.
    /// Series that are not admitted get [`Ordinal::REJECTED`](crate::Ordinal::REJECTED).
    pub fn define_admitted(
        &self,
        group: GroupKey,
        labels: &[Labels],
        admit: impl FnMut(&Labels) -> bool,
    ) -> SeriesOrdinals {
        Appender::new(&self.inner).define_admitted(group, labels, admit)
    }

    /// Appends one row to `group`: writes its record, which is durable after [`Tsdb::sync`], and keeps a copy in the
    /// head.
    ///
    /// # Errors
    /// [`TsdbError::ReplacedDictionary`] if the ordinals of `values` do not belong to the group's current dictionary;
    /// [`TsdbError::OutOfOrder`] and [`TsdbError::OutOfBounds`] if the row's slot is not accepted; an error of the
    /// store. In all cases the head is unchanged.
    pub fn append(
        &self,
        group: GroupKey,
        header: RowHeader,
        values: &RowValues,
    ) -> Result<AppendOutcome, TsdbError> {
        Appender::new(&self.inner).append(group, header, values)
    }

    /// Like [`Tsdb::append`], but returns a copy of the row, to send it to other databases.
    ///
    /// # Errors
    /// As [`Tsdb::append`].
    pub fn append_outgoing(
        &self,
        group: GroupKey,
        header: RowHeader,
        values: &RowValues,
    ) -> Result<OutgoingRow, TsdbError> {
        Appender::new(&self.inner).append_outgoing(group, header, values)
    }

    /// Appends a row that another database has encoded, and returns the number of its samples.
    ///
    /// # Errors
    /// [`TsdbError::ReplacedDictionary`] if the sender must encode the row again with all labels; [`TsdbError::Corrupt`] if it cannot
    /// be decoded; the errors of [`Tsdb::append`].
    pub fn append_shipped(
        &self,
        group: GroupKey,
        row: &EncodedRow,
        received: &mut ReceivedSeries,
    ) -> Result<usize, TsdbError> {
        Appender::new(&self.inner).append_shipped(group, row, received)
    }

    /// Returns a group outside of the database. The IDs of its dictionaries differ from all others.
    pub fn relay_group(&self, key: GroupKey) -> RelayGroup {
        RelayGroup::new(self.clone(), key)
    }

    /// Appends samples of pushed series in one write. Creates groups and dictionaries as necessary.
    ///
    /// `stamp` returns the stamp of the samples of a group.
    ///
    /// # Errors
    /// [`TsdbError::UnknownSeries`] or an error of the store; no sample is stored then. Rejected samples are part of the outcome.
    pub fn append_pushed(
        &self,
        series: &[PushedSamples<'_>],
        stamp: &dyn Fn(GroupKey) -> Stamp,
    ) -> Result<PushOutcome, TsdbError> {
        Pusher::new(&self.inner).push(series, stamp, false)
    }

    /// Like [`Tsdb::append_pushed`], but accepts out-of-order samples of any age within retention.
    ///
    /// # Errors
    /// As [`Tsdb::append_pushed`].
    pub fn backfill(
        &self,
        series: &[PushedSamples<'_>],
        stamp: &dyn Fn(GroupKey) -> Stamp,
    ) -> Result<PushOutcome, TsdbError> {
        Pusher::new(&self.inner).push(series, stamp, true)
    }

    /// Returns the samples that conflict with a stored one: same series and time, but another value. Nothing is stored.
    ///
    /// # Errors
    /// An error of the store.
    pub fn find_conflicts(
        &self,
        series: &[PushedSamples<'_>],
    ) -> Result<Vec<RejectedSample>, TsdbError> {
        Pusher::new(&self.inner).find_conflicts(series)
    }

    /// Returns true if a pushed series is in memory.
    pub fn has_pushed_series(&self, id: SeriesId) -> bool {
        Pusher::new(&self.inner).has_pushed_series(id)
    }

    /// Returns the labels of a pushed series, unless its ID is unknown.
    pub fn pushed_labels(&self, series: SeriesName<'_>) -> Option<Labels> {
        Pusher::new(&self.inner).pushed_labels(series)
    }

    /// Stores what [`Tsdb::export`] of another database returned, with its [`Arrival`]s.
    ///
    /// The rows are visible and durable on return. Of two rows of a scraped group for one slot, the one with the better
    /// stamp wins. A pushed group gets the samples that it lacks. Rows before [`Tsdb::first_kept`] and data that is stored
    /// already are skipped, so that an import can be repeated.
    /// A row of a scraped group counts as stored only if all its series can be read.
    ///
    /// Samples that were deleted in the other database stay deleted. `deletion` is the last one that it had applied before the
    /// export began; later ones that this database knows are applied to the slices.
    ///
    /// A call writes one batch, syncs once, and keeps maintenance waiting. Callers pass many groups at once, but only
    /// some megabytes.
    ///
    /// # Errors
    /// An error of the store. The call can be repeated.
    pub fn import(
        &self,
        slices: Vec<GroupSlice>,
        arrivals: &[Arrival],
        deletion: u64,
    ) -> Result<ImportOutcome, TsdbError> {
        Importer::new(&self.inner).import(slices, arrivals, deletion)
    }

    /// Like [`Tsdb::import`], for what [`Export::next_sealed`](crate::Export::next_sealed) returned. Groups are decoded only if the volume
    /// here has other days, other rows of them, or samples that wait for their deletion.
    ///
    /// # Errors
    /// An error of the store, or a damaged group. The call can be repeated.
    pub fn import_sealed(
        &self,
        groups: Vec<SealedGroup>,
        deletion: u64,
    ) -> Result<ImportOutcome, TsdbError> {
        graft::import(&self.inner, groups, deletion)
    }

    /// Returns where damaged data was found since the last call. Each range is returned once.
    ///
    /// Another database may have the rows. Once they are imported, [`Tsdb::finish_repair`] must be called.
    pub fn take_damaged_ranges(&self) -> Vec<DamagedRange> {
        Importer::new(&self.inner).take_damaged_ranges()
    }

    /// Ends the repair of `damaged`, of which all rows were imported again: removes the damaged blocks, and reports the
    /// damage no longer. A damaged block with a row that is not stored elsewhere remains.
    ///
    /// # Errors
    /// An error of the store. The call can be repeated.
    pub fn finish_repair(&self, damaged: &DamagedRange) -> Result<(), TsdbError> {
        Importer::new(&self.inner).finish_repair(damaged)
    }

    /// Applies those of `deletions` that are newer than [`Tsdb::last_deletion`]. They are sorted by number, and replace those of the
    /// last call.
    ///
    /// Readers that begin afterwards do not see the deleted samples. Samples that are pushed later are visible, whatever their time.
    /// The deletions are durable on return.
    ///
    /// # Errors
    /// An error of the store. The call can be repeated.
    pub fn apply_deletions(&self, deletions: &Arc<Vec<Deletion>>) -> Result<(), TsdbError> {
        Deleter::new(&self.inner).apply_deletions(deletions)
    }

    /// Returns the number of the last deletion that was applied, or 0.
    pub fn last_deletion(&self) -> u64 {
        self.inner.tombstones.last_deletion()
    }

    /// Removes the deleted samples from disk, and then the tombstones.
    ///
    /// # Errors
    /// An error of the store. The tombstones then remain, and the call can be repeated.
    pub fn clean_tombstones(&self) -> Result<(), TsdbError> {
        Maintainer::new(&self.inner).clean_tombstones(&Deleter::new(&self.inner))
    }

    /// Records that this database alone has some samples up to `until`.
    ///
    /// # Errors
    /// An error of the store.
    pub fn record_unreplicated(&self, until: Timestamp) -> Result<(), TsdbError> {
        unreplicated::record(&self.inner.unreplicated, &self.inner.families, until)
    }

    /// Returns the time of the newest sample that this database alone has.
    pub fn unreplicated_until(&self) -> Option<Timestamp> {
        *self.inner.unreplicated.lock()
    }
}
