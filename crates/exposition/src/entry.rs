//! The entries of a page: series, metadata and comments.
use std::borrow::Cow;

use model::{Labels, MetricType, Timestamp};
use xxhash_rust::xxh3::xxh3_64;

use crate::{LabelsError, labels, protobuf};

/// One line of a text page.
#[derive(Clone, Debug, PartialEq)]
pub enum Entry<'a> {
    /// A series with its sample.
    Series(Series<'a>),
    /// `# TYPE metric type`.
    Type {
        /// The name of the metric family.
        metric: Cow<'a, str>,
        /// The type of the metric family.
        kind: MetricType,
    },
    /// `# HELP metric text`, unescaped.
    Help {
        /// The name of the metric family.
        metric: Cow<'a, str>,
        /// The help text.
        help: Cow<'a, str>,
    },
    /// `# UNIT metric unit`, only in OpenMetrics.
    Unit {
        /// The name of the metric family.
        metric: Cow<'a, str>,
        /// The unit; may be empty.
        unit: Cow<'a, str>,
    },
    /// Any other line that begins with `#`, including the `#`.
    Comment(&'a [u8]),
}

/// A series with its sample. The text of the series is parsed into labels only on demand.
#[derive(Clone, Copy, Debug)]
pub struct Series<'a> {
    /// The lines between the previous series and this one.
    pub before: &'a [u8],
    /// The metric name and labels as written, without the blank that separates them from the value.
    pub text: &'a [u8],
    /// True if `text` matched the hint given to [`Parser::next_with_hint`](crate::Parser::next_with_hint).
    pub expected: bool,
    /// The type on the last `# TYPE` line before the series, whatever its family. It decides which label values are
    /// normalized as numbers.
    pub kind: MetricType,
    /// True if `before` contains a `# TYPE` line.
    pub typed: bool,
    /// The value as written.
    pub value_text: &'a [u8],
    /// The value. Every NaN has the same bits, so that no target can send a staleness marker.
    pub value: f64,
    /// The explicit timestamp.
    pub timestamp: Option<Timestamp>,
    /// The exemplar, only in OpenMetrics.
    pub exemplar: Option<Exemplar<'a>>,
}

impl Series<'_> {
    /// Parses the text into unescaped labels, including the metric name. Labels with an empty value are omitted.
    ///
    /// The values of `le` in a histogram and of `quantile` in a summary are normalized as in OpenMetrics: `1` becomes
    /// `1.0`. The metric name is missing if it is empty on the page.
    ///
    /// # Errors
    /// [`LabelsError`] if a name comes twice or is not UTF-8.
    pub fn labels(&self) -> Result<Labels, LabelsError> {
        labels::of_series(self.text, self.kind)
    }

    /// Returns the names of the labels with an empty value, which [`Series::labels`] leaves out.
    pub fn empty_labels(&self) -> Vec<String> {
        labels::empty_of_series(self.text)
    }
}

impl PartialEq for Series<'_> {
    /// Values are compared bit for bit.
    fn eq(&self, other: &Self) -> bool {
        self.before == other.before
            && self.text == other.text
            && self.expected == other.expected
            && self.kind == other.kind
            && self.typed == other.typed
            && self.value_text == other.value_text
            && self.value.to_bits() == other.value.to_bits()
            && self.timestamp == other.timestamp
            && self.exemplar == other.exemplar
    }
}

/// An exemplar: one observation of a series, with labels such as a trace ID.
#[derive(Clone, Copy, Debug)]
pub struct Exemplar<'a> {
    /// The labels as written, including the braces; in a protobuf page, the encoded message.
    pub text: &'a [u8],
    /// True if `text` is a protobuf message.
    pub(crate) is_message: bool,
    /// The observed value.
    pub value: f64,
    /// The explicit timestamp.
    pub timestamp: Option<Timestamp>,
}

impl<'a> Exemplar<'a> {
    /// Returns the exemplar whose protobuf message is `text`.
    pub(crate) const fn from_message(
        text: &'a [u8],
        value: f64,
        timestamp: Option<Timestamp>,
    ) -> Self {
        Self {
            text,
            is_message: true,
            value,
            timestamp,
        }
    }

    /// Parses the labels. As in Prometheus, escape sequences in the values of a text page are kept.
    ///
    /// # Errors
    /// [`LabelsError`] if a name comes twice or is not UTF-8.
    pub fn labels(&self) -> Result<Labels, LabelsError> {
        if self.is_message {
            protobuf::exemplar_labels(self.text)
        } else {
            labels::of_exemplar(self.text)
        }
    }
}

impl PartialEq for Exemplar<'_> {
    /// Values are compared bit for bit.
    fn eq(&self, other: &Self) -> bool {
        self.text == other.text
            && self.value.to_bits() == other.value.to_bits()
            && self.timestamp == other.timestamp
    }
}

/// The length and hash of a text, which identify it without storing it. Two different texts of equal length collide
/// with a probability of 2^-64.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct TextFingerprint {
    /// The length in bytes.
    pub length: u32,
    /// A hash of the bytes. It may change between releases and must not be persisted.
    pub hash: u64,
}

impl TextFingerprint {
    /// Returns the fingerprint of `text`.
    pub fn of(text: &[u8]) -> Self {
        if text.is_empty() {
            return Self::default();
        }
        Self {
            length: text.len() as u32,
            hash: xxh3_64(text),
        }
    }

    /// Splits `bytes` after the text with this fingerprint, or returns `None` if they do not begin with it.
    pub(crate) fn split(self, bytes: &[u8]) -> Option<(&[u8], &[u8])> {
        let (text, rest) = bytes.split_at_checked(self.length as usize)?;
        (Self::of(text) == self).then_some((text, rest))
    }
}

/// A hint for [`Parser::next_with_hint`](crate::Parser::next_with_hint): a series of the target's previous page, which
/// had the same [`Format`](crate::Format).
#[derive(Clone, Copy, Debug)]
pub struct ExpectedSeries {
    /// The fingerprint of [`Series::before`].
    pub before: TextFingerprint,
    /// [`Series::kind`] if [`Series::typed`] is true.
    pub typed: Option<MetricType>,
    /// The fingerprint of [`Series::text`].
    pub text: TextFingerprint,
}

impl From<&Series<'_>> for ExpectedSeries {
    fn from(series: &Series<'_>) -> Self {
        Self {
            before: TextFingerprint::of(series.before),
            typed: series.typed.then_some(series.kind),
            text: TextFingerprint::of(series.text),
        }
    }
}
