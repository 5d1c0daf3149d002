//! Formats numbers for people.
//!
//! Source: Prometheus, `template/template.go`; prometheus/common, `helpers/templates`.
use chrono::{DateTime, Utc};
use model::number::general;

/// Formats `number` like `%.4g`, with four significant digits.
fn four_digits(number: f64) -> String {
    general(number, Some(4))
}

/// Returns `number` with a metric prefix: `1.234k`.
pub(super) fn humanize(number: f64) -> String {
    if number == 0.0 || !number.is_finite() {
        return four_digits(number);
    }
    if number.abs() >= 1.0 {
        scaled_down(number, 1000.0, ["k", "M", "G", "T", "P", "E", "Z", "Y"])
    } else {
        scaled_up(number)
    }
}

/// Formats `number` with the largest of `prefixes` that fits. Each is `base` times the previous one.
fn scaled_down(number: f64, base: f64, prefixes: [&str; 8]) -> String {
    let (mut number, mut unit) = (number, "");
    for larger in prefixes {
        if number.abs() < base {
            break;
        }
        (number, unit) = (number / base, larger);
    }
    format!("{}{unit}", four_digits(number))
}

/// Formats a number below one with an SI prefix.
fn scaled_up(number: f64) -> String {
    let (mut number, mut unit) = (number, "");
    for smaller in ["m", "u", "n", "p", "f", "a", "z", "y"] {
        if number.abs() >= 1.0 {
            break;
        }
        (number, unit) = (number * 1000.0, smaller);
    }
    format!("{}{unit}", four_digits(number))
}

/// Returns `number` with a binary prefix: `2ki`.
pub(super) fn humanize1024(number: f64) -> String {
    if number.abs() <= 1.0 || !number.is_finite() {
        return four_digits(number);
    }
    let prefixes = ["ki", "Mi", "Gi", "Ti", "Pi", "Ei", "Zi", "Yi"];
    scaled_down(number, 1024.0, prefixes)
}

/// Returns a duration in days, hours, minutes and seconds, or in a fraction of a second: `1h 1m 1s`.
pub(super) fn humanize_duration(seconds: f64) -> String {
    match seconds.abs() {
        0.0 => "0s".to_owned(),
        ..60.0 => scaled_up(seconds) + "s",
        size @ ..f64::INFINITY => {
            let mut left = size as i64;
            let parts = [(86_400, 'd'), (3600, 'h'), (60, 'm'), (1, 's')]
                .into_iter()
                .filter(|(length, _)| *length <= size as i64)
                .map(|(length, unit)| {
                    let n = left / length;
                    left %= length;
                    format!("{n}{unit}")
                });
            let sign = if seconds < 0.0 { "-" } else { "" };
            sign.to_owned() + &Vec::from_iter(parts).join(" ")
        }
        _ => four_digits(seconds),
    }
}

/// Returns a ratio as a percentage: `12.35%`.
pub(super) fn humanize_percentage(ratio: f64) -> String {
    format!("{}%", four_digits(ratio * 100.0))
}

/// Returns a Unix time as `2015-06-23 13:19:44.128 +0000 UTC`.
pub(super) fn humanize_timestamp(seconds: f64) -> String {
    if !seconds.is_finite() {
        return four_digits(seconds);
    }
    let Some(at) = DateTime::<Utc>::from_timestamp_millis((seconds * 1000.0).round() as i64) else {
        return four_digits(seconds);
    };
    let millis = at.timestamp_subsec_millis();
    let fraction = match millis {
        0 => String::new(),
        _ => format!(".{millis:03}").trim_end_matches('0').to_owned(),
    };
    format!("{}{fraction} +0000 UTC", at.format("%Y-%m-%d %H:%M:%S"))
}
