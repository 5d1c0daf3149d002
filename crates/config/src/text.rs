//! Reads files in the encodings that editors and shells save them in.
use std::{fs, io, path::Path};

/// Returns the text of the file at `path`, as [`decode_text`] does.
///
/// # Errors
/// If the file cannot be read or decoded.
pub fn read_text(path: &Path) -> io::Result<String> {
    decode_text(fs::read(path)?)
}

/// Decodes UTF-8, or UTF-16 with a byte order mark. The mark is removed.
///
/// # Errors
/// If the bytes have another encoding. The message names the line.
pub fn decode_text(bytes: Vec<u8>) -> io::Result<String> {
    match bytes.as_slice() {
        [0xff, 0xfe, rest @ ..] => utf16(rest, u16::from_le_bytes),
        [0xfe, 0xff, rest @ ..] => utf16(rest, u16::from_be_bytes),
        [0xef, 0xbb, 0xbf, rest @ ..] => utf8(rest.to_vec()),
        [0, 1..=0x7f, ..] | [1..=0x7f, 0, ..] => Err(invalid("UTF-16 without a byte order mark")),
        _ => utf8(bytes),
    }
}

fn utf8(bytes: Vec<u8>) -> io::Result<String> {
    String::from_utf8(bytes).map_err(|error| {
        let valid = &error.as_bytes()[..error.utf8_error().valid_up_to()];
        let line = valid.split(|byte| *byte == b'\n').count();
        invalid(&format!("line {line}: invalid UTF-8"))
    })
}

fn utf16(bytes: &[u8], unit: fn([u8; 2]) -> u16) -> io::Result<String> {
    let (pairs, rest) = bytes.as_chunks();
    let text: Option<String> = char::decode_utf16(pairs.iter().copied().map(unit))
        .map(Result::ok)
        .collect();
    text.filter(|_| rest.is_empty())
        .ok_or_else(|| invalid("invalid UTF-16"))
}

fn invalid(cause: &str) -> io::Error {
    let message = format!("{cause}: save the file as UTF-8");
    io::Error::new(io::ErrorKind::InvalidData, message)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn decoded(bytes: &[u8]) -> String {
        decode_text(bytes.to_vec()).unwrap_or_else(|error| error.to_string())
    }

    #[test]
    fn a_byte_order_mark_chooses_the_encoding() {
        assert_eq!(decoded(b"\xef\xbb\xbfa\xc3\xa4"), "aä");
        assert_eq!(decoded(b"\xff\xfea\0\xe4\0"), "aä");
        assert_eq!(decoded(b"\xfe\xff\0a\0\xe4"), "aä");
    }

    #[test]
    fn other_encodings_are_named() {
        let advice = ": save the file as UTF-8";
        for (bytes, cause) in [
            (&b"a\n# \xe4\n"[..], "line 2: invalid UTF-8"),
            (b"a\0b\0", "UTF-16 without a byte order mark"),
            (b"\xff\xfea\0b", "invalid UTF-16"),
        ] {
            assert_eq!(decoded(bytes), format!("{cause}{advice}"));
        }
    }
}
