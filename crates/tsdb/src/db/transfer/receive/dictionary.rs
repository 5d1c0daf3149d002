//! The dictionaries of received rows. A transfer uses the last one of its group and day again if it can.
use model::{GroupKey, Labels, TimeRange};
use store::Batch;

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
    /// Returns a dictionary for rows of `group` that are received on `day`: the last one if it contains all of `labels`,
    /// or else a new one, which is put into `batch`.
    ///
    /// It never changes, so that all its series are in the index of the day before any other rows use it.
    pub(super) fn received_dictionary(
        &self,
        batch: &mut Batch,
        group: GroupKey,
        day: i64,
        labels: &[Labels],
    ) -> Result<Dictionary, TsdbError> {
        if let Some(last) = self.last_received_dictionary(group, day)?
            && last.find_all(labels).all(|found| found.is_some())
        {
            return Ok(last);
        }
        let id = self
            .head
            .dictionary_ids
            .lock()
            .allocate_for_transfer(&*self.store)?;
        let mut dictionary = Dictionary::new(id);
        dictionary.extend(labels);
        let stored = dictionary.store(group, day, batch);
        dictionary.confirm_stored(stored);
        let family = FamilyKind::Blocks.family(day);
        batch.put(&family, dictionary_key(group), encode_id(id));
        Ok(dictionary)
    }

    /// Returns the dictionary of the last rows of `group` that were received on `day`, unless a deletion covers it.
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
        Ok(Some(dictionary))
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
