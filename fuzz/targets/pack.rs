//! Packs: any bytes are read or rejected. The input also changes a valid pack, whose checksums are then made to fit.
#![no_main]
use libfuzzer_sys::fuzz_target;
use model::{Millis, Statistic, TimeRange, Timestamp, Windows};
use tsdb::pack::PackRead;

const VALID: &[u8] = include_bytes!("../../testdata/release/pack-1/pack");
const TRAILER_BYTES: usize = 17;

/// Returns the valid pack with a byte replaced for each three bytes of `input`.
fn changed(input: &[u8]) -> Vec<u8> {
    let mut pack = VALID.to_vec();
    for &[high, low, byte] in input.as_chunks::<3>().0.iter().take(16) {
        pack[usize::from(u16::from_be_bytes([high, low])) % VALID.len()] = byte;
    }
    let mut pages = column::Reader::new(&VALID[..VALID.len() - TRAILER_BYTES]);
    let mut offset = 0;
    while let Ok(page) = pages.bytes() {
        let end = VALID.len() - TRAILER_BYTES - pages.rest().len();
        let mut hasher = crc32fast::Hasher::new_with_initial(offset as u32);
        hasher.update(&pack[end - page.len()..end - 4]);
        pack[end - 4..end].copy_from_slice(&hasher.finalize().to_le_bytes());
        offset = end;
    }
    pack
}

fuzz_target!(|input: &[u8]| {
    let hour = Millis::from_seconds(3600);
    let graph = Windows {
        first_end: Timestamp::from_millis(0),
        step: hour,
        n_steps: 48,
        width: hour,
        statistic: Statistic::Sum,
    };
    for pack in [input.to_vec(), changed(input)] {
        for windows in [None, Some(graph)] {
            let _ = PackRead::new(&[pack.len() as u64], &[], TimeRange::ALL, windows).visit_all(
                |_, range| pack[range.start as usize..range.end as usize].to_vec(),
                |slice| {
                    assert!(
                        slice
                            .series
                            .iter()
                            .all(|one| one.values.to_numbers().len() == one.rows.len())
                    )
                },
            );
        }
    }
});
