//! Prints alerts, samples and times as promtool does.
use std::collections::BTreeSet;

use model::{Histogram, Labels, ResetHint, Timestamp, Value, number::general, quote::quote};

/// The labels and the annotations of an alert.
pub(super) type Alert = [Labels; 2];

const MARGIN: &str = "\n            ";

pub(super) fn alerts(all: &[Alert]) -> String {
    let entries = all
        .iter()
        .enumerate()
        .map(|(index, [labels, annotations])| {
            format!("{MARGIN}{index}:{MARGIN}  Labels:{labels}{MARGIN}  Annotations:{annotations}")
        });
    format!(
        "[{}{}]",
        Vec::from_iter(entries).join(","),
        if all.is_empty() { "" } else { MARGIN }
    )
}

/// Returns a line for each label and annotation that differs between the alerts in the same places.
pub(super) fn differences(expected: &[Alert], got: &[Alert]) -> String {
    let (mut lines, none) = (Vec::new(), Labels::empty());
    for index in 0..expected.len().max(got.len()) {
        for (part, title) in ["Labels", "Annotations"].into_iter().enumerate() {
            let sides =
                [expected, got].map(|all| all.get(index).map_or(&none, |alert| &alert[part]));
            for name in BTreeSet::from_iter(
                sides
                    .iter()
                    .flat_map(|labels| labels.iter())
                    .map(|(name, _)| name),
            ) {
                let [a, b] = sides.map(|labels| quote(labels.value(name)));
                lines.extend(
                    (sides[0].get(name) != sides[1].get(name))
                        .then(|| format!("{MARGIN}{index}: {title}: {}: {a} => {b}", quote(name))),
                );
            }
        }
    }
    lines.concat()
}

pub(super) fn samples(all: &[(Labels, Value)]) -> String {
    let entries = Vec::from_iter(
        all.iter()
            .map(|(labels, one)| format!("{labels} {}", value(one))),
    );
    if entries.is_empty() {
        "nil".to_owned()
    } else {
        entries.join(", ")
    }
}

pub(super) fn value(value: &Value) -> String {
    match value {
        Value::Histogram(native) => histogram(native),
        Value::Float(value) => match format!("{value:E}").split_once('E') {
            Some((digits, exponent)) => format!(
                "{digits}E{:+03}",
                exponent.parse::<i32>().unwrap_or_default()
            ),
            None => general(*value, None),
        },
    }
}

/// Returns the literal of a script. Tests compare histograms by it.
fn histogram(native: &Histogram) -> String {
    let list =
        |all: &[f64]| Vec::from_iter(all.iter().map(|value| general(*value, None))).join(" ");
    let numbers = [
        ("schema", native.schema.into()),
        ("count", native.count),
        ("sum", native.sum),
        ("z_bucket", native.zero_count),
        ("z_bucket_w", native.zero_threshold),
    ];
    let mut parts = Vec::from_iter(
        numbers
            .into_iter()
            .filter(|(_, value)| *value != 0.0)
            .map(|(name, value)| format!("{name}:{}", general(value, None))),
    );
    parts.extend(
        native
            .has_custom_buckets()
            .then(|| format!("custom_values:[{}]", list(&native.custom_values))),
    );
    let hint = match native.reset_hint {
        ResetHint::Unknown => None,
        ResetHint::Reset => Some("reset"),
        ResetHint::NotReset => Some("not_reset"),
        ResetHint::Gauge => Some("gauge"),
    };
    parts.extend(hint.map(|hint| format!("counter_reset_hint:{hint}")));
    let mut dense = native.clone();
    dense.compact(u16::MAX.into());
    for (prefix, side) in [("", &dense.positive), ("n_", &dense.negative)] {
        parts.extend(
            side.spans()
                .filter(|span| span.offset != 0)
                .map(|span| format!("{prefix}offset:{}", span.offset)),
        );
        parts.extend(
            (!side.is_empty()).then(|| format!("{prefix}buckets:[{}]", list(side.counts()))),
        );
    }
    format!("{{{{{}}}}}", parts.join(" "))
}

/// Returns the time since 1970 as a duration of Go.
pub(super) fn since_epoch(at: Timestamp) -> String {
    let (minutes, seconds) = (
        at.as_millis() / 60_000,
        (at.as_millis() % 60_000) as f64 / 1e3,
    );
    match minutes {
        0 => format!("{seconds}s"),
        1..60 => format!("{minutes}m{seconds}s"),
        _ => format!("{}h{}m{seconds}s", minutes / 60, minutes % 60),
    }
}
