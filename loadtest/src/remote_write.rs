//! Encodes remote write 1.0 requests: Protocol Buffers in Snappy's block format.
//!
//! Source: Prometheus' `prompb/remote.proto`.
use bytes::Bytes;

/// Returns a request with series. Each has sorted labels and samples with times in milliseconds.
pub(super) fn request<'a, Samples: Iterator<Item = (i64, f64)>>(
    all_series: impl Iterator<Item = (&'a [(&'static str, String)], Samples)>,
) -> Bytes {
    let (mut request, mut series, mut field) = (Vec::new(), Vec::new(), Vec::new());
    for (labels, samples) in all_series {
        series.clear();
        for (name, value) in labels {
            field.clear();
            put_bytes(&mut field, 1, name.as_bytes());
            put_bytes(&mut field, 2, value.as_bytes());
            put_bytes(&mut series, 1, &field);
        }
        for (millis, value) in samples {
            // value: double = 1, timestamp: int64 = 2
            field.clear();
            field.push(1 << 3 | 1);
            field.extend_from_slice(&value.to_le_bytes());
            field.push(2 << 3);
            prost::encoding::encode_varint(millis as u64, &mut field);
            put_bytes(&mut series, 2, &field);
        }
        put_bytes(&mut request, 1, &series);
    }
    let compressed = snap::raw::Encoder::new().compress_vec(&request);
    compressed.expect("a request is smaller than 4 GiB").into()
}

/// Appends `bytes` as a length-delimited field.
pub(super) fn put_bytes(dst: &mut Vec<u8>, field: u8, bytes: &[u8]) {
    dst.push(field << 3 | 2);
    prost::encoding::encode_varint(bytes.len() as u64, dst);
    dst.extend_from_slice(bytes);
}
