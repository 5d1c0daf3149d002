//! Sizes in bytes: `15MB`, `1.5GiB`, `0`.
use std::fmt;

use crate::{Error, decode::Decode, yaml::Node};

/// A number of bytes. Units such as `KB` and `KiB` are both powers of 1024.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Bytes(pub i64);

const UNITS: [(&str, i64); 13] = [
    ("B", 1),
    ("KiB", 1 << 10),
    ("MiB", 1 << 20),
    ("GiB", 1 << 30),
    ("TiB", 1 << 40),
    ("PiB", 1 << 50),
    ("EiB", 1 << 60),
    ("KB", 1 << 10),
    ("MB", 1 << 20),
    ("GB", 1 << 30),
    ("TB", 1 << 40),
    ("PB", 1 << 50),
    ("EB", 1 << 60),
];

/// Parses a size, one or more numbers with units. Only `0` needs no unit.
///
/// Source: `ParseBase2Bytes` in alecthomas/units.
///
/// # Errors
/// The message that Prometheus shows for an invalid size.
pub fn parse_bytes(text: &str) -> Result<Bytes, String> {
    let invalid = || format!("units: invalid {text}");
    let bytes = |(number, unit): (&str, &str)| {
        let number: f64 = number.parse().map_err(|_| invalid())?;
        match UNITS.iter().find(|(name, _)| *name == unit) {
            Some((_, factor)) => Ok(number * *factor as f64),
            None => Err(format!("units: unknown unit {unit} in {text}")),
        }
    };
    let magnitude = match text.strip_prefix(['+', '-']).unwrap_or(text) {
        "0" => 0.0,
        unsigned => terms(unsigned).map(bytes).sum::<Result<f64, _>>()?,
    };
    let sign = if text.starts_with('-') { -1 } else { 1 };
    let fits = magnitude < i64::MAX as f64;
    fits.then(|| Bytes(sign * magnitude as i64))
        .ok_or_else(invalid)
}

/// Splits a text such as `1h30m` into at least one pair of a number and a unit. Either part may be empty.
pub(crate) fn terms(text: &str) -> impl Iterator<Item = (&str, &str)> {
    let is_numeric = |c: char| c.is_ascii_digit() || c == '.';
    let mut unread = Some(text);
    std::iter::from_fn(move || {
        let text = unread?;
        let from_unit = text.trim_start_matches(is_numeric);
        let rest = from_unit.trim_start_matches(|c| !is_numeric(c));
        unread = (!rest.is_empty()).then_some(rest);
        Some(text[..text.len() - rest.len()].split_at(text.len() - from_unit.len()))
    })
}

/// Parses a size that must not be negative, for command-line flags.
///
/// # Errors
/// The message for an invalid or negative size.
pub fn parse_size(text: &str) -> Result<u64, String> {
    let bytes = parse_bytes(text)?;
    u64::try_from(bytes.0).map_err(|_| "a size must not be negative".to_owned())
}

/// Writes a number for each unit, such as `1GiB512MiB`.
///
/// Source: `ToString` in alecthomas/units.
impl fmt::Display for Bytes {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self(bytes) = self;
        if *bytes == 0 {
            return f.write_str("0B");
        }
        for (unit, factor) in UNITS[..7].iter().rev() {
            let n = bytes / factor % 1024;
            if n != 0 {
                write!(f, "{n}{unit}")?;
            }
        }
        Ok(())
    }
}

impl Decode for Bytes {
    fn decode(node: &Node) -> Result<Self, Error> {
        let text = String::decode(node)?;
        parse_bytes(&text).map_err(|error| node.invalid(error))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sizes_are_powers_of_1024() {
        assert_eq!(parse_bytes("15MB"), Ok(Bytes(15 << 20)));
        assert_eq!(parse_bytes("1.5KiB"), Ok(Bytes(1536)));
        assert_eq!(parse_bytes("1GB512MB"), Ok(Bytes((1 << 30) + (512 << 20))));
        assert_eq!(parse_bytes("-1B"), Ok(Bytes(-1)));
        assert_eq!(parse_bytes("0"), Ok(Bytes(0)));
        assert_eq!(
            parse_bytes("100"),
            Err("units: unknown unit  in 100".to_owned())
        );
        assert_eq!(
            parse_bytes("1XB"),
            Err("units: unknown unit XB in 1XB".to_owned())
        );
        assert_eq!(parse_bytes("MB"), Err("units: invalid MB".to_owned()));
        assert_eq!(parse_bytes(""), Err("units: invalid ".to_owned()));
    }

    #[test]
    fn sizes_are_written_with_units() {
        for text in ["0B", "-10GiB", "1GiB512MiB", "3EiB1GiB", "1023KiB"] {
            assert_eq!(parse_bytes(text).unwrap().to_string(), text);
        }
    }
}
