//! Parses the media type of a Content-Type header as Go does.
//!
//! Source: `mime.ParseMediaType` in Go's standard library, whose error messages are kept.
use std::collections::HashMap;

const INVALID_PARAMETER: &str = "mime: invalid media parameter";

/// Returns the media type in lower case, or Go's error message.
pub(crate) fn media_type(header: &str) -> Result<String, &'static str> {
    let (essence, mut unread) = header.split_once(';').unwrap_or((header, ""));
    let essence = essence.trim().to_lowercase();
    // The positions of the first two characters outside of tokens determine the error.
    let mut delimiters = essence.match_indices(is_delimiter);
    let end = (essence.len(), "");
    match [(); 2].map(|()| delimiters.next().unwrap_or(end)) {
        [(0, _), _] => Err("mime: no media type"),
        [(slash, "/"), (next, _)] if next == slash + 1 => Err("mime: expected token after slash"),
        [(_, "" | "/"), (_, "")] => Ok(()),
        [(_, "/"), _] => Err("mime: unexpected content after media subtype"),
        _ => Err("mime: expected slash after first token"),
    }?;
    let mut seen = HashMap::new();
    while !unread.trim().is_empty() {
        let (name, rest) = unread.split_once('=').ok_or(INVALID_PARAMETER)?;
        let name = name.trim();
        let is_token = !name.is_empty() && !name.contains(is_delimiter);
        let value = split_value(rest.trim_start()).filter(|_| is_token);
        let (value, rest) = value.ok_or(INVALID_PARAMETER)?;
        if *seen.entry(name.to_lowercase()).or_insert(value.clone()) != value {
            return Err("mime: duplicate parameter name");
        }
        unread = match rest.trim_start() {
            "" => break,
            rest => rest.strip_prefix(';').ok_or(INVALID_PARAMETER)?,
        };
    }
    Ok(essence)
}

/// Splits `text` into the value of its leading token or quoted string, and the rest.
fn split_value(text: &str) -> Option<(String, &str)> {
    let Some(quoted) = text.strip_prefix('"') else {
        let (token, rest) = text.split_at(text.find(is_delimiter).unwrap_or(text.len()));
        return (!token.is_empty()).then(|| (token.to_owned(), rest));
    };
    let (mut value, mut chars) = (String::new(), quoted.chars());
    while !chars.as_str().starts_with(['"', '\r', '\n']) {
        let c = chars.next()?;
        let escapes = c == '\\' && chars.as_str().starts_with(is_special);
        value.push(if escapes { chars.next()? } else { c });
    }
    Some((value, chars.as_str().strip_prefix('"')?))
}

/// Returns true if a token cannot contain `c`.
fn is_delimiter(c: char) -> bool {
    !c.is_ascii_graphic() || is_special(c)
}

/// Returns true for the `tspecials` of RFC 1521 and RFC 2045.
fn is_special(c: char) -> bool {
    "()<>@,;:\\\"/[]?=".contains(c)
}

#[cfg(test)]
mod tests {
    use super::media_type;

    #[test]
    fn media_types_are_parsed_as_in_go() {
        for (header, expected) in [
            ("text/plain", Ok("text/plain")),
            (" Text/PLAIN ; version=0.0.4", Ok("text/plain")),
            ("text/plain;", Ok("text/plain")),
            ("text/plain; a=\"x;\\\"y\" ; b=z", Ok("text/plain")),
            ("text/plain; a=b; A=b", Ok("text/plain")),
            ("", Err("mime: no media type")),
            ("/", Err("mime: no media type")),
            ("a b", Err("mime: expected slash after first token")),
            ("invalid/", Err("mime: expected token after slash")),
            ("a/b/c", Err("mime: unexpected content after media subtype")),
            ("a/b; c", Err("mime: invalid media parameter")),
            ("a/b; c=\"", Err("mime: invalid media parameter")),
            (
                "a/b c=d",
                Err("mime: unexpected content after media subtype"),
            ),
            ("a/b; c=d; c=D", Err("mime: duplicate parameter name")),
        ] {
            assert_eq!(media_type(header), expected.map(str::to_owned), "{header}");
        }
    }
}
