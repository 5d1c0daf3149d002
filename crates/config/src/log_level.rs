//! `runtime.log_level`.
//!
//! Source: `Level` in prometheus/common, `promslog`.
use crate::{Error, decode::Decode, yaml::Node};

/// The least important level that is logged.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LogLevel {
    /// Also the details for finding a fault.
    Debug,
    /// Also the events of normal operation. This is the default.
    Info,
    /// Errors and warnings.
    Warn,
    /// Only errors.
    Error,
}

impl Decode for LogLevel {
    fn decode(node: &Node) -> Result<Self, Error> {
        let text = String::decode(node)?;
        match text.to_ascii_lowercase().as_str() {
            "debug" => Ok(Self::Debug),
            "" | "info" => Ok(Self::Info),
            "warn" => Ok(Self::Warn),
            "error" => Ok(Self::Error),
            _ => Err(node.invalid(format!("unrecognized log level {text}"))),
        }
    }
}
