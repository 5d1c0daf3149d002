//! Imitates how `kv` compresses ingested entries: with zstd, in blocks that neighboring entries share.
use store::{KeyRange, Store};

use crate::error::TsdbError;

/// The size of a block before compression. A larger entry has a block of its own.
const BLOCK_BYTES: usize = 16 << 10;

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
    let on_disk = compressed(&[&neighbors, key, before]) - compressed(&[&neighbors]);
    let kept = match after {
        [] => 0.0,
        _ => compressed(&[key, after]) / compressed(&[key, before]),
    };
    Ok(on_disk * (1.0 - kept))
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
