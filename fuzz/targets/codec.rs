//! Column codecs: any input is decoded or rejected, and encoded values are decoded to the same bits.
#![no_main]
use libfuzzer_sys::fuzz_target;
use tsdb::codec;

const LIMIT: usize = 1 << 12;

fuzz_target!(|input: &[u8]| {
    let _ = column::decode_values(input, LIMIT);
    let _ = column::decode_times(input, LIMIT);
    let _ = codec::decode_presence(input, LIMIT);
    if let Ok(histograms) = codec::decode_histograms(input, LIMIT) {
        let mut encoded = Vec::new();
        codec::encode_histograms(&mut encoded, &histograms);
        let back = codec::decode_histograms(&encoded, histograms.len());
        // The encoded forms are compared, as the debug output would repeat shared bounds for each histogram.
        let mut again = Vec::new();
        codec::encode_histograms(&mut again, &back.expect("decode what was encoded"));
        assert_eq!(encoded, again);
    }

    // An encoded run that passes the checks can be decoded.
    if let Some((bounds, encoded)) = input.split_first_chunk::<6>() {
        let [n, from, to] =
            [0, 2, 4].map(|i| usize::from(u16::from_le_bytes([bounds[i], bounds[i + 1]])));
        if let Ok(run) = column::EncodedRun::new(encoded.into(), n, from..to) {
            let values: column::Values = [run].into_iter().collect();
            assert_eq!(values.to_numbers().len(), to - from);
        }
    }

    let (words, _) = input.as_chunks::<8>();
    let values: Vec<f64> = words.iter().map(|w| f64::from_le_bytes(*w)).collect();
    let mut encoded = Vec::new();
    column::encode_values(&mut encoded, &values);
    let back = column::decode_values(&encoded, values.len()).expect("decode what was encoded");
    let bits = |values: &[f64]| values.iter().map(|v| v.to_bits()).collect::<Vec<_>>();
    assert_eq!(bits(&values), bits(&back));

    // Sums of small decimals reach the entropy coder and the corrections.
    let sums = input.iter().scan(0.0, |sum, byte| {
        *sum += f64::from(*byte) / 100.0;
        Some(*sum)
    });
    for values in [values, sums.collect()].iter().filter(|v| !v.is_empty()) {
        encoded.clear();
        column::floats::compress(&mut encoded, values);
        let back = column::floats::decode(&mut column::Reader::new(&encoded), values.len());
        assert_eq!(bits(values), bits(&back.expect("decode what was encoded")));
    }

    let times: Vec<i64> = words.iter().map(|w| i64::from_le_bytes(*w)).collect();
    encoded.clear();
    column::encode_times(&mut encoded, &times);
    let back = column::decode_times(&encoded, times.len()).expect("decode what was encoded");
    assert_eq!(times, back);
});
