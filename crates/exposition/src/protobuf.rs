//! Parses protobuf pages: a sequence of length-delimited `io.prometheus.client.MetricFamily` messages.
//!
//! The items are those of an equivalent text page: a summary becomes `_count`, `_sum` and its quantiles, a classic
//! histogram becomes `_count`, `_sum` and its buckets. Each series also gets a text, by which a scrape recognizes it.
//!
//! Source: `protobufparse.go` in Prometheus, `model/textparse`.
mod message;
mod native;
mod wire;

use std::{borrow::Cow, sync::Arc};

use model::{Histogram, Labels, MetricType, Timestamp, quote::quote};

use self::{
    message::{ExemplarMessage, HistogramMessage, Metric, MetricFamily, Number, Summary},
    wire::WireError,
};
use crate::{
    Entry, Exemplar, HistogramOptions, Item, LabelsError, Sample, SyntaxError, float,
    labels::MAX_SERIES_BYTES, series_text::SeriesText,
};

/// Passes the items of a protobuf `page` to `visit`, up to its end or the first error.
///
/// # Errors
/// [`SyntaxError`] if the page is invalid, and any error of `visit`.
pub fn read_protobuf<E: From<SyntaxError>>(
    page: &[u8],
    options: HistogramOptions,
    visit: impl FnMut(Item<'_>) -> Result<(), E>,
) -> Result<(), E> {
    let mut reader = PageReader {
        options,
        text: SeriesText::default(),
        exemplars: Vec::new(),
        offset: 0,
        visit,
    };
    let mut rest = page;
    while !rest.is_empty() {
        reader.offset = page.len() - rest.len();
        let message = wire::next_message(&mut rest).map_err(|e| reader.error(&e))?;
        reader.family(message)?;
    }
    Ok(())
}

/// Returns the labels of an exemplar message.
pub(crate) fn exemplar_labels(message: &[u8]) -> Result<Labels, LabelsError> {
    let mut pairs: Vec<(&str, &str)> = message::exemplar_labels(message).collect();
    pairs.sort_unstable();
    match pairs.windows(2).find(|pair| pair[0].0 == pair[1].0) {
        Some(duplicates) => Err(LabelsError::NotUnique {
            name: duplicates[0].0.to_owned(),
        }),
        None => Ok(Labels::from_pairs(pairs)),
    }
}

struct PageReader<'p, V> {
    options: HistogramOptions,
    text: SeriesText,
    /// The exemplars of the next sample.
    exemplars: Vec<Exemplar<'p>>,
    /// The offset of the current metric family in the page.
    offset: usize,
    visit: V,
}

impl<'p, E: From<SyntaxError>, V: FnMut(Item<'_>) -> Result<(), E>> PageReader<'p, V> {
    fn error(&self, error: &impl ToString) -> E {
        let error = SyntaxError {
            line: 0,
            offset: self.offset,
            message: error.to_string(),
        };
        error.into()
    }

    /// Adds the offset in the page to the error of `result`.
    fn located<T>(&self, result: Result<T, WireError>) -> Result<T, E> {
        result.map_err(|error| self.error(&error))
    }

    fn family(&mut self, message: &'p [u8]) -> Result<(), E> {
        let family = self.located(MetricFamily::read(message))?;
        if family.metrics().next().is_none() {
            return Ok(());
        }
        let lossy = |bytes: &'p [u8]| String::from_utf8_lossy(&bytes[..bytes.len().min(4096)]);
        let name = match std::str::from_utf8(family.name) {
            Ok(name) if !name.is_empty() => name,
            _ => {
                let name = lossy(family.name);
                return Err(self.error(&format!("invalid metric name: {name}")));
            }
        };
        let Ok(help) = std::str::from_utf8(family.help) else {
            let help = lossy(family.help);
            return Err(self.error(&format!("invalid help for metric {}: {help}", quote(name))));
        };
        let kind = family.kind().map_err(|kind| {
            self.error(&format!(
                "unknown metric type for metric {}: {kind}",
                quote(name)
            ))
        })?;
        let metric = || Cow::Borrowed(name);
        let help = Cow::Borrowed(help);
        self.metadata(Entry::Help {
            metric: metric(),
            help,
        })?;
        if !family.unit.is_empty() {
            let unit = lossy(family.unit);
            self.metadata(Entry::Unit {
                metric: metric(),
                unit,
            })?;
        }
        self.metadata(Entry::Type {
            metric: metric(),
            kind,
        })?;
        for metric in family.metrics() {
            self.metric(name, kind, metric)?;
        }
        Ok(())
    }

    fn metadata(&mut self, entry: Entry<'_>) -> Result<(), E> {
        (self.visit)(Item::Metadata(entry))
    }

    fn metric(&mut self, name: &str, kind: MetricType, message: &'p [u8]) -> Result<(), E> {
        if name.len() + message.len() > MAX_SERIES_BYTES {
            return Err(self.error(&format!("a metric has more than {MAX_SERIES_BYTES} bytes")));
        }
        let metric = self.located(Metric::read(message))?;
        self.text.begin_metric();
        for label in metric.labels() {
            let (name, value) = self.located(label)?;
            self.text.label(name, value);
        }
        let (value, timestamp) = (metric.value(kind), metric.timestamp);
        match kind {
            MetricType::Summary => {
                let summary = self.located(Summary::read(value))?;
                self.summary(name, &summary, timestamp)
            }
            MetricType::Histogram | MetricType::GaugeHistogram => {
                let histogram = self.located(HistogramMessage::read(value))?;
                let is_gauge = kind == MetricType::GaugeHistogram;
                self.histogram(name, is_gauge, &histogram, timestamp)
            }
            _ => {
                let number = self.located(Number::read(value, kind == MetricType::Counter))?;
                self.add_exemplar(number.exemplar)?;
                self.text.series(name, "", None);
                self.float_sample(number.value, timestamp, number.start)
            }
        }
    }

    fn summary(
        &mut self,
        name: &str,
        summary: &Summary,
        timestamp: Option<Timestamp>,
    ) -> Result<(), E> {
        let start = summary.start;
        self.text.series(name, "_count", None);
        self.float_sample(summary.count as f64, timestamp, start)?;
        self.text.series(name, "_sum", None);
        self.float_sample(summary.sum, timestamp, start)?;
        for (quantile, value) in &summary.quantiles {
            self.text
                .series(name, "", Some((model::QUANTILE_LABEL, *quantile)));
            self.float_sample(*value, timestamp, start)?;
        }
        Ok(())
    }

    fn histogram(
        &mut self,
        name: &str,
        is_gauge: bool,
        histogram: &HistogramMessage<'p>,
        timestamp: Option<Timestamp>,
    ) -> Result<(), E> {
        let HistogramOptions {
            native,
            always_classic,
            to_nhcb,
        } = self.options;
        // Prometheus finds the other errors when it stores the histogram, and does not name the metric then.
        let message = |error: native::NativeError| match error {
            native::NativeError::Mismatch { .. } => format!("histogram {}: {error}", quote(name)),
            other => other.to_string(),
        };
        if native && histogram.is_native() {
            let converted = native::exponential_buckets(histogram, is_gauge);
            let converted = converted.map_err(|error| self.error(&message(error)))?;
            self.native_histogram(name, converted, histogram, timestamp)?;
            if always_classic && !histogram.buckets.is_empty() {
                self.classic_histogram(name, histogram, timestamp)?;
            }
            return Ok(());
        }
        if !to_nhcb || always_classic {
            self.classic_histogram(name, histogram, timestamp)?;
        }
        if to_nhcb {
            let converted = native::custom_buckets(histogram, is_gauge);
            let converted = converted.map_err(|error| self.error(&error))?;
            self.native_histogram(name, converted, histogram, timestamp)?;
        }
        Ok(())
    }

    fn classic_histogram(
        &mut self,
        name: &str,
        histogram: &HistogramMessage<'p>,
        timestamp: Option<Timestamp>,
    ) -> Result<(), E> {
        let (count, start) = (histogram.count(), histogram.start);
        self.text.series(name, "_count", None);
        self.float_sample(count, timestamp, start)?;
        self.text.series(name, "_sum", None);
        self.float_sample(histogram.sum, timestamp, start)?;
        for bucket in &histogram.buckets {
            self.add_exemplar(bucket.exemplar)?;
            self.bucket(name, bucket.bound, bucket.count, timestamp, start)?;
            if bucket.bound == f64::INFINITY {
                return Ok(());
            }
        }
        self.bucket(name, f64::INFINITY, count, timestamp, start)
    }

    fn bucket(
        &mut self,
        name: &str,
        bound: f64,
        count: f64,
        timestamp: Option<Timestamp>,
        start: Option<Timestamp>,
    ) -> Result<(), E> {
        self.text
            .series(name, "_bucket", Some((model::BUCKET_LABEL, bound)));
        self.float_sample(count, timestamp, start)
    }

    /// Passes a native histogram to `visit`. Its exemplars are those of `message`, or else those of its classic buckets;
    /// exemplars without a timestamp are discarded.
    fn native_histogram(
        &mut self,
        name: &str,
        histogram: Histogram,
        message: &HistogramMessage<'p>,
        timestamp: Option<Timestamp>,
    ) -> Result<(), E> {
        for &exemplar in &message.exemplars {
            self.add_exemplar(Some(exemplar))?;
        }
        if message.exemplars.is_empty() {
            for bucket in &message.buckets {
                self.add_exemplar(bucket.exemplar)?;
            }
        }
        self.exemplars.retain(|e| e.timestamp.is_some());
        self.text.series(name, "", None);
        self.sample(
            histogram.sum,
            Some(Arc::new(histogram)),
            timestamp,
            message.start,
        )
    }

    /// Adds an exemplar to the next sample.
    fn add_exemplar(&mut self, message: Option<&'p [u8]>) -> Result<(), E> {
        if let Some(message) = message {
            let exemplar = self.located(ExemplarMessage::read(message))?;
            self.exemplars.push(Exemplar::from_message(
                message,
                exemplar.value,
                exemplar.timestamp,
            ));
        }
        Ok(())
    }

    fn float_sample(
        &mut self,
        value: f64,
        timestamp: Option<Timestamp>,
        start: Option<Timestamp>,
    ) -> Result<(), E> {
        self.sample(float::normalize_nan(value), None, timestamp, start)
    }

    /// Passes a sample of the series whose text was written last to `visit`.
    fn sample(
        &mut self,
        value: f64,
        histogram: Option<Arc<Histogram>>,
        timestamp: Option<Timestamp>,
        start: Option<Timestamp>,
    ) -> Result<(), E> {
        let series = self.text.with_sample(value, timestamp);
        let sample = Sample {
            series,
            histogram,
            start,
            exemplars: &self.exemplars,
        };
        (self.visit)(Item::Sample(sample))?;
        self.exemplars.clear();
        Ok(())
    }
}
