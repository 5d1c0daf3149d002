//! Decodes the requests of Prometheus' remote write 1.0.
//!
//! ```text
//! body -> snappy -> fields, borrowed -> series
//! ```
//!
//! Two bytes of a request can take hundreds when they are decoded, so memory is reserved before it is allocated.
mod histogram;
mod labels;
mod request;

pub use column::protobuf::FieldError;
pub use histogram::DecodedHistogram;
pub use labels::{LabelsError, decode_labels};
pub use request::{DecodeError, Reserve, TimeSeries, decompress, read};
