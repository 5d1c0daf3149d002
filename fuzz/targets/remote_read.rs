//! Remote read: any request and any response is decoded or rejected, and can be encoded again.
#![no_main]
use libfuzzer_sys::fuzz_target;
use remote::query::{ReadRequest, decode_frames, decode_response, frames};

fuzz_target!(|input: &[u8]| {
    if let Ok(request) = ReadRequest::decode(input, &mut |_| true) {
        assert_eq!(
            ReadRequest::decode(&request.encode(), &mut |_| true),
            Ok(request)
        );
    }
    for series in decode_response(input, &mut |_| true, |labels| labels)
        .into_iter()
        .flatten()
    {
        assert!(series.samples.is_sorted_by(|a, b| a.at < b.at));
        assert!(!frames(&series.labels, &series, 0, 100).is_empty());
    }
    let _ = decode_frames(input);
});
