//! Converts a request from JSON to protobuf.
//!
//! The serde form of `opentelemetry-proto` silently drops a metric with a spelling that it does not know, such as `"NaN"` or the name of an enum's value.
use std::str::FromStr;

use base64::{Engine as _, engine::general_purpose::STANDARD};
use prost::encoding::{self as wire, WireType};
use serde_json::Value;

use self::Type::{Base64, Bool, Double, Fixed64, Hex, Int64, Message, Sfixed64, Sint32, Text};

/// The fields of a message that become series: name, number and type.
type Schema = [(&'static str, u32, Type)];

#[derive(Clone, Copy)]
enum Type {
    Message(&'static Schema),
    Text,
    Hex,
    Base64,
    Bool,
    Double,
    Int64,
    Sint32,
    Fixed64,
    Sfixed64,
}

const TEMPORALITIES: [&str; 3] = ["UNSPECIFIED", "DELTA", "CUMULATIVE"];
const TEMPORALITY: (&str, u32, Type) = ("aggregationTemporality", 2, Int64);
const START: (&str, u32, Type) = ("startTimeUnixNano", 2, Fixed64);
const TIME: (&str, u32, Type) = ("timeUnixNano", 3, Fixed64);

static REQUEST: &Schema = &[("resourceMetrics", 1, Message(RESOURCE_METRICS))];
static RESOURCE_METRICS: &Schema = &[
    ("resource", 1, Message(&[("attributes", 1, Message(&PAIR))])),
    ("scopeMetrics", 2, Message(SCOPE_METRICS)),
];
static SCOPE_METRICS: &Schema = &[
    ("scope", 1, Message(SCOPE)),
    ("metrics", 2, Message(METRIC)),
    ("schemaUrl", 3, Text),
];
static SCOPE: &Schema = &[
    ("name", 1, Text),
    ("version", 2, Text),
    ("attributes", 3, Message(&PAIR)),
];
#[rustfmt::skip]
static METRIC: &Schema = &[
    ("name", 1, Text),
    ("description", 2, Text),
    ("unit", 3, Text),
    ("gauge", 5, Message(&[("dataPoints", 1, Message(NUMBER))])),
    ("sum", 7, Message(&[("dataPoints", 1, Message(NUMBER)), TEMPORALITY, ("isMonotonic", 3, Bool)])),
    ("histogram", 9, Message(&[("dataPoints", 1, Message(HISTOGRAM)), TEMPORALITY])),
    ("exponentialHistogram", 10, Message(&[("dataPoints", 1, Message(EXPONENTIAL)), TEMPORALITY])),
    ("summary", 11, Message(&[("dataPoints", 1, Message(SUMMARY))])),
];
static NUMBER: &Schema = &[
    START,
    TIME,
    ("asDouble", 4, Double),
    ("exemplars", 5, Message(EXEMPLAR)),
    ("asInt", 6, Sfixed64),
    ("attributes", 7, Message(&PAIR)),
    ("flags", 8, Int64),
];
static HISTOGRAM: &Schema = &[
    START,
    TIME,
    ("count", 4, Fixed64),
    ("sum", 5, Double),
    ("bucketCounts", 6, Fixed64),
    ("explicitBounds", 7, Double),
    ("exemplars", 8, Message(EXEMPLAR)),
    ("attributes", 9, Message(&PAIR)),
    ("flags", 10, Int64),
];
static EXPONENTIAL: &Schema = &[
    ("attributes", 1, Message(&PAIR)),
    START,
    TIME,
    ("count", 4, Fixed64),
    ("sum", 5, Double),
    ("scale", 6, Sint32),
    ("zeroCount", 7, Fixed64),
    ("positive", 8, Message(BUCKETS)),
    ("negative", 9, Message(BUCKETS)),
    ("flags", 10, Int64),
    ("exemplars", 11, Message(EXEMPLAR)),
    ("zeroThreshold", 14, Double),
];
static BUCKETS: &Schema = &[("offset", 1, Sint32), ("bucketCounts", 2, Int64)];
static SUMMARY: &Schema = &[
    START,
    TIME,
    ("count", 4, Fixed64),
    ("sum", 5, Double),
    ("quantileValues", 6, Message(QUANTILE)),
    ("attributes", 7, Message(&PAIR)),
    ("flags", 8, Int64),
];
static QUANTILE: &Schema = &[("quantile", 1, Double), ("value", 2, Double)];
static EXEMPLAR: &Schema = &[
    ("timeUnixNano", 2, Fixed64),
    ("asDouble", 3, Double),
    ("spanId", 4, Hex),
    ("traceId", 5, Hex),
    ("asInt", 6, Sfixed64),
    ("filteredAttributes", 7, Message(&PAIR)),
];
static PAIR: [(&str, u32, Type); 2] = [("key", 1, Text), ("value", 2, Message(&ANY))];
static ANY: [(&str, u32, Type); 7] = [
    ("stringValue", 1, Text),
    ("boolValue", 2, Bool),
    ("intValue", 3, Int64),
    ("doubleValue", 4, Double),
    ("arrayValue", 5, Message(&ARRAY)),
    ("kvlistValue", 6, Message(&PAIRS)),
    ("bytesValue", 7, Base64),
];
static ARRAY: [(&str, u32, Type); 1] = [("values", 1, Message(&ANY))];
static PAIRS: [(&str, u32, Type); 1] = [("values", 1, Message(&PAIR))];

/// Returns the memory that converting `body` takes at most.
pub(crate) fn n_bytes(body: &[u8]) -> usize {
    let of = |byte: &u8| match byte {
        b'{' | b'[' => 768,
        b',' => 128,
        _ => 4,
    };
    body.iter().map(of).sum()
}

/// Returns `body` as protobuf. An error names the field.
pub(crate) fn to_protobuf(body: &[u8]) -> Result<Vec<u8>, String> {
    let body = body.strip_prefix("\u{feff}".as_bytes()).unwrap_or(body);
    let root = serde_json::from_slice(body)
        .map_err(|error| format!("the body is not JSON in UTF-8: {error}"))?;
    message(REQUEST, &root).map_err(|path| format!("invalid value of request{path}"))
}

/// Fails with the path to an invalid value.
fn message(schema: &Schema, value: &Value) -> Result<Vec<u8>, String> {
    let mut encoded = Vec::new();
    for (name, value) in value.as_object().ok_or("")? {
        let joined = name.replace('_', "");
        let Some(&(name, number, kind)) = schema
            .iter()
            .find(|field| field.0.eq_ignore_ascii_case(&joined))
        else {
            continue;
        };
        let items = value
            .as_array()
            .map_or(std::slice::from_ref(value), Vec::as_slice);
        for item in items.iter().filter(|item| !item.is_null()) {
            if let Message(inner) = kind {
                let inner = message(inner, item).map_err(|path| format!(".{name}{path}"))?;
                put_bytes(number, &inner, &mut encoded);
            } else {
                put_scalar(number, kind, item, &mut encoded).ok_or_else(|| format!(".{name}"))?;
            }
        }
    }
    Ok(encoded)
}

fn put_scalar(field: u32, kind: Type, value: &Value, to: &mut Vec<u8>) -> Option<()> {
    match kind {
        Message(_) => return None,
        Text => put_bytes(field, value.as_str()?.as_bytes(), to),
        Hex => put_bytes(field, &from_hex(value.as_str()?)?, to),
        Base64 => put_bytes(field, &STANDARD.decode(value.as_str()?).ok()?, to),
        Bool => wire::bool::encode(field, &value.as_bool()?, to),
        Double => wire::double::encode(field, &number(value)?, to),
        Int64 => wire::int64::encode(field, &number(value).or_else(|| temporality(value))?, to),
        Sint32 => wire::sint32::encode(field, &number(value)?, to),
        Fixed64 => wire::fixed64::encode(field, &number(value)?, to),
        Sfixed64 => wire::sfixed64::encode(field, &number(value)?, to),
    }
    Some(())
}

fn put_bytes(field: u32, bytes: &[u8], to: &mut Vec<u8>) {
    wire::encode_key(field, WireType::LengthDelimited, to);
    column::put_bytes(to, bytes);
}

/// Any number may be written as a string.
fn number<T: FromStr>(value: &Value) -> Option<T> {
    match value {
        Value::String(text) => text.parse().ok(),
        other => other.as_number()?.to_string().parse().ok(),
    }
}

fn temporality(value: &Value) -> Option<i64> {
    let name = value.as_str()?.strip_prefix("AGGREGATION_TEMPORALITY_")?;
    Some(TEMPORALITIES.iter().position(|known| *known == name)? as i64)
}

fn from_hex(text: &str) -> Option<Vec<u8>> {
    (0..text.len())
        .step_by(2)
        .map(|at| u8::from_str_radix(text.get(at..at + 2)?, 16).ok())
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn of_sum(sum: &str) -> Result<Vec<u8>, String> {
        to_protobuf(
            r#"{"resourceMetrics": [{"scopeMetrics": [{"metrics": [{"sum": {SUM}}]}]}]}"#
                .replace("SUM", sum)
                .as_bytes(),
        )
    }

    #[test]
    fn each_spelling_means_the_same() {
        let plain = of_sum(r#""aggregationTemporality": 2, "dataPoints": [{"asInt": 7}]"#).unwrap();
        let other = r#""aggregation_temporality": "AGGREGATION_TEMPORALITY_CUMULATIVE", "data_points": [{"as_int": "7", "flags": null}]"#;
        assert_eq!(of_sum(other), Ok(plain));
        for (text, value) in [
            (r#""NaN""#, f64::NAN),
            (r#""-Infinity""#, f64::NEG_INFINITY),
            ("0.9972960560854699", 0.9972960560854699),
        ] {
            let encoded = of_sum(&format!(r#""dataPoints": [{{"asDouble": {text}}}]"#)).unwrap();
            assert!(encoded.ends_with(&value.to_le_bytes()), "{text}");
        }
    }

    #[test]
    fn an_invalid_value_is_named() {
        assert_eq!(
            of_sum(r#""dataPoints": [{"asInt": "many"}]"#).unwrap_err(),
            "invalid value of request.resourceMetrics.scopeMetrics.metrics.sum.dataPoints.asInt"
        );
    }
}
