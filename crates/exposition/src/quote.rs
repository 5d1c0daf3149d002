//! Quotes text as Go's `%q` does, which Prometheus uses in its error messages.
use model::quote::push_escaped;

/// The maximum number of bytes that are quoted. A line of a page can have hundreds of megabytes.
const MAX_BYTES: usize = 4096;

/// Quotes `bytes` as Go's `strconv.Quote` does. Bytes that are not valid UTF-8 are escaped as `\xff`.
pub(crate) fn quoted(bytes: &[u8]) -> String {
    if bytes.len() > MAX_BYTES {
        return quoted(&bytes[..MAX_BYTES]) + "...";
    }
    let mut text = String::with_capacity(bytes.len() + 2);
    text.push('"');
    for chunk in bytes.utf8_chunks() {
        chunk
            .valid()
            .chars()
            .for_each(|c| push_escaped(&mut text, c, '"'));
        for byte in chunk.invalid() {
            text.push_str(&format!("\\x{byte:02x}"));
        }
    }
    text.push('"');
    text
}

#[cfg(test)]
mod tests {
    use super::quoted;

    #[test]
    fn bytes_are_quoted_as_in_go() {
        assert_eq!(
            quoted("a\"\\\n\t\0\x7f\u{e9}\u{a0}\u{1f600}\u{e0001}".as_bytes()),
            "\"a\\\"\\\\\\n\\t\\x00\\x7f\u{e9}\\u00a0\u{1f600}\\U000e0001\""
        );
        assert_eq!(quoted(b"{\xff\xc3"), "\"{\\xff\\xc3\"");
    }

    #[test]
    fn long_texts_are_truncated() {
        assert_eq!(quoted(&[b'a'; 5000]), format!("{:?}...", "a".repeat(4096)));
    }
}
