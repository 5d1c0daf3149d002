//! Imitates how `kv` compresses ingested entries: with zstd, in blocks that neighboring entries share.
use std::ops::Range;

use store::{KeyRange, Store};

use crate::error::TsdbError;

/// The size of a block before compression. A larger entry has a block of its own.
const BLOCK_BYTES: usize = 16 << 10;
/// What the place of a chunk in a page takes in the head of its block.
const PLACE_BYTES: f64 = 3.0;

/// Returns the bytes of disk that are saved if the value of `key` is `after` in place of `before`. An empty value stands for no entry.
///
/// The two values are compared without their neighbors, which are often alike and would change in the same way.
pub(super) fn saved_bytes(
    store: &dyn Store,
    family: &str,
    key: &[u8],
    before: &[u8],
    after: &[u8],
) -> Result<f64, TsdbError> {
    if before == after {
        return Ok(0.0);
    }
    let neighbors = neighbors(store, family, key, before.len())?;
    Ok(saved_among(&neighbors, key, before, after))
}

/// Like [`saved_bytes`], for the `bytes` of a `page`.
pub(super) fn saved_in_page(page: &[u8], bytes: Range<usize>, before: &[u8], after: &[u8]) -> f64 {
    if before == after {
        return 0.0;
    }
    let place = if after.is_empty() { PLACE_BYTES } else { 0.0 };
    let earlier = page.get(..bytes.start).unwrap_or_default();
    place + saved_among(earlier, &[], before, after)
}

fn saved_among(neighbors: &[u8], key: &[u8], before: &[u8], after: &[u8]) -> f64 {
    let on_disk = compressed(&[neighbors, key, before]) - compressed(&[neighbors]);
    let kept = match after {
        [] => 0.0,
        _ => compressed(&[key, after]) / compressed(&[key, before]),
    };
    on_disk * (1.0 - kept)
}

/// Returns entries that share a block with a value of `n_bytes` at `key`. On average, a value can refer to half of the others.
fn neighbors(
    store: &dyn Store,
    family: &str,
    key: &[u8],
    n_bytes: usize,
) -> Result<Vec<u8>, TsdbError> {
    let (mut bytes, room) = (Vec::new(), BLOCK_BYTES.saturating_sub(n_bytes));
    for entry in store.scan_once(family, KeyRange::starting_at([key, &[0]].concat()))? {
        let (key, value) = entry?;
        if bytes.len() >= room / 2 || bytes.len() + value.len() > room {
            break;
        }
        bytes.extend_from_slice(&key);
        bytes.extend_from_slice(&value);
    }
    Ok(bytes)
}

/// Returns the size of a block of `parts` on disk.
pub(super) fn compressed(parts: &[&[u8]]) -> f64 {
    let block = parts.concat();
    let compressed = zstd::bulk::compress(&block, zstd::DEFAULT_COMPRESSION_LEVEL);
    compressed.map_or(block.len(), |bytes| bytes.len().min(block.len())) as f64
}
