use std::{fs, io::Cursor};

use model::Series;

use super::*;

const FILES: [&str; 3] = ["index", "chunks/000001", "tombstones"];

fn files() -> [Vec<u8>; 3] {
    FILES.map(|name| {
        fs::read(testdata::own("blocks/01HF7YAT000000000000000000").join(name)).unwrap()
    })
}

fn read(files: [Vec<u8>; 3]) -> Result<Vec<String>, BlockError> {
    let [index, chunks, tombstones] = files.map(|bytes| Box::new(Cursor::new(bytes)));
    let (mut index, mut chunks, tombstones) = (
        Index::open(index)?,
        Chunks::open(chunks)?,
        Tombstones::read(tombstones)?,
    );
    let (mut lines, mut offset) = (Vec::new(), 0);
    while let Some(entry) = index.series_from(offset)? {
        lines.push(format!(
            "{} {}",
            entry.labels.metric_name(),
            entry.labels.value("encoding")
        ));
        let mut series = Series::from_samples(entry.labels, Vec::new());
        entry
            .chunks
            .iter()
            .try_for_each(|chunk| chunks.read(*chunk, &mut series))?;
        tombstones.apply(entry.id, &mut series);
        for sample in series.values().iter() {
            let start = series
                .starts
                .iter()
                .find(|one| one.at == sample.at)
                .map_or(0, |one| one.start.as_millis());
            let native = series.histograms.iter().find(|one| one.at == sample.at);
            let value = native.map_or_else(
                || format!("{:x}", sample.value.to_bits()),
                |one| one.histogram.to_string(),
            );
            lines.push(format!("{} {start} {value}", sample.at.as_millis()));
        }
        offset = entry.place.end;
    }
    Ok(lines)
}

#[test]
fn all_encodings_give_the_samples_that_prometheus_was_given() {
    let (got, wanted) = (
        read(files()).unwrap(),
        fs::read_to_string(testdata::own("blocks/samples.txt")).unwrap(),
    );
    for (got, wanted) in got.iter().zip(wanted.lines()) {
        assert_eq!(got, wanted);
    }
    assert_eq!(got.len(), wanted.lines().count());
}

#[test]
fn a_changed_or_cut_file_gives_an_error_or_the_same_samples() {
    let (whole, mut n_errors) = (read(files()).unwrap(), 0);
    for (file, name) in FILES.iter().enumerate() {
        for position in (0..files()[file].len()).step_by(17) {
            let (mut changed, mut cut) = (files(), files());
            changed[file][position] ^= 0x10;
            cut[file].truncate(position);
            assert!(read(cut).is_err(), "{name} ends at {position}");
            match read(changed) {
                Ok(lines) => assert!(lines == whole, "{name} differs at {position}"),
                Err(_) => n_errors += 1,
            }
        }
    }
    assert!(n_errors > 300, "{n_errors}");
}

#[test]
fn the_encoding_of_downsampled_blocks_is_named() {
    let mut series = Series::from_samples(model::Labels::empty(), Vec::new());
    assert_eq!(
        decode_chunk(&[0xff, 0, 0], &mut series)
            .unwrap_err()
            .to_string(),
        "unknown chunk encoding 255"
    );
}
