//! The database. Its methods lie in five wings, each of which uses only those before it:
//!
//! ```text
//! state <── read <── write <── upkeep <── transfer
//! ```
//!
//! Locks are taken in this order:
//! 1. maintenance, which a push that holds a group only tries, then the turn of a large group, and then transfers;
//! 2. a map of groups in the [`Head`];
//! 3. groups, by ascending key;
//! 4. the tombstones;
//! 5. one of the other locks of the head, such as the index;
//! 6. the replacement of an index, the written days of the [`Families`], their names, and then their list or one of their caches.
//!
//! Damage, archiving, arrivals, changes, volumes, open transfers and grafted groups have locks under which no other one is taken.
mod read;
mod state;
mod transfer;
mod upkeep;
mod write;

use std::{
    collections::BTreeSet,
    sync::{Arc, OnceLock, atomic::Ordering},
};

use model::{GroupKey, Millis, TimeRange, Timestamp};
use parking_lot::{Mutex, ReentrantMutex};
use store::{Batch, Store};

pub(crate) use self::state::families::slots_around;
pub use self::{
    read::{
        group::Needs,
        isolation::Isolation,
        pinned::{Copies, FloatReader, OpenGroup, PinnedSelection},
        select::Selection,
    },
    state::{
        archiving::NumberedSpan, arrivals::Arrival, horizon::DelayedDeletion, turns::OpenTransfer,
    },
    transfer::{
        export::Export, graft::Grafter, history::RejectedHistory, inventory::InventoryEntry,
        receive::TransferOutcome, repair::DamagedRange, sealed_part::SealedPart,
    },
    upkeep::{
        days::StoredDay,
        estimate::DiskShare,
        maintain::MaintenanceStats,
        stats::{Counted, Size, Stats, Totals},
        verify::VerifyReport,
    },
    write::{
        append::{AppendOutcome, SeriesOrdinals},
        pushed::{PushOutcome, PushedSamples, RejectedSample, SampleIndex, SeriesName},
        relay::RelayGroup,
        ship::{EncodedRow, OutgoingRow, ReceivedSeries, SentSeries},
    },
};
use self::{
    state::{
        archiving::Archiving,
        arrivals::Arrivals,
        changes::ChangeLog,
        counters::Counters,
        damage::Damage,
        families::Families,
        head::{Head, dictionary_ids::DictionaryIds},
        horizon::Horizon,
        size_limit::SizeLimit,
        time_bounds::TimeBounds,
        tombstones::Tombstones,
        turns::Turns,
    },
    transfer::unreplicated::load_unreplicated,
    upkeep::{maintain::Maintenance, retention::load_dropped},
    write::load::load_head,
};
use crate::{
    error::TsdbError,
    keys::{FORMAT_KEY, FamilyKind, META},
    volume::Volume,
};

/// The version of the storage format that this release writes.
pub const FORMAT: u64 = 8;
/// The oldest format that is read. Later ones only add encodings and volumes, into which sealing converts old days.
const OLDEST_FORMAT: u64 = 2;

/// Rows further ahead of the clock are rejected: a single wrong clock must not advance retention.
pub const MAX_AHEAD: Millis = Millis::from_seconds(3600);
/// The largest distance between a row's time and its slot.
pub(crate) const MAX_SLOT_DISTANCE: Millis = Millis::from_seconds(3600);
/// Explicit timestamps may be this much older than their row's slot …
pub(crate) const EXPLICIT_BEFORE: Millis = Millis::from_seconds(3600);
/// … and this much newer, as in Prometheus' scrape loop (`maxAheadTime`).
pub(crate) const EXPLICIT_AFTER: Millis = Millis::from_seconds(600);

/// Returns the explicit timestamps that the row of `slot` can have.
pub fn explicit_times(slot: Timestamp) -> TimeRange {
    TimeRange::between(slot - EXPLICIT_BEFORE, slot + EXPLICIT_AFTER)
}

/// The settings of a database.
/// The default keeps data for fifteen days, and deletes without a delay, as Prometheus does.
#[derive(Clone, Copy, Debug, PartialEq, Eq, educe::Educe)]
#[educe(Default)]
pub struct Options {
    /// How long data is kept, counted back from the newest sample; `None` keeps it forever.
    #[educe(Default = Some(Millis::from_seconds(15 * 86_400)))]
    pub retention: Option<Millis>,
    /// The approximate size in bytes beyond which the oldest days are dropped; `None` sets no limit.
    pub retention_bytes: Option<u64>,
    /// For how long the database runs before a new or lower size limit deletes anything, or a jump of the clock or a shorter retention more than a day.
    pub retention_delay: Millis,
    /// The number of rows of a group that make a segment; at least one.
    #[educe(Default = 32)]
    pub rows_per_segment: usize,
    /// See [`Tsdb::set_out_of_order_window`].
    pub out_of_order_window: Millis,
    /// Whether retention keeps each day until [`Tsdb::set_archived`], and history of any age is stored.
    pub is_archived: bool,
}

/// How much data is kept.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Retention {
    /// How long data is kept, counted back from the newest sample; `None` keeps it forever.
    pub time: Option<Millis>,
    /// The approximate size in bytes beyond which the oldest days are dropped; `None` sets no limit.
    pub bytes: Option<u64>,
}

/// A database in a [`Store`]. Clones share the same database, and all methods may be called from any thread.
#[derive(Clone, Debug, derive_more::Deref)]
#[deref(forward)]
pub struct Tsdb(Arc<Database>);

/// What the clones of a [`Tsdb`] share.
#[derive(Debug)]
pub struct Database {
    store: Arc<dyn Store>,
    head: Head,
    families: Families,

    times: TimeBounds,
    damage: Damage,
    tombstones: Tombstones,
    archiving: OnceLock<Archiving>,
    arrivals: Arrivals,
    changes: Mutex<ChangeLog>,
    counters: Counters,
    unreplicated: Mutex<Option<Timestamp>>,
    /// Locked while data is flushed, compacted, sealed or deleted, which may take minutes.
    maintenance: Mutex<Maintenance>,
    /// Locked by a transfer, and for the short parts of maintenance that it must not overlap: changing the index of a day, applying a
    /// deletion, beginning or ending a volume, and dropping days.
    transfers: ReentrantMutex<()>,
    turns: Turns,
    /// The groups that transfers are adding to volumes.
    grafted: Mutex<BTreeSet<(Volume, GroupKey)>>,
}

impl Tsdb {
    /// Opens the database in `store` at the instant `now` and loads the head from the log.
    ///
    /// # Errors
    /// [`TsdbError::NewerFormat`] if a later release wrote the database; an error of the store.
    pub fn open(
        store: Arc<dyn Store>,
        options: Options,
        now: Timestamp,
    ) -> Result<Self, TsdbError> {
        let has_format = check_format(&*store)?.is_some();
        let (tombstones, errors) = Tombstones::load(&*store)?;
        let arrivals = Arrivals::load(&*store)?;
        let dictionary_ids = DictionaryIds::load(&*store)?;
        let families = Families::open(Arc::clone(&store))?;
        let damage = Damage::new(Arc::clone(&store));
        if !options.is_archived {
            Archiving::forget(&*store)?;
        }
        let (horizon, size_limit) = (Horizon::load(&*store)?, SizeLimit::load(&*store)?);
        let archiving = if options.is_archived {
            Archiving::load(Arc::clone(&store), horizon.first_kept())?.into()
        } else {
            OnceLock::new()
        };
        let db = Self(Arc::new(Database {
            head: Head::new(dictionary_ids, options.rows_per_segment, now),
            families,
            times: TimeBounds::new(options, now, load_dropped(&*store)?),
            unreplicated: Mutex::new(load_unreplicated(&*store)?),
            store,
            changes: Mutex::new(ChangeLog::new(now)),
            counters: Counters::default(),
            damage,
            tombstones,
            archiving,
            arrivals,
            transfers: ReentrantMutex::default(),
            turns: Turns::default(),
            grafted: Mutex::default(),
            maintenance: Mutex::new(Maintenance::new(
                horizon,
                size_limit,
                options.retention_delay,
            )),
        }));
        db.set_horizon(&horizon);
        errors.iter().for_each(|error| db.damage.report(error));
        load_head(&db)?;
        db.prepare_sealing()?;
        db.resume_indexing()?;
        db.mark_dormant()?;
        for kind in [FamilyKind::Blocks, FamilyKind::Index] {
            db.families
                .spans(kind)
                .into_iter()
                .for_each(|day| db.times.note_inactive_day(day));
        }
        db.distrust_loaded_head(now);
        // The time range has the slots of all rows, but not their explicit timestamps.
        let latest = now.max(db.times.latest());
        db.families
            .unsealed
            .limit_inherited(latest + EXPLICIT_AFTER);
        if has_format || db.times.range().is_some() {
            db.times.note_lacking(latest);
        }
        Ok(db)
    }

    /// Sets the first day that is kept.
    fn set_horizon(&self, horizon: &Horizon) {
        let expired_until = horizon.first_kept();
        let held = |all: &Archiving| all.first_kept(expired_until, &self.pending_days());
        let first_kept = self.archiving.get().map_or(expired_until, held);
        self.times.set_horizon(first_kept, horizon.writable_since());
    }

    /// Returns true if pushed samples may be older than the newest of their series.
    pub fn has_out_of_order_window(&self) -> bool {
        self.times.out_of_order_window() > Millis::ZERO
    }

    /// Sets how much older than the newest sample of the database a pushed out-of-order sample may be. Zero rejects all
    /// samples that are older than the newest of their series.
    pub fn set_out_of_order_window(&self, window: Millis) {
        let window = window.as_millis();
        self.times
            .out_of_order_window
            .store(window, Ordering::Relaxed);
    }

    /// Changes the retention of [`Options`]. The next [`Tsdb::maintain`] applies it.
    pub fn set_retention(&self, retention: Retention) {
        *self.times.retention.write() = retention;
    }

    /// Returns how much data is kept.
    pub fn retention(&self) -> Retention {
        *self.times.retention.read()
    }

    /// Returns the size of the file system of the database; `None` if that is unknown.
    pub fn disk_bytes(&self) -> Option<u64> {
        self.store.disk_space().map(|space| space.total_bytes)
    }

    /// Makes all rows appended so far survive a crash of the machine. Without a sync, they survive only a crash of the
    /// process.
    ///
    /// # Errors
    /// An error of the store; rows since the last successful call may then be lost in a crash.
    pub fn sync(&self) -> Result<(), TsdbError> {
        Ok(self.store.sync()?)
    }
}

/// Marks the store with the current format. Returns the one that it had, unless it is new.
fn check_format(store: &dyn Store) -> Result<Option<u64>, TsdbError> {
    store.create_family(META)?;
    let parse = |found: Vec<u8>| String::from_utf8_lossy(&found).parse().unwrap_or(u64::MAX);
    let found = store.get(META, FORMAT_KEY)?.map(parse);
    match found {
        Some(FORMAT) => Ok(found),
        None | Some(OLDEST_FORMAT..FORMAT) => {
            let mut batch = Batch::new();
            batch.put(META, FORMAT_KEY, FORMAT.to_string());
            store.write_synced(batch)?;
            Ok(found)
        }
        Some(found) => Err(TsdbError::NewerFormat {
            found,
            known: FORMAT,
        }),
    }
}

#[cfg(test)]
mod tests;
