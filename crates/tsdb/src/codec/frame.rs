//! The frame of every record: a version byte, the body, and a CRC-32 over both.
use super::DecodeError;

/// Appends the checksum to `body`, whose first byte is its version.
pub(crate) fn seal(mut body: Vec<u8>) -> Vec<u8> {
    let checksum = crc32fast::hash(&body);
    body.extend_from_slice(&checksum.to_le_bytes());
    body
}

/// Returns `sealed` without its checksum, for a container that has one of its own.
pub(crate) fn unsealed(sealed: &[u8]) -> &[u8] {
    &sealed[..sealed.len() - 4]
}

/// Returns the body of `sealed` without its version byte if the checksum matches and the version is `version`.
pub(crate) fn open(sealed: &[u8], version: u8) -> Result<&[u8], DecodeError> {
    match open_any(sealed)? {
        (v, rest) if v == version => Ok(rest),
        _ => fail(0, "unknown version"),
    }
}

/// Returns the version of `sealed` and the rest of its body if the checksum matches.
pub(crate) fn open_any(sealed: &[u8]) -> Result<(u8, &[u8]), DecodeError> {
    let Some((body, checksum)) = sealed.split_last_chunk::<4>() else {
        return fail(sealed.len(), "truncated");
    };
    if crc32fast::hash(body) != u32::from_le_bytes(*checksum) {
        return fail(body.len(), "checksum does not match");
    }
    match body.split_first() {
        Some((version, rest)) => Ok((*version, rest)),
        None => fail(0, "unknown version"),
    }
}

fn fail<T>(offset: usize, what: &'static str) -> Result<T, DecodeError> {
    Err(DecodeError { offset, what })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_flipped_bit_is_detected() {
        let sealed = seal(vec![1, 2, 3]);
        assert_eq!(open(&sealed, 1), Ok(&[2, 3][..]));
        for bit in 0..sealed.len() * 8 {
            let mut corrupt = sealed.clone();
            corrupt[bit / 8] ^= 1 << (bit % 8);
            assert!(open(&corrupt, 1).is_err());
        }
        assert!(open(&sealed, 2).is_err());
        assert!(open(&[], 1).is_err());
    }
}
