//! A time series database for scraped and pushed samples, over any [`Store`](store::Store).
//!
//! ```text
//!             every 32 rows            every two hours           every day         after retention
//! head + log ──── flush ────> segments ──── compact ────> blocks ── seal ──> volumes ──── drop ───>
//! ```
//!
//! A scrape is one row: [`Tsdb::append`] writes its record to the log and keeps a copy in the head. [`Tsdb::maintain`]
//! does the rest: it flushes, compacts, seals and drops. [`Tsdb::select`] reads in the same direction, head first, so that it
//! sees data that moves meanwhile at least once; rows that it sees twice are merged by group and slot.
//!
//! Pushed samples ([`Tsdb::append_pushed`]) take the same path in groups of their own, whose rows are partial: the
//! samples of several batches are united when they are read, flushed or compacted.
//!
//! [`Tsdb::export`] returns all rows of some shards, and [`Tsdb::receive`] stores them in another database. A new row
//! gets there as an [`OutgoingRow`].
//!
//! [`Tsdb::pack`] writes rows as an object for a bucket, which [`pack`] reads.
//!
//! The crate has no clock, no async runtime and no file access: callers pass `now` and the store.
mod activity;
mod block;
pub mod codec;
mod db;
mod dictionary;
mod error;
mod exemplars;
mod group;
mod index;
mod keys;
pub mod pack;
mod pushed;
mod recent_rows;
mod record;
mod row;
mod table;
mod thin;
mod tombstone;
mod volume;

pub use activity::{Activity, SeriesCount, is_active};
pub use codec::{DecodeError, histograms::fits as histogram_fits};
pub use db::{
    AppendOutcome, Arrival, Copies, Counted, DamagedRange, DelayedDeletion, DiskShare, EncodedRow,
    Export, FORMAT, FloatReader, Grafter, InventoryEntry, Isolation, MAX_AHEAD, MaintenanceStats,
    Needs, NumberedSpan, OpenGroup, OpenTransfer, Options, OutgoingRow, PinnedSelection,
    PushOutcome, PushedSamples, ReceivedSeries, RejectedHistory, RejectedSample, RelayGroup,
    Retention, SampleIndex, SealedPart, Selection, SentSeries, SeriesName, SeriesOrdinals, Size,
    Stats, StoredDay, Totals, TransferOutcome, Tsdb, VerifyReport, explicit_times,
};
pub use error::{ErrorKind, RejectReason, TsdbError};
pub use exemplars::{ExemplarOutcome, Exemplars};
pub use index::{CardinalityStats, LabelCardinality, LabelUsage};
pub use row::{DictionaryId, Ordinal, RowValues};
pub use table::merge_replicas;
