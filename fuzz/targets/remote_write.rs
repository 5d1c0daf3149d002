//! Remote write: any body is decoded or rejected. Its histograms are valid, and it takes no more memory than it has reserved.
#![no_main]
use libfuzzer_sys::fuzz_target;

fuzz_target!(|input: &[u8]| {
    if let Ok(request) = remote::decompress(input, 1 << 20, &mut |_| true) {
        read(&request);
    }
    read(input);
    // The same bytes as the only histogram of the only series.
    if let Ok(length @ ..125) = u8::try_from(input.len()) {
        read(&[&[0x0a, length + 2, 0x22, length], input].concat());
        // And as its columns in an import.
        read(&[&[0x2a, length + 3, 0xa2, 0x06, length], input].concat());
    }
});

fn read(request: &[u8]) {
    let (mut reserved, mut used) = (0, 0);
    let mut reserve = |n_bytes| {
        reserved += n_bytes;
        true
    };
    let mut check = |labels: &[u8], series: &mut remote::TimeSeries| {
        let labels = remote::decode_labels(labels);
        used += labels.map_or(0, |labels| labels.n_bytes()) + size_of_val(&series.samples[..]);
        for exemplar in &series.exemplars {
            used += size_of_val(exemplar) + exemplar.labels.n_bytes();
        }
        for histogram in series.histograms.iter().flat_map(|(_, decoded)| decoded) {
            histogram.check().unwrap();
            used += histogram.n_bytes();
        }
        Ok(())
    };
    let _ = remote::read(request, &mut reserve, |series| {
        check(&request[series.labels.clone()], series)
    });
    let _ = remote::read_history(request, &mut |n| n < 1 << 20 && reserve(n), &mut check);
    let _ = remote::read_v2(request, true, &mut reserve, check);
    assert!(used <= reserved);
}
