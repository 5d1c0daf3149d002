//! Expands the group references of replacement templates.
//!
//! Source: `Regexp.Expand` in Go's `regexp`.
use super::Captures;

/// The highest group number. Greater numbers are treated as names.
const MAX_NUMBER: usize = 100_000_000;

/// Calls `push` with the parts of `template`, with its references replaced by the groups of `captures`.
pub(super) fn expand(template: &str, captures: &Captures<'_, '_>, mut push: impl FnMut(&str)) {
    // Each piece but the first follows a dollar sign.
    let mut pieces = template.split('$');
    push(pieces.next().unwrap_or(""));
    while let Some(piece) = pieces.next() {
        let (value, literal) = match split_name(piece) {
            Some((name, literal)) => {
                let group = number(name).map_or_else(|| captures.name(name), |n| captures.get(n));
                (group.unwrap_or(""), literal)
            }
            // The text after `$$` is no reference.
            None if piece.is_empty() => ("$", pieces.next().unwrap_or("")),
            None => ("$", piece),
        };
        push(value);
        push(literal);
    }
}

/// Splits `piece` after its leading `name` or `{name}`.
fn split_name(piece: &str) -> Option<(&str, &str)> {
    let ends_name = |c: char| !c.is_alphanumeric() && c != '_';
    let parts = match piece.strip_prefix('{') {
        Some(braced) => braced.split_once('}'),
        None => Some(piece.split_at(piece.find(ends_name).unwrap_or(piece.len()))),
    };
    parts.filter(|(name, _)| !name.is_empty() && !name.contains(ends_name))
}

/// Parses a group number, which has no leading zeros.
fn number(name: &str) -> Option<usize> {
    let plain = name.bytes().all(|b| b.is_ascii_digit()) && (name == "0" || !name.starts_with('0'));
    let number = name.parse().ok().filter(|n| *n <= MAX_NUMBER);
    number.filter(|_| plain)
}
