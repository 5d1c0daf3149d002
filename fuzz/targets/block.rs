//! The blocks of Prometheus: any chunk, index and file of tombstones is read or rejected. The checksums are made to fit.
#![no_main]
use std::io::Cursor;

use blocks::{Index, Tombstones};
use libfuzzer_sys::fuzz_target;
use model::{Labels, Series};

fn sealed(bytes: &[u8]) -> Vec<u8> {
    [bytes, &crc32c::crc32c(bytes).to_be_bytes()].concat()
}

fn index(version: u8, symbols: &[u8], series: &[u8]) -> Vec<u8> {
    let mut file = vec![0xBA, 0xAA, 0xD7, 0, version];
    file.extend((symbols.len() as u32).to_be_bytes());
    file.extend(sealed(symbols));
    let toc = [5, file.len() as u64, 0, 0, 0, 0];
    for entry in series.chunks(100) {
        file.push(entry.len() as u8);
        file.extend(sealed(entry));
    }
    [file, sealed(&toc.map(u64::to_be_bytes).concat())].concat()
}

fuzz_target!(|input: &[u8]| {
    let mut series = Series::from_samples(Labels::empty(), Vec::new());
    let _ = blocks::decode_chunk(input, &mut series);
    assert!(series.n_samples() <= 8 * input.len());
    let file = [vec![1, 0x30, 0xBA, 0x30, 1], sealed(input)].concat();
    if let Ok(tombstones) = Tombstones::read(Box::new(Cursor::new(file))) {
        tombstones.apply(1, &mut series);
    }
    let (symbols, entries) = input.split_at(input.len().min(24));
    for file in [
        input.to_vec(),
        index(1, symbols, entries),
        index(2, symbols, entries),
    ] {
        let (mut index, mut offset) = (Index::open(Box::new(Cursor::new(file))), 0);
        while let Ok(Ok(Some(entry))) = index.as_mut().map(|index| index.series_from(offset)) {
            assert!(entry.place.end > offset);
            offset = entry.place.end;
        }
    }
});
