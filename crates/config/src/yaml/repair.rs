//! Spellings that Go's YAML library accepts, though the standard and our parser do not.
use std::borrow::Cow;

use serde_saphyr::granit_parser::{Parser, ScalarStyle, ScanError};

/// A noncharacter, which Unicode reserves for internal use.
const HIDDEN_BACKSLASH: char = '\u{fdd0}';

/// Replaces the backslash of each `\'` by [`HIDDEN_BACKSLASH`]: Go knows this escape sequence in double quotes.
pub(super) fn hide_escaped_apostrophes(text: &str) -> Cow<'_, str> {
    if !text.contains("\\'") || text.contains(HIDDEN_BACKSLASH) {
        return text.into();
    }
    let parts = text.split("\\\\");
    let parts = parts.map(|part| part.replace("\\'", &format!("{HIDDEN_BACKSLASH}'")));
    parts.collect::<Vec<_>>().join("\\\\").into()
}

/// Undoes [`hide_escaped_apostrophes`] in a scalar.
pub(super) fn restore_backslashes(text: Cow<'_, str>, style: ScalarStyle) -> Cow<'_, str> {
    match style {
        _ if !text.contains(HIDDEN_BACKSLASH) => text,
        ScalarStyle::DoubleQuoted => text.replace(HIDDEN_BACKSLASH, "").into(),
        _ => text.replace(HIDDEN_BACKSLASH, "\\").into(),
    }
}

/// Returns `text` with the standard's spelling at the place of `error`, if Go accepts what is there. Lines stay.
pub(super) fn repaired(text: &str, error: &ScanError) -> Option<String> {
    let (at, _) = text.char_indices().nth(error.marker().index())?;
    let line_start = text[..at].rfind('\n').map_or(0, |end| end + 1);
    let (before, rest) = text.split_at(at);
    let message = error.info();
    if message.starts_with("comments must be separated") && rest.starts_with('#') {
        return Some(format!("{before} {rest}"));
    }
    if message.starts_with("plain scalar cannot start with '-'") {
        return Some(format!("{before}'-'{}", rest.strip_prefix('-')?));
    }
    let (before, rest) = text.split_at(line_start);
    if message.starts_with("tabs disallowed") && ends_within_brackets(before) {
        return Some(before.to_owned() + &without_leading_tabs(rest)?);
    }
    // In Go, the name of an alias ends before a colon.
    let (indent, alias) = rest.split_at(rest.len() - rest.trim_start_matches(' ').len());
    let is_of_name = |c: char| c.is_ascii_alphanumeric() || matches!(c, '_' | '-');
    let end = alias.strip_prefix('*')?.find(|c| !is_of_name(c))? + 1;
    let (name, rest) = alias.split_at(end);
    rest.starts_with(':')
        .then(|| format!("{before}{indent}{name} {rest}"))
}

fn ends_within_brackets(text: &str) -> bool {
    let error = Parser::new_from_str(text).find_map(Result::err);
    error.is_some_and(|error| error.info().starts_with("unclosed bracket"))
}

/// Indents the first lines with spaces, as long as they are indented with tabs and the brackets stay open.
fn without_leading_tabs(text: &str) -> Option<String> {
    let (mut changed, mut rest) = (String::new(), text);
    for line in text.split_inclusive('\n') {
        let content = line.trim_start_matches([' ', '\t']);
        let indent = &line[..line.len() - content.len()];
        if !indent.contains('\t') {
            break;
        }
        changed.push_str(&indent.replace('\t', "        "));
        changed.push_str(content);
        rest = &rest[line.len()..];
        if content.contains([']', '}']) {
            break;
        }
    }
    (!changed.is_empty()).then(|| changed + rest)
}
