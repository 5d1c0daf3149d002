//! The text of a query without the values of its labels, so that the panels of all pods count as one query.

/// Returns `text` with `"?"` for each string that follows a matcher's operator. The text may be cut or invalid, so it is not parsed.
pub(super) fn shape(text: &str) -> String {
    let (mut shape, mut rest) = (String::new(), text);
    while let Some(start) = rest.find(['"', '\'', '`']) {
        shape.push_str(&rest[..start]);
        let (literal, after) = rest[start..].split_at(literal_length(&rest[start..]));
        let before = shape.trim_end();
        let label = before.trim_end_matches(['=', '!', '~']);
        let is_value = label.len() < before.len() && !label.trim_end().ends_with("__name__");
        shape.push_str(if is_value { "\"?\"" } else { literal });
        rest = after;
    }
    shape + rest
}

/// Returns the length of the string with which `text` begins.
fn literal_length(text: &str) -> usize {
    let (quote, mut bytes) = (text.as_bytes()[0], text.bytes().enumerate().skip(1));
    while let Some((index, byte)) = bytes.next() {
        if byte == quote {
            return index + 1;
        }
        if byte == b'\\' && quote != b'`' {
            bytes.next();
        }
    }
    text.len()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_values_of_labels_are_left_out() {
        for (text, wanted) in [
            (
                r#"a{b="c\"d", e !~ 'f', "g.h"=`i\`} == 1"#,
                r#"a{b="?", e !~ "?", "g.h"="?"} == 1"#,
            ),
            (
                r#"{__name__ =~ "a|b"} + {"c.d"}"#,
                r#"{__name__ =~ "a|b"} + {"c.d"}"#,
            ),
            (
                r#"label_join(a, "b", "=", "c")"#,
                r#"label_join(a, "b", "=", "c")"#,
            ),
            (r#"a{b="é\"#, r#"a{b="?""#),
        ] {
            assert_eq!(shape(text), wanted);
        }
    }
}
