//! Damaged data: it is skipped, reported once, and never missing without notice.
//!
//! Corruption is detected where an entry is read, so a query that needs the entry reports it. If damaged data is
//! skipped when it is compacted or loaded, it is lost. A record of the loss is then kept in the store until retention
//! has passed, and queries for that time report it.
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use model::{GroupKey, TimeRange, Timestamp};
use parking_lot::Mutex;
use store::{Batch, KeyRange, Store};

use crate::{
    codec::{DecodeError, Reader, open, put_bytes, put_varint, seal},
    error::{ErrorKind, TsdbError},
    keys::META,
    volume::IndexId,
};

/// The prefix of the keys of losses in [`META`]; a number follows.
const LOST: &[u8] = b"lost/";
const VERSION: u8 = 1;
/// The largest number of damaged entries and of losses that are remembered.
const MAX_DAMAGE: usize = 1000;

pub(crate) const TRUNCATED: DecodeError = DecodeError {
    offset: 0,
    what: "key is too short",
};

pub(crate) const MISSING_CHUNK: DecodeError = DecodeError {
    offset: 0,
    what: "chunk is missing",
};

/// The known damage of a database.
#[derive(Debug)]
pub(crate) struct Damage {
    store: Arc<dyn Store>,
    state: Mutex<DamageState>,
}

#[derive(Debug, Default)]
struct DamageState {
    /// Descriptions of all damaged entries.
    reported: BTreeSet<String>,
    n_entries: u64,
    /// The descriptions that [`Tsdb::take_damage`](crate::Tsdb::take_damage) has not returned yet.
    new: Vec<String>,
    losses: Vec<(u32, Loss)>,
    places: DamagedPlaces,
    /// The indexes that must be rebuilt.
    indexes: BTreeSet<IndexId>,
}

/// Data that is lost.
#[derive(Clone, Debug, PartialEq, Eq)]
struct Loss {
    /// The group of the data, if it is known.
    group: Option<GroupKey>,
    range: TimeRange,
    what: String,
}

impl Damage {
    pub(crate) fn new(store: Arc<dyn Store>) -> Self {
        let state = Mutex::default();
        Self { store, state }
    }

    /// Returns the number of damaged entries that were found.
    pub(crate) fn n_entries(&self) -> u64 {
        self.state.lock().n_entries
    }

    /// Returns true if damaged rows were found since the start, or recorded as lost before.
    pub(crate) fn has_places(&self) -> bool {
        !self.state.lock().places.0.is_empty()
    }

    /// Returns the last slot of those rows.
    pub(crate) fn last_slot(&self) -> Timestamp {
        let state = self.state.lock();
        let slots = state.places.0.keys().map(|(_, _, last)| *last);
        slots.max().unwrap_or(Timestamp::MIN)
    }

    /// Returns the descriptions of the damage that was found since the last call.
    pub(crate) fn take_new(&self) -> Vec<String> {
        std::mem::take(&mut self.state.lock().new)
    }

    /// Returns the places of damage that were found since the last call.
    pub(crate) fn take_new_places(&self) -> Vec<Place> {
        self.state.lock().places.take_new()
    }

    /// Records that all rows of `place` were received again.
    pub(crate) fn set_repaired(&self, place: Place) {
        self.state.lock().places.set_repaired(place);
    }

    /// Excludes `indexes` from queries until they are rebuilt.
    pub(crate) fn rebuild_indexes(&self, indexes: impl IntoIterator<Item = IndexId>) {
        self.state.lock().indexes.extend(indexes);
    }

    /// Records where data is damaged: with slots in `slots`, and of any group if `group` is `None`. Returns false if the rows
    /// were received again, so that the damage is not worth a report.
    pub(crate) fn note(&self, group: Option<GroupKey>, slots: TimeRange) -> bool {
        self.state.lock().places.add(group, slots)
    }

    /// Reports a damaged entry, unless it was reported before.
    pub(crate) fn report(&self, error: &TsdbError) {
        let description = match error {
            TsdbError::Group { source, .. } => source.chain(),
            error => error.chain(),
        };
        let mut state = self.state.lock();
        if state.reported.contains(&description) {
            return;
        }
        state.n_entries += 1;
        if state.reported.len() < MAX_DAMAGE {
            state.new.push(description.clone());
            state.reported.insert(description);
        }
    }

    /// Records that data in `range` is lost because of `error`: of `group`, or of any group if it is `None`.
    pub(crate) fn record_loss(
        &self,
        group: Option<GroupKey>,
        range: TimeRange,
        error: &TsdbError,
    ) -> Result<(), TsdbError> {
        if !self.note(group, range) {
            return Ok(());
        }
        self.report(error);
        let what = error.chain();
        let loss = Loss { group, range, what };
        let mut state = self.state.lock();
        if state.losses.len() >= MAX_DAMAGE || state.losses.iter().any(|(_, l)| *l == loss) {
            return Ok(());
        }
        let number = state.losses.iter().map(|(n, _)| n + 1).max().unwrap_or(0);
        let mut batch = Batch::new();
        batch.put(META, key(number), loss.encode());
        self.store.write(batch)?;
        state.losses.push((number, loss));
        Ok(())
    }

    /// Loads the losses that earlier runs recorded.
    pub(crate) fn load_losses(&self) -> Result<(), TsdbError> {
        for entry in self.store.scan(META, KeyRange::prefix(LOST))? {
            let Ok((key, value)) = unless_corrupt(entry)?.inspect_err(|error| self.report(error))
            else {
                continue;
            };
            let number = key[LOST.len()..].try_into().map_or(0, u32::from_be_bytes);
            match Loss::decode(&value) {
                Ok(loss) => {
                    let mut state = self.state.lock();
                    if state.reported.insert(loss.what.clone()) {
                        state.n_entries += 1;
                    }
                    state.places.add(loss.group, loss.range);
                    state.losses.push((number, loss));
                }
                Err(source) => {
                    let error = TsdbError::corrupt(META, "the record of a loss", source);
                    self.report(&error);
                }
            }
        }
        Ok(())
    }

    /// Deletes the records of losses from before `oldest`.
    pub(crate) fn forget_losses(&self, oldest: Timestamp) -> Result<(), TsdbError> {
        self.delete_losses(|loss| loss.range.end() < oldest)
    }

    /// Deletes the records of losses of `group` in `range`, whose rows were received again.
    pub(crate) fn forget_lost(
        &self,
        group: Option<GroupKey>,
        range: TimeRange,
    ) -> Result<(), TsdbError> {
        self.delete_losses(|loss| loss.group == group && range.union(loss.range) == range)
    }

    fn delete_losses(&self, is_deleted: impl Fn(&Loss) -> bool) -> Result<(), TsdbError> {
        let mut state = self.state.lock();
        let mut batch = Batch::new();
        for (number, _) in state.losses.iter().filter(|(_, loss)| is_deleted(loss)) {
            batch.delete(META, key(*number));
        }
        if !batch.is_empty() {
            self.store.write(batch)?;
            state.losses.retain(|(_, loss)| !is_deleted(loss));
        }
        Ok(())
    }

    /// Returns the losses in `range` of the groups that `is_selected` accepts, and those of unknown groups.
    pub(crate) fn losses(
        &self,
        range: TimeRange,
        is_selected: impl Fn(GroupKey) -> bool,
    ) -> Vec<TsdbError> {
        let state = self.state.lock();
        let losses = state.losses.iter().map(|(_, loss)| loss);
        losses
            .filter(|l| l.range.overlaps(range) && l.group.is_none_or(&is_selected))
            .map(|loss| {
                let error = TsdbError::Lost {
                    range: loss.range,
                    what: loss.what.clone(),
                };
                match loss.group {
                    Some(group) => error.for_group(group),
                    None => error,
                }
            })
            .collect()
    }

    /// Excludes `index` from queries until it is rebuilt, if `error` says that it is corrupt.
    pub(crate) fn mark_index_damaged(&self, index: IndexId, error: &TsdbError) {
        if error.kind() == ErrorKind::Corrupt {
            self.report(error);
            self.state.lock().indexes.insert(index);
        }
    }

    /// Returns the indexes that are damaged.
    pub(crate) fn damaged_indexes(&self) -> BTreeSet<IndexId> {
        self.state.lock().indexes.clone()
    }

    /// Allows queries to use `index` after it was rebuilt.
    pub(crate) fn mark_index_intact(&self, index: IndexId) {
        self.state.lock().indexes.remove(&index);
    }
}

/// Tells corrupt data, which a read may skip, from an error that must end the read.
pub(crate) fn unless_corrupt<T>(
    read: Result<T, impl Into<TsdbError>>,
) -> Result<Result<T, TsdbError>, TsdbError> {
    match read.map_err(Into::into) {
        Err(error) if error.kind() != ErrorKind::Corrupt => Err(error),
        read => Ok(read),
    }
}

fn key(number: u32) -> Vec<u8> {
    [LOST, &number.to_be_bytes()].concat()
}

impl Loss {
    fn encode(&self) -> Vec<u8> {
        let mut body = vec![VERSION, u8::from(self.group.is_some())];
        body.extend_from_slice(&self.group.map_or(0, |group| group.0).to_le_bytes());
        put_varint(&mut body, self.range.start().as_millis());
        put_varint(&mut body, self.range.end().as_millis());
        put_bytes(&mut body, self.what.as_bytes());
        seal(body)
    }

    fn decode(sealed: &[u8]) -> Result<Self, DecodeError> {
        let mut reader = Reader::new(open(sealed, VERSION)?);
        let has_group = reader.u8()? != 0;
        let group = GroupKey(reader.u64_le()?);
        let start = Timestamp::from_millis(reader.varint()?);
        let end = Timestamp::from_millis(reader.varint()?);
        let range = TimeRange::new(start, end).map_err(|_| reader.error("range out of order"))?;
        let what = reader.text()?.to_owned();
        reader.finish()?;
        Ok(Self {
            group: has_group.then_some(group),
            range,
            what,
        })
    }
}

/// A group, if it is known, and the first and the last slot of damaged rows.
pub(crate) type Place = (Option<GroupKey>, Timestamp, Timestamp);

/// The places of all damage that was found since the start.
#[derive(Debug, Default)]
struct DamagedPlaces(BTreeMap<Place, PlaceState>);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum PlaceState {
    /// [`Tsdb::take_damaged_ranges`](crate::Tsdb::take_damaged_ranges) has not returned it yet.
    New,
    Reported,
    /// All rows were received again. Entries that cannot be read may remain in the files.
    Repaired,
}

impl DamagedPlaces {
    /// Adds a place. Returns false if it was repaired.
    fn add(&mut self, group: Option<GroupKey>, slots: TimeRange) -> bool {
        let place = (group, slots.start(), slots.end());
        let state = self.0.entry(place).or_insert(PlaceState::New);
        *state != PlaceState::Repaired
    }

    /// Returns the places that are new.
    fn take_new(&mut self) -> Vec<Place> {
        let states = self.0.iter_mut();
        let new = states.filter(|(_, state)| **state == PlaceState::New);
        new.map(|(place, state)| {
            *state = PlaceState::Reported;
            *place
        })
        .collect()
    }

    /// Records that all rows of `place` were received again.
    fn set_repaired(&mut self, place: Place) {
        self.0.insert(place, PlaceState::Repaired);
    }
}

#[cfg(test)]
mod tests {
    use expect_test::expect;

    use super::*;

    #[test]
    fn golden_bytes() {
        let loss = Loss {
            group: Some(GroupKey(7)),
            range: TimeRange::new(Timestamp::from_millis(1), Timestamp::from_millis(300)).unwrap(),
            what: "a row".to_owned(),
        };
        let bytes = loss.encode();
        expect!["01 01 07 00 00 00 00 00 00 00 02 d8 04 05 61 20 72 6f 77 18 ad b7 e2"]
            .assert_eq(&crate::codec::hex(&bytes));
        assert_eq!(Loss::decode(&bytes), Ok(loss));
    }
}
