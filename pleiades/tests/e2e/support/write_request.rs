//! Encodes remote write 1.0 requests.
use bytes::Bytes;

/// Returns a request with one series. Its labels are sorted, and the times of its samples are in milliseconds.
pub(crate) fn write_request(labels: &[(&str, &str)], samples: &[(i64, f64)]) -> Bytes {
    let mut series = Vec::new();
    for (name, value) in labels {
        let label = [field(1, name.as_bytes()), field(2, value.as_bytes())];
        series.extend(field(1, &label.concat()));
    }
    for (millis, value) in samples {
        // value: double = 1, timestamp: int64 = 2
        let time = varint(*millis as u64);
        let sample = [&[1 << 3 | 1][..], &value.to_le_bytes(), &[2 << 3], &time];
        series.extend(field(2, &sample.concat()));
    }
    let request = field(1, &series);
    // A Snappy block with one literal, whose length takes four bytes.
    let (length, last) = (request.len() as u64, request.len() as u32 - 1);
    let block = [
        &varint(length)[..],
        &[63 << 2],
        &last.to_le_bytes(),
        &request,
    ];
    block.concat().into()
}

/// Returns `bytes` as a length-delimited field.
fn field(number: u8, bytes: &[u8]) -> Vec<u8> {
    [&[number << 3 | 2][..], &varint(bytes.len() as u64), bytes].concat()
}

fn varint(mut number: u64) -> Vec<u8> {
    let mut bytes = Vec::new();
    while number >= 0x80 {
        bytes.push(number as u8 | 0x80);
        number >>= 7;
    }
    bytes.push(number as u8);
    bytes
}
