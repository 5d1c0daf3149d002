//! Golden bytes, round trips and corrupt input.
use roaring::RoaringBitmap;

use super::*;
use crate::{
    codec::{hex, histograms::tests::histogram, seal},
    row::OWN_TIME,
};
use expect_test::expect;
use model::{Histogram, NodeId, Outcome, Stamp, histogram::Buckets};
use proptest::prelude::*;

fn row(slot: i64, epoch: u64) -> RowHeader {
    RowHeader {
        slot: Timestamp::from_millis(slot),
        at: Timestamp::from_millis(slot + slot % 7),
        stamp: Stamp {
            outcome: Outcome::Success,
            epoch,
            rank: 0,
            node: NodeId(1),
            timestamps: model::TimestampRules::NONE,
        },
    }
}

fn column(ordinal: u32, samples: &[(u32, f64, Option<i64>)]) -> Column {
    let mut column = Column::new(Ordinal(ordinal));
    for (row, value, time) in samples {
        column.push(*row, *value, time.unwrap_or(OWN_TIME));
    }
    column
}

fn block(rows: &[RowHeader], columns: &[Column]) -> EncodedBlock {
    block_with(Compression::Fast, rows, columns)
}

fn block_with(compression: Compression, rows: &[RowHeader], columns: &[Column]) -> EncodedBlock {
    let mut builder = BlockBuilder::new(rows.to_vec(), compression);
    columns.iter().for_each(|c| builder.push(c.clone()));
    builder.finish().1
}

fn read(
    encoded: &EncodedBlock,
    wanted: &RoaringBitmap,
) -> Result<(BlockHead, Vec<Column>), DecodeError> {
    let head = BlockHead::decode(&encoded.head)?;
    let mut columns = Vec::new();
    let wanted = &wanted.into();
    head.inline_columns(wanted, &mut columns)?;
    if !head.is_inline() {
        for number in head.chunks_with(wanted) {
            let chunk = encoded.chunks.get(number as usize).ok_or(DecodeError {
                offset: 0,
                what: "no such chunk",
            })?;
            head.chunk_columns(
                number,
                chunk,
                wanted,
                &mut TimesReader::new(&|number| lender(&head, encoded, number)),
                &mut columns,
            )?;
        }
    }
    Ok((head, columns))
}

fn lender(
    head: &BlockHead,
    encoded: &EncodedBlock,
    number: u16,
) -> Result<Lender<'static>, DecodeError> {
    let chunk = encoded.chunks.get(usize::from(number));
    head.encoded_columns(Box::new(chunk.cloned().unwrap_or_default()))
}

fn same(a: &[Column], b: &[Column]) -> bool {
    let key = |c: &Column| {
        let bits: Vec<u64> = c.values.to_numbers().iter().map(|v| v.to_bits()).collect();
        let extras = (c.histograms.clone(), c.starts.clone());
        (c.ordinal, c.rows.clone(), bits, c.times.clone(), extras)
    };
    a.iter().map(key).eq(b.iter().map(key))
}

#[test]
fn golden_bytes() {
    let rows = [row(1000, 1), row(16_000, 1), row(31_000, 2)];
    let columns = [
        column(1, &[(0, 1.0, None), (1, 2.0, None), (2, 3.0, None)]),
        column(0, &[(1, 0.5, Some(15_000))]),
    ];
    expect!["01 03 03 01 d0 0f b0 ea 01 00 01 0c 01 00 02 01 00 01 02 02 02 00 01 01 dc 0f b8 e4 03 02 04 02 01 06 00 00 01 02 02 00 09 01 01 02 11 0a 00 01 d9 0f 27 35 5f ec"].assert_eq(&hex(&block(&rows, &columns).head));
}

#[test]
fn golden_bytes_of_histograms() {
    let mut one = column(3, &[(0, 1.0, None), (1, 5.0, None), (2, 3.0, None)]);
    let histogram = Histogram {
        schema: 1,
        count: 2.0,
        sum: 5.0,
        positive: Buckets::from_first(4, vec![2.0]),
        ..Histogram::default()
    };
    one.histograms.push(1, histogram.into());
    one.starts.push(0, Timestamp::from_millis(900));
    let rows = [row(1000, 1), row(16_000, 1), row(31_000, 2)];
    expect!["01 01 03 01 d0 0f b0 ea 01 00 01 0c 01 00 02 01 00 01 02 02 02 00 01 01 01 01 06 27 04 00 1f 03 01 02 01 02 00 00 00 00 00 00 00 00 01 08 01 00 00 01 00 01 04 01 00 01 04 01 01 01 88 0e 02 02 03 11 00 54 c7 ff bb"].assert_eq(&hex(&block(&rows, &[one]).head));
}

fn columns(n_rows: u32) -> impl Strategy<Value = Vec<Column>> {
    let sample = (
        0..n_rows,
        (0i64..5).prop_map(|v| v as f64),
        prop::option::weighted(0.2, 0i64..10),
        prop::option::weighted(0.05, histogram()),
        prop::option::weighted(0.1, 0i64..10),
    );
    let samples = prop::collection::btree_map(0..n_rows, sample, 1..6);
    prop::collection::vec(samples, 0..120).prop_map(|columns| {
        let columns = columns.into_iter().zip(0..);
        columns
            .map(|(samples, i)| {
                let mut column = Column::new(Ordinal(i * 3 % 128));
                for (index, (row, (_, value, time, histogram, start))) in (0..).zip(samples) {
                    let value = histogram.as_ref().map_or(value, |h| h.sum);
                    column.push(row, value, time.unwrap_or(OWN_TIME));
                    if let Some(histogram) = histogram {
                        column.histograms.push(index, histogram.into());
                    }
                    if let Some(start) = start {
                        column.starts.push(index, Timestamp::from_millis(start));
                    }
                }
                column
            })
            .collect()
    })
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(48))]

    #[test]
    fn selected_columns_read_back(columns in columns(10), step in 1usize..4) {
        let rows: Vec<RowHeader> = (0..10).map(|i| row(i * 15_000, i as u64 / 4)).collect();
        let encoded = block(&rows, &columns);
        prop_assert_eq!(encoded.chunks.is_empty(), columns.len() <= CHUNK);
        let wanted: Vec<Column> = columns.iter().step_by(step).cloned().collect();
        let ordinals = wanted.iter().map(|c| c.ordinal.0).collect();
        let (head, found) = read(&encoded, &ordinals).unwrap();
        prop_assert_eq!(head.rows, rows);
        prop_assert!(same(&found, &wanted));
    }

    #[test]
    fn a_narrowed_block_returns_the_samples_of_its_rows(columns in columns(10), from in 0i64..10, n in 0i64..10) {
        let rows: Vec<RowHeader> = (0..10).map(|i| row(i * 7, 0)).collect();
        let encoded = block(&rows, &columns);
        let range = TimeRange::new(Timestamp::from_millis(from * 7), Timestamp::from_millis((from + n) * 7)).unwrap();
        let mut head = BlockHead::decode(&encoded.head).unwrap();
        head.narrow(|row| range.contains(row.at));
        for (i, whole) in columns.iter().enumerate().filter(|(_, c)| c.times.is_empty()) {
            let wanted = RoaringBitmap::from_iter([whole.ordinal.0]);
            let mut found = Vec::new();
            match encoded.chunks.get(i / CHUNK) {
                Some(chunk) => head.chunk_columns((i / CHUNK) as u16, chunk, &(&wanted).into(), &mut TimesReader::new(&|number| lender(&head, &encoded, number)), &mut found),
                None => head.inline_columns(&(&wanted).into(), &mut found),
            }.unwrap();
            let mut part = Column::new(whole.ordinal);
            for (at, row) in whole.rows.iter().enumerate() {
                if (from..=from + n).contains(&i64::from(row)) {
                    part.push_sample(row, &whole.samples(), at);
                }
            }
            let part = (!part.rows.is_empty()).then_some(part);
            prop_assert!(same(&found, part.as_slice()));
        }
    }

    #[test]
    fn any_bytes_decode_or_fail_without_panic(mut body: Vec<u8>, columns in columns(3), at: prop::sample::Index, byte: u8) {
        let all = RoaringBitmap::from_iter(0..200);
        body.insert(0, Compression::Small as u8);
        let mut corrupt = EncodedBlock { head: seal(body), chunks: Vec::new(), summaries: Vec::new(), is_striped: false };
        let _ = read(&corrupt, &all);
        // Changes one byte of a block and corrects its checksum.
        let whole = block(&[row(0, 0), row(1, 1), row(2, 1)], &columns);
        let mut head = whole.head[..whole.head.len() - 4].to_vec();
        let at = at.index(head.len());
        head[at] = byte;
        corrupt = EncodedBlock { head: seal(head), ..whole };
        let _ = read(&corrupt, &all);
    }
}

/// Returns the rows of a block, and `n` columns in them, each of which counts the events of the one before and a few more.
fn buckets(n: u32, n_rows: u32) -> (Vec<RowHeader>, Vec<Column>) {
    let value = |bucket: u32, row: u32| {
        let events: u32 = (0..row).map(|i| i * i * 7919 % 1009).sum();
        f64::from(events * (1 + bucket / 2) + bucket * row / 9)
    };
    let bucket = |bucket| {
        column(
            bucket,
            &Vec::from_iter((0..n_rows).map(|row| (row, value(bucket, row), None))),
        )
    };
    (
        (0..n_rows).map(|i| row(i64::from(i) * 7000, 1)).collect(),
        (0..n).map(bucket).collect(),
    )
}

#[test]
fn golden_bytes_of_relative_columns() {
    let (rows, columns) = buckets(3, 40);
    expect!["02 01 28 01 00 b0 6d 00 00 00 00 02 01 00 01 28 03 01 00 02 00 37 00 00 03 00 00 0a 00 35 86 36 81 90 cd 38 8a 3f 4a ad 4d 32 92 29 97 94 6b 7a 2d cb 3d b9 06 57 48 29 9b 18 a6 0e 67 cd ce 1d dd f8 55 19 b7 36 db 30 f9 79 59 f0 9c 0a 08 03 00 00 01 00 80 40 20 10 0d 18 00 00 00 40 02 00 01 07 83 c1 e0 f0 43 6b a6 1c"].assert_eq(&hex(&block_with(Compression::Small, &rows, &columns).head));
}

#[test]
fn buckets_take_a_fraction_of_their_separate_size() {
    let (rows, columns) = buckets(12, 480);
    let sizes = [Compression::Fast, Compression::Small]
        .map(|compression| block_with(compression, &rows, &columns).head.len());
    assert!(sizes[1] < sizes[0] / 3, "{sizes:?}");
}

proptest! {
    #[test]
    fn any_part_of_relative_columns_is_read(
        wanted in prop::collection::vec(0..20_u32, 0..20),
        (first, length) in (0..80_i64, 0..80_i64),
        others in columns(80),
        odd in prop_oneof![Just(-0.0), Just(0.5), Just(1e17), Just(model::STALE_NAN)],
    ) {
        let (rows, mut columns) = buckets(20, 80);
        columns[7].values.numbers_mut()[0] = odd;
        for (index, other) in [12, 13].into_iter().zip(others) {
            columns[index] = Column { ordinal: Ordinal(index as u32), ..other };
        }
        let [fast, small] = [Compression::Fast, Compression::Small].map(|compression| {
            let mut head = BlockHead::decode(&block_with(compression, &rows, &columns).head).unwrap();
            head.narrow(|row| (first..first + length).contains(&(row.slot.as_millis() / 7000)));
            let mut read = Vec::new();
            head.inline_columns(&(&RoaringBitmap::from_iter(&wanted)).into(), &mut read).unwrap();
            read
        });
        prop_assert!(same(&fast, &small));
    }

    #[test]
    fn damaged_relative_columns_are_read_without_panic(index: prop::sample::Index, byte: u8) {
        let (rows, columns) = buckets(4, 60);
        let mut encoded = block_with(Compression::Small, &rows, &columns);
        encoded.head.truncate(encoded.head.len() - 4);
        *index.get_mut(&mut encoded.head) = byte;
        encoded.head = seal(encoded.head);
        let _ = read(&encoded, &(0..4).collect());
    }
}

/// Returns the rows and columns of `n_metrics` in 30 containers, each of which has its own timestamps and its own first row.
fn containers(n_metrics: u32) -> (Vec<RowHeader>, Vec<Column>) {
    let series = |ordinal: u32| {
        let container = ordinal % 30;
        let sample = |row: u32| {
            (
                row,
                f64::from(ordinal),
                Some(i64::from(row * 7000) - i64::from(row * row * (container + 7919) % 5003)),
            )
        };
        column(ordinal, &Vec::from_iter((container..240).map(sample)))
    };
    (
        (0..240).map(|i| row(i * 7000, 1)).collect(),
        (0..30 * n_metrics).map(series).collect(),
    )
}

#[test]
fn the_metrics_of_a_container_store_their_timestamps_once() {
    let [few, many] = [2, 20].map(|n_metrics| {
        let (rows, columns) = containers(n_metrics);
        block(&rows, &columns).chunks.concat().len()
    });
    assert!(many < 2 * few, "{few} {many}");
    let (rows, columns) = containers(20);
    let mut encoded = block(&rows, &columns);
    let wanted = RoaringBitmap::from_iter(500..540);
    let (head, found) = read(&encoded, &wanted).unwrap();
    assert!(same(&found, &columns[500..540]));

    // A deletion rewrites the chunk that has the timestamps.
    let mut lenders = columns[..CHUNK].to_vec();
    lenders.iter_mut().for_each(|column| column.delete(3));
    encoded.chunks[0] = head.encode_chunk(&lenders);
    assert!(same(&read(&encoded, &wanted).unwrap().1, &found));

    encoded.chunks[0][9] ^= 1;
    assert!(read(&encoded, &wanted).is_err());
}

#[test]
fn golden_bytes_of_borrowed_timestamps() {
    let (rows, columns) = containers(2);
    expect!["01 0b 03 02 01 12 dd 01 00 60 00 00 12 4b 98 55 de"].assert_eq(&hex(&block(
        &rows,
        &columns[..=CHUNK],
    )
    .chunks[1]));
}
