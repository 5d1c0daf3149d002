//! The results of `toTime` and `toDuration`: their methods and their texts.
//!
//! Source: the documentation of Go's package `time`.
use chrono::{DateTime, Datelike as _, Timelike as _};

use super::value::Value;

/// In nanoseconds.
const SECOND: i64 = 1_000_000_000;
/// Go rounds times from the year 1 on. So many nanoseconds lie between that and 1970.
const SINCE_YEAR_ONE: i128 = 62_135_596_800 * SECOND as i128;
pub(super) const DEFAULT_LAYOUT: &str = "2006-01-02 15:04:05.999999999 -0700 MST";

/// The elements of a layout with their formats in chrono. None comes after one of its prefixes.
#[rustfmt::skip]
const ELEMENTS: &[(&str, &str)] = &[
    ("January", "%B"), ("Jan", "%b"), ("Monday", "%A"), ("Mon", "%a"), ("MST", "UTC"), ("PM", "%p"), ("pm", "%P"),
    ("2006", "%Y"), ("_2006", "_%Y"), ("002", "%j"), ("__2", "%_j"), ("_2", "%e"), ("15", "%H"),
    ("01", "%m"), ("02", "%d"), ("03", "%I"), ("04", "%M"), ("05", "%S"), ("06", "%y"),
    ("1", "%-m"), ("2", "%-d"), ("3", "%-I"), ("4", "%-M"), ("5", "%-S"),
    ("-07:00:00", "+00:00:00"), ("-070000", "+000000"), ("-07:00", "+00:00"), ("-0700", "+0000"), ("-07", "+00"),
    ("Z07:00:00", "Z"), ("Z070000", "Z"), ("Z07:00", "Z"), ("Z0700", "Z"), ("Z07", "Z"),
];

/// Returns the time of the Unix timestamp `seconds`, in whole milliseconds.
pub(super) fn from_seconds(seconds: f64) -> Result<Value, String> {
    let nanos = seconds * 1e9;
    if nanos.abs() < i64::MAX as f64 {
        Ok(Value::Time(nanos as i64 / 1_000_000 * 1_000_000))
    } else {
        Err(format!(
            "{seconds} is not a time between the years 1678 and 2262"
        ))
    }
}

/// Calls the method `name` of `receiver`.
pub(super) fn call_method(receiver: &Value, name: &str, args: &[Value]) -> Result<Value, String> {
    let result = match *receiver {
        Value::Time(nanos) => time_method(nanos, name, args),
        Value::Duration(nanos) => duration_method(nanos, name, args),
        _ => None,
    };
    result.ok_or_else(|| {
        format!(
            "can't evaluate field {name} in type {}",
            receiver.type_name()
        )
    })
}

fn time_method(nanos: i64, name: &str, args: &[Value]) -> Option<Value> {
    use Value as V;
    let at = DateTime::from_timestamp_nanos(nanos);
    Some(match (name, args) {
        ("Format", [V::Text(layout)]) => V::Text(format(nanos, layout)),
        ("String", []) => V::Text(format(nanos, DEFAULT_LAYOUT)),
        ("UTC" | "Local", []) => V::Time(nanos),
        ("Unix", []) => V::Int(at.timestamp()),
        ("UnixMilli", []) => V::Int(at.timestamp_millis()),
        ("UnixMicro", []) => V::Int(at.timestamp_micros()),
        ("UnixNano", []) => V::Int(nanos),
        ("Year", []) => V::Int(at.year().into()),
        ("YearDay", []) => V::Int(at.ordinal().into()),
        ("Month", []) => V::Text(format(nanos, "January")),
        ("Weekday", []) => V::Text(format(nanos, "Monday")),
        ("Day", []) => V::Int(at.day().into()),
        ("Hour", []) => V::Int(at.hour().into()),
        ("Minute", []) => V::Int(at.minute().into()),
        ("Second", []) => V::Int(at.second().into()),
        ("Add", [V::Duration(span) | V::Int(span)]) => V::Time(nanos.checked_add(*span)?),
        ("Sub", [V::Time(other)]) => V::Duration(nanos.saturating_sub(*other)),
        ("Before", [V::Time(other)]) => V::Bool(nanos < *other),
        ("After", [V::Time(other)]) => V::Bool(nanos > *other),
        ("Equal", [V::Time(other)]) => V::Bool(nanos == *other),
        _ => V::Time(rounded(nanos, SINCE_YEAR_ONE, name, args)?),
    })
}

fn duration_method(nanos: i64, name: &str, args: &[Value]) -> Option<Value> {
    use Value as V;
    let in_units =
        |unit: i64| V::Float((nanos / unit) as f64 + (nanos % unit) as f64 / unit as f64);
    Some(match (name, args) {
        ("String", []) => V::Text(format_duration(nanos)),
        ("Abs", []) => V::Duration(nanos.saturating_abs()),
        ("Hours", []) => in_units(3600 * SECOND),
        ("Minutes", []) => in_units(60 * SECOND),
        ("Seconds", []) => in_units(SECOND),
        ("Milliseconds", []) => V::Int(nanos / 1_000_000),
        ("Microseconds", []) => V::Int(nanos / 1000),
        ("Nanoseconds", []) => V::Int(nanos),
        _ => V::Duration(rounded(nanos, 0, name, args)?),
    })
}

/// Calls `Round` or `Truncate`, whose multiples are counted from `-offset`.
fn rounded(nanos: i64, offset: i128, name: &str, args: &[Value]) -> Option<i64> {
    let [Value::Duration(unit) | Value::Int(unit)] = *args else {
        return None;
    };
    let (exact, unit) = (i128::from(nanos) + offset, i128::from(unit.max(1)));
    let half = match name {
        "Round" => exact.signum() * unit / 2,
        "Truncate" => 0,
        _ => return None,
    };
    ((exact + half) / unit * unit - offset).try_into().ok()
}

/// Formats a time as `layout` shows 2 January 2006, 15:04:05.
pub(super) fn format(nanos: i64, mut layout: &str) -> String {
    let (at, mut text) = (DateTime::from_timestamp_nanos(nanos), String::new());
    while let Some(first) = layout.chars().next() {
        // "Month" is a word, and no weekday.
        let is_next = |element: &str| {
            layout.strip_prefix(element).is_some_and(|rest| {
                !matches!(element, "Jan" | "Mon") || !rest.starts_with(char::is_lowercase)
            })
        };
        let (part, len) = match ELEMENTS.iter().find(|(element, _)| is_next(element)) {
            Some((element, form)) => (at.format(form).to_string(), element.len()),
            None => fraction(at.nanosecond(), layout)
                .unwrap_or_else(|| (first.into(), first.len_utf8())),
        };
        text.push_str(&part);
        layout = &layout[len..];
    }
    text
}

/// If `layout` begins with an element such as `.000` or `.999`, returns its text and its length.
fn fraction(nanos: u32, layout: &str) -> Option<(String, usize)> {
    let rest = layout.strip_prefix(['.', ','])?;
    let digit = rest.chars().next().filter(|c| matches!(c, '0' | '9'))?;
    let after = rest.trim_start_matches(digit);
    let (len, all) = (
        layout.len() - after.len(),
        format!("{}{nanos:09}", &layout[..1]),
    );
    let text = &all[..len.min(all.len())];
    let text = if digit == '9' {
        without_zeros(text)
    } else {
        text
    };
    (!after.starts_with(|c: char| c.is_ascii_digit())).then(|| (text.to_owned(), len))
}

fn without_zeros(decimal: &str) -> &str {
    decimal.trim_end_matches('0').trim_end_matches(['.', ','])
}

/// Formats a duration like `1h1m40.5s` or `1.5ms`.
pub(super) fn format_duration(nanos: i64) -> String {
    let (sign, nanos) = (if nanos < 0 { "-" } else { "" }, nanos.unsigned_abs());
    let (n_decimals, unit) = match nanos {
        1..1000 => (0, "ns"),
        1000..1_000_000 => (3, "µs"),
        1_000_000..1_000_000_000 => (6, "ms"),
        _ => (9, "s"),
    };
    let (minute, scale) = (60 * SECOND as u64, 10_u64.pow(n_decimals as u32));
    let larger = match nanos / minute {
        0 => String::new(),
        minutes @ ..60 => format!("{minutes}m"),
        minutes => format!("{}h{}m", minutes / 60, minutes % 60),
    };
    let rest = format!("{}.{:0n_decimals$}", nanos % minute / scale, nanos % scale);
    format!("{sign}{larger}{}{unit}", without_zeros(&rest))
}
