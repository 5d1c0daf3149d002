//! Replaces what is not Unicode in the strings of a request by U+FFFD.
//!
//! A program that shortens an attribute may cut a character in two. Its SDK repeats that series in every later export, so a refusal
//! would cost all its other metrics until it restarts.
use std::borrow::Cow;

use column::protobuf::{Fields, Value};
use remote::FieldError;

use crate::{
    json::put_bytes,
    schema::{Schema, Type},
};

/// The length of an escape such as `\ud83d`.
const ESCAPE_BYTES: usize = 6;

/// Returns `body` without invalid UTF-8, and without escapes of surrogates that lack their other half.
pub(crate) fn repair_json(body: &[u8]) -> Cow<'_, str> {
    let mut text = String::from_utf8_lossy(body);
    let mut at = 0;
    while let Some(skipped) = text[at..].find('\\') {
        at += skipped;
        let units = [at, at + ESCAPE_BYTES].map(|start| escaped_unit(text.as_bytes(), start));
        at += match units {
            [Some(0xd800..=0xdbff), Some(0xdc00..=0xdfff)] => 2 * ESCAPE_BYTES,
            [Some(0xd800..=0xdfff), _] => {
                (text.to_mut()).replace_range(at..at + ESCAPE_BYTES, r"\ufffd");
                ESCAPE_BYTES
            }
            // Skips both characters of an escaped backslash, so that the second does not start an escape.
            _ => 1 + usize::from(text[at + 1..].starts_with('\\')),
        };
    }
    text
}

/// Returns the unit of UTF-16 whose escape begins at `start`.
fn escaped_unit(text: &[u8], start: usize) -> Option<u16> {
    let digits = text
        .get(start..start + ESCAPE_BYTES)?
        .strip_prefix(br"\u")?;
    u16::from_str_radix(str::from_utf8(digits).ok()?, 16).ok()
}

/// Returns the fields of `message` that `schema` has, with valid UTF-8 in their strings.
pub(crate) fn repair_protobuf(schema: &Schema, message: &[u8]) -> Result<Vec<u8>, FieldError> {
    let (mut fields, mut repaired) = (Fields::new(message), Vec::new());
    loop {
        let rest = fields.rest();
        let Some((number, value)) = fields.next().transpose()? else {
            return Ok(repaired);
        };
        let Some(&(_, number, kind)) = schema.iter().find(|one| u64::from(one.1) == number) else {
            continue;
        };
        match (kind, value) {
            (Type::Message(inner), Value::Bytes(bytes)) => {
                put_bytes(number, &repair_protobuf(inner, bytes)?, &mut repaired);
            }
            (Type::Text, Value::Bytes(bytes)) => {
                let text = String::from_utf8_lossy(bytes);
                put_bytes(number, text.as_bytes(), &mut repaired);
            }
            _ => repaired.extend(&rest[..rest.len() - fields.rest().len()]),
        }
    }
}
