//! Golden bytes, sizes and round trips.
use super::*;
use crate::{EncodedRun, Reader, Values, decode_values, encode_values, hex};
use expect_test::{Expect, expect};
use proptest::prelude::*;

/// Prometheus' staleness marker, whose payload must be preserved.
const STALE_NAN: f64 = f64::from_bits(0x7ff0_0000_0000_0002);

#[track_caller]
fn check(values: &[f64], bytes: Expect) {
    let mut dst = Vec::new();
    encode(&mut dst, values);
    bytes.assert_eq(&hex(&dst));
    let mut reader = Reader::new(&dst);
    let back = decode(&mut reader, values.len()).unwrap();
    assert_eq!(bits(&back), bits(values));
    assert!(reader.finish().is_ok());
}

fn bits(values: &[f64]) -> Vec<u64> {
    values.iter().map(|v| v.to_bits()).collect()
}

#[test]
fn golden_bytes() {
    check(&[0.0; 32], expect!["00 00 00"]);
    check(&[0.5, 0.5, 1.5], expect!["10 0a 02 1e 00"]);
    check(&[10.0, 20.0, 30.0, 40.0], expect!["01 14 14 00"]);
    check(
        &[4096.0, 8192.0, 4096.0, 409600.0],
        expect!["0c 80 40 80 20 02 00 07 00 04 06 30"],
    );
    check(
        &[1.0, STALE_NAN, 3.0, 4.0],
        expect!["0b 01 01 02 00 00 00 00 00 f0 7f 02 02 02 0b"],
    );
    check(
        &[1.0 / 3.0, 2.0 / 3.0],
        expect!["0a 3f d5 55 55 55 55 55 55 d4 16"],
    );
    let cubes: Vec<f64> = (0..24).map(|i| f64::from(i * i * i)).collect();
    check(&cubes, expect!["0d 01 00 04 02 0c 0c 00"]);
    check(&[f64::NAN; 8], expect!["0a 7f f8 00 00 00 00 00 00 00"]);
    check(&[-0.0], expect!["0a 80 00 00 00 00 00 00 00"]);
    check(
        &[f64::INFINITY, f64::MAX, f64::MIN_POSITIVE],
        expect!["09 80 80 80 80 80 80 80 f0 ff 01 01 fb ff ff ff ff ff ff df ff 01 00"],
    );
}

/// Returns a reproducible sequence of pseudo-random numbers in `0..1`.
fn noise(seed: u64) -> impl FnMut() -> f64 {
    let mut state = seed | 1;
    move || {
        state ^= state << 13;
        state ^= state >> 7;
        state ^= state << 17;
        (state >> 11) as f64 / (1u64 << 53) as f64
    }
}

/// Returns the size per sample in hundredths of a byte.
fn hundredths(encode: fn(&mut Vec<u8>, &[f64]), values: &[f64]) -> usize {
    let mut dst = Vec::new();
    encode(&mut dst, values);
    let back = decode(&mut Reader::new(&dst), values.len()).unwrap();
    assert_eq!(bits(&back), bits(values));
    dst.len() * 100 / values.len()
}

#[test]
fn typical_series_are_small() {
    let mut random = noise(7);
    let mut total = 1e6;
    let counter: Vec<f64> = (0..480)
        .map(|_| {
            total += (100.0 + 20.0 * random()).round();
            total
        })
        .collect();
    let seconds: Vec<f64> = counter.iter().map(|v| v / 100.0).collect();
    let pages: Vec<f64> = (0..480)
        .map(|_| (1000.0 + 50.0 * random()).round() * 4096.0)
        .collect();
    let constant = [17.25; 480];
    let noisy: Vec<f64> = (0..480).map(|_| random()).collect();
    let mut reset = counter.clone();
    reset[240..].iter_mut().for_each(|v| *v -= 1_020_000.0);
    let wave: Vec<f64> = (0..480)
        .map(|i| f64::from(i) * 15.0 + (f64::from(i) * 0.05).sin() * 100.0)
        .collect();
    let waves: Vec<f64> = wave.iter().map(|v| (v * 10.0).floor()).collect();
    let all = [
        &counter,
        &seconds,
        &pages,
        &constant[..],
        &noisy,
        &reset,
        &wave,
        &waves,
        &durations(480),
    ];
    let sizes = all.map(|values| hundredths(encode, values));
    expect!["[65, 65, 78, 0, 702, 116, 442, 40, 537]"].assert_eq(&format!("{sizes:?}"));
    let sizes = all.map(|values| hundredths(compress, values));
    expect!["[60, 60, 78, 0, 702, 62, 442, 25, 90]"].assert_eq(&format!("{sizes:?}"));
}

/// Returns the sum of a histogram that observes milliseconds.
fn durations(n: usize) -> Vec<f64> {
    let (mut random, mut sum) = (noise(0x9e37_79b9), 1000.0);
    let next = |_| {
        sum += (random().powi(9) * 900.0).ceil() / 1000.0;
        sum
    };
    (0..n).map(next).collect()
}

#[test]
fn golden_bytes_of_compressed_values() {
    let mut dst = Vec::new();
    compress(&mut dst, &durations(64));
    expect!["1b 14 03 00 01 02 54 95 15 61 55 15 55 45 46 15 25 49 15 55 55 54 3e 00 82 89 7a 04 00 3f 10 7f 07 50 57 75 77 8a 8a 2b b8 91 48 66 0d 95 2f 34 86 ad ea 71 7a 59 f4 3f df 6e 97 9c cb 7a 60 4c d1 a2 05 07 83 c4 2d 07 b6 30 86 d7 2f 1a 7b ce 08 a0 01"].assert_eq(&hex(&dst));
}

/// Returns random walks with steps of any size and few outliers, as whole numbers and as sums of decimals.
fn walks() -> impl Strategy<Value = Vec<f64>> {
    let odd = prop::option::of(prop_oneof![
        Just(STALE_NAN),
        Just(-0.0),
        Just(0.0),
        any::<f64>()
    ]);
    (any::<u64>(), 1..500_usize, 0..56, 0..10, 0..3, odd).prop_map(
        |(seed, n, n_bits, exponent, order, odd)| {
            let mut random = noise(seed);
            let step = |_| {
                ((2.0 * random() - 1.0).powi(5) * 2_f64.powi(n_bits)).floor()
                    / 10_f64.powi(exponent)
            };
            let mut values: Vec<f64> = (0..n).map(step).collect();
            for _ in 0..order {
                (1..n).for_each(|i| values[i] += values[i - 1]);
            }
            if let Some(odd) = odd {
                values[seed as usize % n] = odd;
            }
            values
        },
    )
}

fn columns() -> impl Strategy<Value = Vec<f64>> {
    let float = prop_oneof![
        4 => any::<u64>().prop_map(f64::from_bits),
        4 => (-1000i64..1000).prop_map(|i| i as f64),
        4 => (-100_000i64..100_000, 0u32..6).prop_map(|(i, e)| i as f64 / 10f64.powi(e as i32)),
        1 => Just(STALE_NAN),
        1 => Just(-0.0),
        1 => Just(f64::NEG_INFINITY),
    ];
    prop_oneof![
        prop::collection::vec(float, 1..200),
        prop::collection::vec((0i64..50).prop_map(|i| i as f64 * 0.01), 1..200),
        (any::<[i8; 5]>(), 1usize..300, any::<bool>()).prop_map(|(by, n, is_whole)| {
            let smooth = |i: usize| {
                let power = |(k, by): (usize, &i8)| f64::from(*by) * (i as f64).powi(k as i32);
                let value: f64 = by.iter().enumerate().map(power).sum();
                if is_whole { value } else { value.sin() * 1e3 }
            };
            (0..n).map(smooth).collect()
        }),
        (
            prop::collection::vec((0u64..100).prop_map(|i| i as f64), 20..200),
            any::<u64>(),
            0usize..20
        )
            .prop_map(|(mut values, odd, place)| {
                values[place] = f64::from_bits(odd);
                values
            }),
    ]
}

proptest! {
    #[test]
    fn any_part_of_compressed_floats_round_trips(values in prop_oneof![1 => columns(), 4 => walks()], bounds: [prop::sample::Index; 2]) {
        let (mut dst, n) = (Vec::new(), values.len());
        compress(&mut dst, &values);
        let mut reader = Reader::new(&dst);
        prop_assert_eq!(bits(&decode(&mut reader, n).unwrap()), bits(&values));
        prop_assert!(reader.finish().is_ok());
        let [a, b] = bounds.map(|bound| bound.index(n));
        let part = a.min(b)..a.max(b) + 1;
        let read = Values::read(&mut Reader::new(&dst), n, part.clone()).unwrap();
        prop_assert_eq!(bits(&read.to_numbers()), bits(&values[part]));
        for run in read.runs() {
            let portable = run.to_portable().into_owned();
            prop_assert!(!is_compressed(portable.bytes(), portable.n_encoded()));
            prop_assert_eq!(&Values::from_iter([portable]), &read);
        }
    }

    #[test]
    fn damaged_floats_that_pass_the_check_are_decoded(values in walks(), index in 0..24_usize, byte: u8) {
        let (mut dst, n) = (Vec::new(), values.len());
        compress(&mut dst, &values);
        let index = index % dst.len();
        dst[index] = byte;
        if let Ok(run) = EncodedRun::new(dst.into(), n, 0..n) {
            let read = Values::from_iter([run]);
            prop_assert!(read.to_numbers().iter().all(|value| value.is_finite()) || !read.are_finite());
        }
    }

    #[test]
    fn floats_round_trip_bit_for_bit(values in columns()) {
        let mut dst = Vec::new();
        encode(&mut dst, &values);
        let mut reader = Reader::new(&dst);
        prop_assert_eq!(bits(&decode(&mut reader, values.len()).unwrap()), bits(&values));
        prop_assert!(reader.finish().is_ok());
        // The encoding is never much larger than the floats.
        prop_assert!(dst.len() <= values.len() * 9 + 16);
        let mut wire = Vec::new();
        encode_values(&mut wire, &values);
        prop_assert_eq!(bits(&decode_values(&wire, values.len()).unwrap()), bits(&values));
        prop_assert!(decode_values(&wire, values.len() - 1).is_err());
    }

    #[test]
    fn any_bytes_decode_or_fail_without_panic(bytes: Vec<u8>, n in 1usize..1000) {
        let _ = decode(&mut Reader::new(&bytes), n);
        let _ = decode_values(&bytes, 1000);
    }
}
