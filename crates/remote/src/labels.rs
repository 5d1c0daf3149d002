//! The labels of a series. Most requests repeat known label sets, so they are decoded only on demand.
use column::protobuf::{FieldError, Fields};
use model::{Labels, METRIC_NAME};

use crate::wire::Put as _;

/// The maximum size of the labels of a series, which have to fit into the messages of ingesters.
const MAX_BYTES: usize = 1 << 20;

/// Why a series has no label set.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum LabelsError {
    /// The message is invalid.
    #[error(transparent)]
    Fields(#[from] FieldError),
    /// The labels are too large.
    #[error("the labels of a series have more than {MAX_BYTES} bytes")]
    TooLarge,
    /// The metric name is missing, a label name is empty or repeated, or a text is not UTF-8.
    #[error("invalid metric name or labels")]
    Invalid,
}

/// Decodes the bytes at [`TimeSeries::labels`](crate::TimeSeries::labels). Order does not matter, and labels with empty values are
/// dropped.
///
/// # Errors
/// [`LabelsError`]
pub fn decode_labels(encoded: &[u8]) -> Result<Labels, LabelsError> {
    validate(&mut label_pairs(encoded)?)
}

/// Appends a label in the encoding of [`decode_labels`].
#[inline]
pub fn put_label(dst: &mut Vec<u8>, name: &[u8], value: &[u8]) {
    // Nearly all labels are so short that each length is one byte.
    if let length @ ..0x80 = name.len() + value.len() + 4 {
        dst.extend_from_slice(&[0x0a, length as u8, 0x0a, name.len() as u8]);
        dst.extend_from_slice(name);
        dst.extend_from_slice(&[0x12, value.len() as u8]);
        dst.extend_from_slice(value);
        return;
    }
    dst.nested(1, |label| {
        label.bytes(1, name);
        label.bytes(2, value);
    });
}

/// A name and a value, which may not be valid UTF-8.
pub type LabelPair<'a> = (&'a [u8], &'a [u8]);

/// Returns the labels in the order of their encoding, without checking them.
///
/// # Errors
/// If they do not decode.
pub fn label_pairs(encoded: &[u8]) -> Result<Vec<LabelPair<'_>>, FieldError> {
    let (mut fields, mut pairs) = (Fields::new(encoded), Vec::new());
    while let Some((number, value)) = fields.next().transpose()? {
        if number == 1 {
            pairs.push(label(value.bytes("Labels")?)?);
        }
    }
    Ok(pairs)
}

pub(crate) fn label(message: &[u8]) -> Result<LabelPair<'_>, FieldError> {
    let (mut name, mut text): (&[u8], &[u8]) = (&[], &[]);
    for field in Fields::new(message) {
        let (number, value) = field?;
        match number {
            1 => name = value.bytes("Name")?,
            2 => text = value.bytes("Value")?,
            _ => {}
        }
    }
    Ok((name, text))
}

fn validate(pairs: &mut [LabelPair<'_>]) -> Result<Labels, LabelsError> {
    if pairs.iter().map(|(n, v)| n.len() + v.len()).sum::<usize>() > MAX_BYTES {
        return Err(LabelsError::TooLarge);
    }
    pairs.sort_unstable_by_key(|(name, _)| *name);
    let has_duplicates = pairs.windows(2).any(|pair| pair[0].0 == pair[1].0);
    let has_empty_name = pairs.iter().any(|(name, _)| name.is_empty());
    let texts = pairs
        .iter()
        .map(|(n, v)| str::from_utf8(n).ok().zip(str::from_utf8(v).ok()));
    let labels: Option<Labels> = texts.collect();
    labels
        .filter(|labels| !has_duplicates && !has_empty_name && labels.get(METRIC_NAME).is_some())
        .ok_or(LabelsError::Invalid)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn set(pairs: &[(&str, &str)]) -> Option<String> {
        let mut pairs: Vec<_> = pairs
            .iter()
            .map(|(n, v)| (n.as_bytes(), v.as_bytes()))
            .collect();
        validate(&mut pairs).ok().map(|labels| labels.to_string())
    }

    #[test]
    fn labels_are_sorted_without_empty_values() {
        let set = set(&[("b", "1"), ("__name__", "é.x"), ("a", "")]);
        assert_eq!(set.unwrap(), r#"{__name__="é.x", b="1"}"#);
    }

    #[test]
    fn invalid_labels_are_rejected() {
        assert_eq!(set(&[("a", "1")]), None);
        assert_eq!(set(&[("__name__", "")]), None);
        assert_eq!(set(&[("__name__", "x"), ("", "1")]), None);
        assert_eq!(set(&[("__name__", "x"), ("a", "1"), ("a", "1")]), None);
        assert_eq!(
            validate(&mut [(b"__name__", b"x"), (b"a", b"\xff")]).ok(),
            None
        );
        assert_eq!(
            validate(&mut [(b"__name__", b"x"), (b"\xff", b"a")]).ok(),
            None
        );
    }
}
