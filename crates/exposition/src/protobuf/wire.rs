//! Splits a page into its messages.
use column::protobuf::{FieldError, Fields};

/// The error of an invalid message, with the text of Prometheus' decoder.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub(super) enum WireError {
    /// A field does not decode.
    #[error(transparent)]
    Field(#[from] FieldError),
    /// The length before a message of the page is not a valid varint.
    #[error("clientpb: invalid varint encountered")]
    Length,
    /// The page ends within a message.
    #[error(
        "clientpb: insufficient length of buffer, expected at least {expected} bytes, got {got} bytes"
    )]
    Short {
        /// The required number of bytes from the length on.
        expected: u64,
        /// The actual number of bytes.
        got: usize,
    },
    /// A label name is empty or not valid UTF-8.
    #[error("invalid label name: {0}")]
    LabelName(String),
    /// A label value is not valid UTF-8.
    #[error("invalid label value: {0}")]
    LabelValue(String),
}

/// Returns the length-delimited message at the start of `page` and advances `page` past it.
pub(super) fn next_message<'a>(page: &mut &'a [u8]) -> Result<&'a [u8], WireError> {
    let mut prefix = Fields::new(page);
    let length = prefix.varint().map_err(|_| WireError::Length)?;
    let rest = prefix.rest();
    let prefix_length = page.len() - rest.len();
    // As in Prometheus, a length has at most five bytes.
    if prefix_length > 5 {
        return Err(WireError::Length);
    }
    let message_length = usize::try_from(length).ok();
    let parts = message_length.and_then(|length| rest.split_at_checked(length));
    let (message, rest) = parts.ok_or(WireError::Short {
        expected: prefix_length as u64 + length,
        got: page.len(),
    })?;
    *page = rest;
    Ok(message)
}
