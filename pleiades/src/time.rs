//! Parses the time arguments of range queries.
use anyhow::Context as _;
use chrono::{DateTime, Utc};
use model::Timestamp;
use model::quote::quote;

/// Returns start and end in Unix seconds. The end defaults to now, the start to five minutes before the end.
pub(crate) fn range(start: Option<&str>, end: Option<&str>) -> anyhow::Result<(f64, f64)> {
    let end = match end {
        Some(text) => seconds(text).context("error parsing end time")?,
        None => Utc::now().timestamp_millis() as f64 / 1000.0,
    };
    let start = match start {
        Some(text) => seconds(text).context("error parsing start time")?,
        None => end - 300.0,
    };
    Ok((start, end))
}

/// Returns the step in seconds that divides the range into 250 steps, at least 1.
pub(crate) fn default_step(start: f64, end: f64) -> f64 {
    ((end - start) / 250.0).floor().max(1.0)
}

/// Parses a date, an RFC 3339 time or a Unix timestamp.
pub(crate) fn timestamp(text: &str) -> anyhow::Result<Timestamp> {
    let seconds = seconds(&format!("{text}T00:00:00Z")).or_else(|_| seconds(text))?;
    Ok(Timestamp::from_millis((seconds * 1000.0).round() as i64))
}

/// Formats a time as [`timestamp`] reads it.
pub(crate) fn date(at: Timestamp) -> String {
    DateTime::from_timestamp_millis(at.as_millis()).map_or_else(
        || at.to_string(),
        |date| date.to_rfc3339_opts(chrono::SecondsFormat::Secs, true),
    )
}

/// Parses an RFC 3339 time or a Unix timestamp into Unix seconds.
fn seconds(text: &str) -> anyhow::Result<f64> {
    if let Ok(seconds) = text.parse() {
        return Ok(seconds);
    }
    let at = DateTime::parse_from_rfc3339(text);
    let at = at.with_context(|| format!("cannot parse {} to a valid timestamp", quote(text)))?;
    Ok(at.timestamp_millis() as f64 / 1000.0)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn times_are_unix_timestamps_or_rfc_3339() {
        assert_eq!(seconds("1.5").unwrap(), 1.5);
        assert_eq!(seconds("1970-01-01T00:01:00.5Z").unwrap(), 60.5);
        assert!(seconds("soon").is_err());
    }
}
