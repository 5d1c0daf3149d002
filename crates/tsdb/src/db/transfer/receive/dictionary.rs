//! The dictionaries of received rows. A transfer uses the last one of its group and day again if it can.
use model::{GroupKey, Labels, TimeRange};

use super::PendingTransfer;
use crate::{
    codec::{DecodeError, Reader, open, put_uvarint, seal},
    db::{Tsdb, read::store_reader::ReadPurpose},
    dictionary::Dictionary,
    error::TsdbError,
    keys::{FamilyKind, Key, MARK},
    row::DictionaryId,
};

const VERSION: u8 = 1;

impl Tsdb {
    /// Returns a dictionary with `labels` for rows of `group` that are received on `day`, and adds what is new in it to `transfer`.
    ///
    /// The last one grows if it has most of them, so that a day that comes in many pieces stores the labels of each series once.
    pub(super) fn received_dictionary(
        &self,
        transfer: &mut PendingTransfer,
        group: GroupKey,
        day: i64,
        labels: &[Labels],
    ) -> Result<Dictionary, TsdbError> {
        let last = match transfer.last_used.get(&(group, day)) {
            Some(id) => transfer.dictionaries.get(id).cloned(),
            None => self.last_received_dictionary(group, day)?,
        };
        let mut dictionary =
            match last.filter(|last| 2 * last.find_all(labels).flatten().count() >= labels.len()) {
                Some(last) => last,
                None => {
                    let id = self
                        .head
                        .dictionary_ids
                        .lock()
                        .allocate_for_transfer(&*self.store)?;
                    transfer.batch.put(
                        &FamilyKind::Blocks.family(day),
                        dictionary_key(group),
                        encode_id(id),
                    );
                    Dictionary::new(id)
                }
            };
        dictionary.extend(labels);
        let stored = dictionary.store(group, day, &mut transfer.batch);
        dictionary.confirm_stored(stored);
        transfer.last_used.insert((group, day), dictionary.id);
        Ok(dictionary)
    }

    /// Returns the dictionary of the last rows of `group` that were received on `day`, unless it is damaged or a deletion covers it.
    fn last_received_dictionary(
        &self,
        group: GroupKey,
        day: i64,
    ) -> Result<Option<Dictionary>, TsdbError> {
        let family = FamilyKind::Blocks.family(day);
        let Some(id) = self.store.get(&family, &dictionary_key(group))? else {
            return Ok(None);
        };
        let id = match decode_id(&id) {
            Ok(id) => id,
            Err(source) => {
                let what = format!("the dictionary of received rows of group {group}");
                self.damage
                    .report(&TsdbError::corrupt(&family, what, source));
                return Ok(None);
            }
        };
        let tombstones = self.tombstones.current();
        if tombstones.values().any(|t| id < t.next_dictionary) {
            return Ok(None);
        }
        let range = TimeRange::at(FamilyKind::Blocks.start(day));
        let mut dictionary = self
            .reader(ReadPurpose::Maintenance)
            .load_dictionary(group, id, range)?;
        dictionary.sort();
        // New series would get the ordinals of lost ones.
        Ok((!dictionary.damaged).then_some(dictionary))
    }
}

/// Returns the key of the dictionary of received rows in a family of blocks.
fn dictionary_key(group: GroupKey) -> Vec<u8> {
    Key::tag(MARK).group(group).bytes()
}

fn encode_id(id: DictionaryId) -> Vec<u8> {
    let mut body = vec![VERSION];
    put_uvarint(&mut body, u64::from(id.0));
    seal(body)
}

fn decode_id(sealed: &[u8]) -> Result<DictionaryId, DecodeError> {
    let mut reader = Reader::new(open(sealed, VERSION)?);
    let id = u32::try_from(reader.uvarint()?);
    let id = id.map_err(|_| reader.error("dictionary ID out of bounds"))?;
    reader.finish()?;
    Ok(DictionaryId(id))
}

#[cfg(test)]
mod tests {
    use expect_test::expect;

    use super::*;

    #[test]
    fn golden_bytes() {
        let bytes = encode_id(DictionaryId(300));
        expect!["01 ac 02 ec 21 3f 12"].assert_eq(&crate::codec::hex(&bytes));
        assert_eq!(decode_id(&bytes), Ok(DictionaryId(300)));
    }
}
