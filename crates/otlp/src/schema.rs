//! The fields of a request that the translation reads.
use self::Type::{Base64, Bool, Double, Fixed64, Hex, Int64, Message, Sfixed64, Sint32, Text};

/// The fields of a message that become series.
pub(crate) type Schema = [Field];
/// The name, the number and the type of a field.
pub(crate) type Field = (&'static str, u32, Type);

#[derive(Clone, Copy)]
pub(crate) enum Type {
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

const TEMPORALITY: (&str, u32, Type) = ("aggregationTemporality", 2, Int64);
const START: (&str, u32, Type) = ("startTimeUnixNano", 2, Fixed64);
const TIME: (&str, u32, Type) = ("timeUnixNano", 3, Fixed64);

pub(crate) static REQUEST: &Schema = &[("resourceMetrics", 1, Message(RESOURCE_METRICS))];
pub(crate) static RESOURCE_METRICS: &Schema = &[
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
