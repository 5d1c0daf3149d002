//! The list of the columns whose samples are all deleted, in the head of an unsealed block.
//!
//! Such a column stays until its day is sealed: a running query may rely on its position, and another column on its timestamps. The list
//! keeps its series out of the answers to label queries meanwhile.
use roaring::RoaringBitmap;

use super::{BlockHead, DELETED, open};
use crate::{
    codec::{DecodeError, Reader, put_uvarint, seal, times},
    record::MAX_ORDINALS,
};

impl BlockHead {
    /// Iterates over the ordinals of the columns that have a sample that is not deleted.
    pub(crate) fn listed(&self) -> impl Iterator<Item = u32> {
        let ordinals = self.ordinals.iter().copied();
        ordinals.filter(|ordinal| self.deleted.binary_search(ordinal).is_err())
    }
}

/// Appends the `flags` of a head, and the list if it is not empty.
pub(super) fn put_flags(dst: &mut Vec<u8>, flags: u8, deleted: &RoaringBitmap) {
    if deleted.is_empty() {
        return dst.push(flags);
    }
    dst.push(flags | DELETED);
    put_uvarint(dst, deleted.len());
    times::encode(dst, &Vec::from_iter(deleted.iter().map(i64::from)));
}

/// Reads what [`put_flags`] wrote.
pub(super) fn read_flags(reader: &mut Reader<'_>) -> Result<(u8, RoaringBitmap), DecodeError> {
    let flags = reader.u8()?;
    if flags & DELETED == 0 {
        return Ok((flags, RoaringBitmap::new()));
    }
    let n @ 1.. = reader.count(MAX_ORDINALS)? else {
        return Err(reader.error("an empty list of deleted columns"));
    };
    let ordinals = times::decode(reader, n)?.into_iter().map(u32::try_from);
    let deleted = ordinals.collect::<Result<_, _>>();
    let deleted = deleted.map_err(|_| reader.error("ordinal out of bounds"))?;
    Ok((flags & !DELETED, deleted))
}

/// Returns the stored `head` with `more` ordinals in its list.
pub(crate) fn add_to_head(head: &[u8], more: &RoaringBitmap) -> Result<Vec<u8>, DecodeError> {
    let (compression, mut reader) = open(head)?;
    let (flags, deleted) = read_flags(&mut reader)?;
    let mut dst = vec![compression as u8];
    put_flags(&mut dst, flags, &(deleted | more));
    dst.extend_from_slice(reader.rest());
    Ok(seal(dst))
}
