//! Parses series descriptions: `name{label="value"} 1 2+3x4 _ stale {{count:5}}`.
use model::{Labels, METRIC_NAME, STALE_NAN};

use super::{MAX_REPEATS, SeriesValue, histogram};
use crate::{
    lexer::{
        Lexer,
        token::{Kind, Token},
    },
    quote::{quote, unquote},
};

type ParseResult<T> = Result<T, String>;

/// Parses the labels and values of `line`.
///
/// # Errors
/// What is wrong with it.
pub fn read(line: &str) -> ParseResult<(Labels, Vec<SeriesValue>)> {
    let (labels, values) = read_first(line, MAX_REPEATS + 2)?;
    if values.len() > MAX_REPEATS + 1 {
        return Err(format!("the series has more than {MAX_REPEATS} values"));
    }
    Ok((labels, values))
}

/// Like [`read`], but returns only the first `n_wanted` values. Repetitions beyond them cost nothing.
///
/// # Errors
/// What is wrong with `line`.
pub fn read_first(line: &str, n_wanted: usize) -> ParseResult<(Labels, Vec<SeriesValue>)> {
    let (labels, rest) = labels(line)?;
    Ok((labels, values(rest, n_wanted)?))
}

/// Parses the labels at the start of `line`, and returns them with the rest of the line.
pub(super) fn labels(line: &str) -> ParseResult<(Labels, &str)> {
    let mut lexer = Lexer::new(line);
    let mut next = || lexer.next().map_err(|e| e.message);
    let mut pairs = Vec::new();
    let mut token = next()?;
    if token.kind.can_name_metric() {
        pairs.push((METRIC_NAME.to_owned(), token.text.to_owned()));
        if !line[token.end()..].starts_with('{') {
            return Ok((pairs.into_iter().collect(), &line[token.end()..]));
        }
        token = next()?;
    }
    expect(&token, Kind::LeftBrace)?;
    loop {
        token = next()?;
        if token.kind == Kind::RightBrace {
            break;
        }
        let label = match token.kind {
            Kind::Identifier => token.text.to_owned(),
            Kind::String => unquoted(&token)?,
            _ => return Err(unexpected(&token)),
        };
        let quoted = token.kind == Kind::String;
        token = next()?;
        if token.kind == Kind::Assign {
            token = next()?;
            expect(&token, Kind::String)?;
            pairs.push((label, unquoted(&token)?));
            token = next()?;
        } else if quoted {
            pairs.push((METRIC_NAME.to_owned(), label));
        } else {
            return Err(unexpected(&token));
        }
        match token.kind {
            Kind::RightBrace => break,
            Kind::Comma => {}
            _ => return Err(unexpected(&token)),
        }
    }
    Ok((pairs.into_iter().collect(), &line[token.end()..]))
}

fn expect(token: &Token<'_>, kind: Kind) -> ParseResult<()> {
    if token.kind == kind {
        Ok(())
    } else {
        Err(unexpected(token))
    }
}

fn unexpected(token: &Token<'_>) -> String {
    format!("unexpected {} in series description", token.describe())
}

fn unquoted(token: &Token<'_>) -> ParseResult<String> {
    unquote(token.text).ok_or_else(|| format!("error unquoting string {}", quote(token.text)))
}

/// Parses values that are separated by white space.
fn values(text: &str, n_wanted: usize) -> ParseResult<Vec<SeriesValue>> {
    let (mut values, mut rest) = (Vec::new(), text);
    loop {
        rest = rest.trim_start_matches([' ', '\t']);
        if rest.is_empty() {
            return Ok(values);
        }
        let end = item_end(rest);
        item(&rest[..end], n_wanted - values.len(), &mut values)
            .ok_or_else(|| format!("bad item {} in series values", quote(&rest[..end])))?;
        values.truncate(n_wanted);
        rest = &rest[end..];
    }
}

/// Returns the end of the first item of `text`: the first white space outside of a histogram.
fn item_end(text: &str) -> usize {
    let mut depth = 0_usize;
    for (i, c) in text.char_indices() {
        match c {
            '{' => depth += 1,
            '}' => depth = depth.saturating_sub(1),
            ' ' | '\t' if depth == 0 => return i,
            _ => {}
        }
    }
    text.len()
}

/// Parses `_`, `_x3`, `1`, `1x3`, `1+2x3`, `stale`, or the same with histograms.
fn item(text: &str, max_repeats: usize, values: &mut Vec<SeriesValue>) -> Option<()> {
    if let Some(rest) = text.strip_prefix('_') {
        let n = if rest.is_empty() {
            1
        } else {
            times(rest, max_repeats)?
        };
        values.extend(std::iter::repeat_n(SeriesValue::Missing, n));
        return Some(());
    }
    if text.starts_with("{{") {
        let written = histogram::item(text, max_repeats)?;
        values.extend(written.into_iter().map(SeriesValue::Histogram));
        return Some(());
    }
    let (mut value, rest) = match text.strip_prefix("stale") {
        Some(rest) => (STALE_NAN, rest),
        None => signed_number(text)?,
    };
    if rest.is_empty() {
        values.push(SeriesValue::Float(value));
        return Some(());
    }
    let (delta, rest) = match rest.as_bytes()[0] {
        b'+' | b'-' => signed_number(rest)?,
        _ => (0.0, rest),
    };
    let is_sum = delta != 0.0;
    for _ in 0..=times(rest, max_repeats)? {
        values.push(SeriesValue::Float(value));
        // Adding zero would change negative zero and staleness markers.
        if is_sum {
            value += delta;
        }
    }
    Some(())
}

/// Parses `x3`.
pub(super) fn times(text: &str, max: usize) -> Option<usize> {
    Some(max.min(text.strip_prefix('x')?.parse().ok()?))
}

/// Parses the number at the start of `text`, and returns it with the rest.
fn signed_number(text: &str) -> Option<(f64, &str)> {
    let unsigned = text.strip_prefix(['+', '-']).unwrap_or(text);
    let (value, rest) = number(unsigned)?;
    Some((if text.starts_with('-') { -value } else { value }, rest))
}

/// Parses a number without a sign. It cannot be hexadecimal, since `0x3` stands for four zeros.
fn number(text: &str) -> Option<(f64, &str)> {
    let is_word = |w: &str| text.get(..3).is_some_and(|t| t.eq_ignore_ascii_case(w));
    if is_word("inf") {
        return Some((f64::INFINITY, &text[3..]));
    }
    if is_word("nan") {
        return Some((f64::NAN, &text[3..]));
    }
    let bytes = text.as_bytes();
    let digits = |from: usize| {
        let is_digit = |b: &&u8| b.is_ascii_digit() || **b == b'.';
        from + bytes[from..].iter().take_while(is_digit).count()
    };
    let mut end = digits(0);
    if let Some(b'e' | b'E') = bytes.get(end) {
        let sign = usize::from(matches!(bytes.get(end + 1), Some(b'+' | b'-')));
        end = digits(end + 1 + sign);
    }
    Some((text[..end].parse().ok()?, &text[end..]))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[track_caller]
    fn check(line: &str, labels: &str, expected: &[f64]) {
        let (got, values) = read(line).unwrap();
        assert_eq!(got.to_string(), labels);
        let floats: Vec<f64> = values
            .iter()
            .map(|v| match v {
                SeriesValue::Float(value) => *value,
                SeriesValue::Missing => -1000.0,
                SeriesValue::Histogram(_) => -2000.0,
            })
            .collect();
        assert_eq!(floats, expected, "{line}");
    }

    #[test]
    fn values_are_expanded() {
        check("up 1 2", "{__name__=\"up\"}", &[1.0, 2.0]);
        check("up{a='b'} 0x3", "{__name__=\"up\", a=\"b\"}", &[0.0; 4]);
        check(
            "{\"a.b\", \"c d\"=\"e\"} 1e3",
            "{__name__=\"a.b\", \"c d\"=\"e\"}",
            &[1000.0],
        );
        check("{}  -3-3x2", "{}", &[-3.0, -6.0, -9.0]);
        check("{} 1.5e-1+.5x1", "{}", &[0.15, 0.65]);
        check("{} _ _x2 1", "{}", &[-1000.0, -1000.0, -1000.0, 1.0]);
        check(
            "{} {{count:1 sum:2}} {{}}x1 {{}}+{{sum:1}}x1",
            "{}",
            &[-2000.0; 5],
        );
        check(
            "sum -Inf inf +Inf",
            "{__name__=\"sum\"}",
            &[f64::NEG_INFINITY, f64::INFINITY, f64::INFINITY],
        );
        let (_, values) = read("x stale NaN").unwrap();
        assert!(
            matches!(values[..], [SeriesValue::Float(a), SeriesValue::Float(b)]
            if model::is_stale_nan(a) && b.is_nan() && !model::is_stale_nan(b))
        );
    }

    #[test]
    fn invalid_descriptions_are_rejected() {
        for bad in [
            "x 1+1",
            "x _a4",
            "x 3+3x4-4",
            "x{a} 1",
            "x{a=\"b\" 1",
            "x 1x99999999",
            "1 2",
            "x {{",
        ] {
            assert!(read(bad).is_err(), "{bad}");
        }
    }

    #[test]
    fn repetitions_beyond_the_wanted_values_are_not_made() {
        for forever in [
            "0x10000000",
            "_x99999999999",
            "1+1x99999999999 2",
            "{{count:1}}+{{count:1}}x99999999999",
        ] {
            assert_eq!(read_first(&format!("x 1 {forever}"), 4).unwrap().1.len(), 4);
        }
        assert!(read_first("x 1x9 typo", 4).is_err());
    }
}
