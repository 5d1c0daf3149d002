//! Converts a request from JSON to protobuf.
//!
//! The serde form of `opentelemetry-proto` silently drops a metric with a spelling that it does not know, such as `"NaN"` or the name of an enum's value.
use std::{fmt, str::FromStr};

use base64::{Engine as _, engine::general_purpose::STANDARD};
use prost::encoding::{self as wire, WireType};
use serde::de::{DeserializeSeed, Deserializer, Error, IgnoredAny, MapAccess, SeqAccess, Visitor};
use serde_json::Number;

use crate::{
    schema::{
        Field, REQUEST, Schema,
        Type::{self, Base64, Bool, Double, Fixed64, Hex, Int64, Message, Sfixed64, Sint32, Text},
    },
    unicode,
};

const TEMPORALITIES: [&str; 3] = ["UNSPECIFIED", "DELTA", "CUMULATIVE"];

/// Returns the memory that converting `body` takes at most.
pub(crate) fn n_bytes(body: &[u8]) -> usize {
    let of = |byte: &u8| match byte {
        // A number of one digit may become a field of nine bytes, in a buffer that grows by doubling.
        b',' | b':' => 32,
        // An invalid byte becomes a character of three bytes.
        0x80.. => 18,
        _ => 6,
    };
    body.iter().map(of).sum()
}

/// Returns `body` as protobuf. An error names the field.
pub(crate) fn to_protobuf(body: &[u8]) -> Result<Vec<u8>, String> {
    let body = body.strip_prefix("\u{feff}".as_bytes()).unwrap_or(body);
    let text = unicode::repair_json(body);
    let (mut json, mut output) = (serde_json::Deserializer::from_str(&text), Output::default());

    let request = MessageWriter {
        schema: REQUEST,
        output: &mut output,
    };
    match json.deserialize_map(request).and_then(|()| json.end()) {
        Ok(()) => Ok(output.encoded),
        Err(error) if error.is_data() => {
            let path = [&["request"], &output.path[..]].concat().join(".");
            Err(format!("invalid value of {path}"))
        }
        Err(error) => Err(format!("the body is not JSON in UTF-8: {error}")),
    }
}

/// The protobuf that has been written, and the position in the request.
#[derive(Default)]
struct Output {
    encoded: Vec<u8>,
    /// The names of the current field and of those that enclose it, outermost first. Errors show them.
    path: Vec<&'static str>,
}

/// Appends the fields of an object that its schema has.
struct MessageWriter<'o> {
    schema: &'static Schema,
    output: &'o mut Output,
}

impl<'de> Visitor<'de> for MessageWriter<'_> {
    type Value = ();

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("an object")
    }

    fn visit_map<A: MapAccess<'de>>(self, mut object: A) -> Result<(), A::Error> {
        while let Some(field) = object.next_key_seed(FieldFinder(self.schema))? {
            let Some((name, number, kind)) = field else {
                object.next_value::<IgnoredAny>()?;
                continue;
            };
            self.output.path.push(name);
            object.next_value_seed(FieldWriter {
                number,
                kind,
                is_in_array: false,
                output: self.output,
            })?;
            self.output.path.pop();
        }
        Ok(())
    }
}

/// Finds the field that a key names, in camel case or in snake case.
struct FieldFinder(&'static Schema);

impl<'de> DeserializeSeed<'de> for FieldFinder {
    type Value = Option<Field>;

    fn deserialize<D: Deserializer<'de>>(self, key: D) -> Result<Self::Value, D::Error> {
        key.deserialize_str(self)
    }
}

impl Visitor<'_> for FieldFinder {
    type Value = Option<Field>;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("the name of a field")
    }

    fn visit_str<E: Error>(self, key: &str) -> Result<Self::Value, E> {
        let named = |name: &str| (self.0.iter()).find(|field| field.0.eq_ignore_ascii_case(name));
        Ok(named(key).or_else(|| named(&key.replace('_', ""))).copied())
    }
}

/// Appends a value, or each value of an array, as a field. `null` stands for nothing.
struct FieldWriter<'o> {
    number: u32,
    kind: Type,
    is_in_array: bool,
    output: &'o mut Output,
}

impl FieldWriter<'_> {
    fn put<E: Error>(self, value: Scalar<'_>) -> Result<(), E> {
        put_scalar(self.number, self.kind, &value, &mut self.output.encoded).ok_or_else(invalid)
    }
}

impl<'de> DeserializeSeed<'de> for FieldWriter<'_> {
    type Value = ();

    fn deserialize<D: Deserializer<'de>>(self, value: D) -> Result<(), D::Error> {
        value.deserialize_any(self)
    }
}

impl<'de> Visitor<'de> for FieldWriter<'_> {
    type Value = ();

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("the value of a field")
    }

    fn visit_unit<E: Error>(self) -> Result<(), E> {
        Ok(())
    }

    fn visit_bool<E: Error>(self, value: bool) -> Result<(), E> {
        self.put(Scalar::Bool(value))
    }

    fn visit_u64<E: Error>(self, value: u64) -> Result<(), E> {
        self.put(Scalar::Number(value.into()))
    }

    fn visit_i64<E: Error>(self, value: i64) -> Result<(), E> {
        self.put(Scalar::Number(value.into()))
    }

    fn visit_f64<E: Error>(self, value: f64) -> Result<(), E> {
        self.put(Scalar::Number(Number::from_f64(value).ok_or_else(invalid)?))
    }

    fn visit_str<E: Error>(self, value: &str) -> Result<(), E> {
        self.put(Scalar::Text(value))
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut array: A) -> Result<(), A::Error> {
        if self.is_in_array {
            return Err(invalid());
        }
        loop {
            let element = FieldWriter {
                is_in_array: true,
                output: &mut *self.output,
                ..self
            };
            if array.next_element_seed(element)?.is_none() {
                return Ok(());
            }
        }
    }

    fn visit_map<A: MapAccess<'de>>(self, object: A) -> Result<(), A::Error> {
        let (Message(schema), output) = (self.kind, self.output) else {
            return Err(invalid());
        };
        wire::encode_key(self.number, WireType::LengthDelimited, &mut output.encoded);
        let start = output.encoded.len();
        MessageWriter { schema, output }.visit_map(object)?;

        // The length is known only now, and goes before the fields.
        let length = output.encoded.len() - start;
        column::put_uvarint(&mut output.encoded, length as u64);
        output.encoded[start..].rotate_left(length);
        Ok(())
    }
}

/// Returns the error for a value that does not suit its field. [`Output::path`] names that field.
fn invalid<E: Error>() -> E {
    E::custom("invalid value")
}

/// A value of JSON that contains no others.
enum Scalar<'t> {
    Bool(bool),
    Number(Number),
    Text(&'t str),
}

impl Scalar<'_> {
    const fn text(&self) -> Option<&str> {
        match self {
            Self::Text(text) => Some(text),
            _ => None,
        }
    }

    /// Any number may be written as a string.
    fn number<T: FromStr>(&self, convert: impl FnOnce(&Number) -> Option<T>) -> Option<T> {
        match self {
            Self::Number(number) => convert(number),
            _ => self.text()?.parse().ok(),
        }
    }

    fn temporality(&self) -> Option<i64> {
        let name = self.text()?.strip_prefix("AGGREGATION_TEMPORALITY_")?;
        Some(TEMPORALITIES.iter().position(|known| *known == name)? as i64)
    }
}

fn put_scalar(field: u32, kind: Type, value: &Scalar<'_>, to: &mut Vec<u8>) -> Option<()> {
    let integer = || value.number(Number::as_i64);
    match (kind, value) {
        (Bool, Scalar::Bool(value)) => wire::bool::encode(field, value, to),
        (Bool | Message(_), _) => return None,
        (Text, _) => put_bytes(field, value.text()?.as_bytes(), to),
        (Hex, _) => put_bytes(field, &from_hex(value.text()?)?, to),
        (Base64, _) => put_bytes(field, &STANDARD.decode(value.text()?).ok()?, to),
        (Double, _) => wire::double::encode(field, &value.number(Number::as_f64)?, to),
        (Int64, _) => wire::int64::encode(field, &integer().or_else(|| value.temporality())?, to),
        (Sint32, _) => wire::sint32::encode(field, &integer()?.try_into().ok()?, to),
        (Fixed64, _) => wire::fixed64::encode(field, &value.number(Number::as_u64)?, to),
        (Sfixed64, _) => wire::sfixed64::encode(field, &integer()?, to),
    }
    Some(())
}

pub(crate) fn put_bytes(field: u32, bytes: &[u8], to: &mut Vec<u8>) {
    wire::encode_key(field, WireType::LengthDelimited, to);
    column::put_bytes(to, bytes);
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
        for (sum, field) in [
            (r#""dataPoints": [{"asInt": 1.5}]"#, "sum.dataPoints.asInt"),
            (r#""dataPoints": [{"asInt": {}}]"#, "sum.dataPoints.asInt"),
            (
                r#""dataPoints": [{"timeUnixNano": -1}]"#,
                "sum.dataPoints.timeUnixNano",
            ),
            (r#""dataPoints": [{"asInt": 1}, 7]"#, "sum.dataPoints"),
            (r#""dataPoints": [[{}]]"#, "sum.dataPoints"),
            (
                r#""dataPoints": [{}], "isMonotonic": "yes""#,
                "sum.isMonotonic",
            ),
        ] {
            let error = of_sum(sum).unwrap_err();
            assert!(error.ends_with(field), "{sum}: {error}");
        }
        assert_eq!(to_protobuf(b"[]").unwrap_err(), "invalid value of request");
    }

    #[test]
    fn broken_json_is_refused_with_its_position() {
        let nested = r#"{"arrayValue": {"values": ["#.repeat(1000);
        let deep = of_sum(&format!(
            r#""dataPoints": [{{"attributes": [{{"value": {nested}"#
        ));
        assert!(deep.unwrap_err().contains("recursion limit exceeded"));
        for body in [
            "",
            "{} {}",
            r#"{"resourceMetrics": [{}"#,
            r#"{"unknown": [}"#,
        ] {
            let error = to_protobuf(body.as_bytes()).unwrap_err();
            assert!(
                error.starts_with("the body is not JSON") && error.contains("line 1"),
                "{error}"
            );
        }
    }

    #[test]
    fn a_long_message_gets_its_length() {
        use opentelemetry_proto::tonic::collector::metrics::v1::ExportMetricsServiceRequest;
        use prost::Message as _;

        for length in [0, 127, 128, 20_000] {
            let name = "n".repeat(length);
            let body = format!(
                r#"{{"resourceMetrics": [{{"scopeMetrics": [{{"metrics": [{{"name": "{name}"}}, {{"name": "b"}}]}}]}}]}}"#
            );
            let encoded = to_protobuf(body.as_bytes()).unwrap();
            let request = ExportMetricsServiceRequest::decode(&*encoded).unwrap();
            let metrics = &request.resource_metrics[0].scope_metrics[0].metrics;
            assert_eq!([&*metrics[0].name, &*metrics[1].name], [&*name, "b"]);
        }
    }
}
