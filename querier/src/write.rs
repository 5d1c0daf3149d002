//! Validates the series of a remote write request.
//!
//! Source: Prometheus, `storage/remote/write_handler.go`.
mod series_cache;

use std::sync::Arc;

use cluster::{KnownSeries, Push, PushedSeries};
use foldhash::HashSet;
use model::{Fingerprint, HistogramSample, Labels, Metadata, Millis, SeriesId, Timestamp};
use proto::v1;
use remote::{DecodeError, LabelsError, Reserve, TimeSeries};

pub(crate) use self::series_cache::SeriesCache;

/// How far in the future a sample may be.
///
/// Source: `maxAheadTime` in Prometheus, `storage/remote/write_handler.go`.
const MAX_AHEAD: Millis = Millis::from_seconds(600);

/// The valid part of a write request.
#[derive(Debug, Default)]
pub(crate) struct ValidatedRequest {
    /// The samples to write.
    pub(crate) push: Push,
    /// The number of samples to write.
    pub(crate) n_samples: u64,
    /// The number of samples of series with invalid labels, which Prometheus drops silently.
    pub(crate) n_invalid: u64,
    /// The number of rejected samples.
    pub(crate) n_refused: u64,
    /// The reason for the first rejected sample.
    pub(crate) reason: Option<String>,
}

/// Decodes and validates `request`, which arrived at `now`.
///
/// # Errors
/// If `request` does not decode. Nothing of it may be written then.
pub(crate) fn validate(
    request: Vec<u8>,
    cache: &SeriesCache,
    now: Timestamp,
    reserve: &mut Reserve<'_>,
) -> Result<ValidatedRequest, DecodeError> {
    let latest = now + MAX_AHEAD;
    let mut valid = ValidatedRequest::default();
    // Known series are stored first. A series that was added with its labels must keep them, or its samples would change their order.
    let mut with_labels = HashSet::default();
    let metadata = remote::read(&request, reserve, |series| {
        let encoded = &request[series.labels.clone()];
        let (key, n_samples) = (
            Fingerprint::of(encoded),
            series.samples.len() + series.histograms.len(),
        );
        if is_plain(series, latest)
            && let Some(id) = cache.get(key)
            && !with_labels.contains(&id.fingerprint)
        {
            valid
                .push
                .known
                .push(id, series.labels.clone(), &series.samples);
            valid.n_samples += n_samples as u64;
            return Ok(());
        }
        match remote::decode_labels(encoded) {
            Ok(labels) => {
                let id = SeriesId::of(&labels);
                cache.insert(key, id, now);
                with_labels.insert(id.fingerprint);
                valid.add(labels, series, latest);
            }
            Err(LabelsError::Fields(error)) => return Err(error),
            Err(LabelsError::Invalid) => valid.n_invalid += n_samples as u64,
            Err(error @ LabelsError::TooLarge) => valid.reject(n_samples, || error.to_string()),
        }
        Ok(())
    })?;
    valid.push.known.request = request;
    let message = |(metric, metadata): (String, Metadata)| v1::MetricMetadata {
        metric,
        r#type: metadata.metric_type.as_str().to_owned(),
        help: metadata.help,
        unit: metadata.unit,
        target: None,
    };
    valid.push.metadata = metadata.into_iter().map(message).collect();
    Ok(valid)
}

/// Returns true if `series` has only floats, up to the time `latest`, and fits into [`KnownSeries`].
fn is_plain(series: &TimeSeries, latest: Timestamp) -> bool {
    series.histograms.is_empty()
        && series.exemplars.is_empty()
        && (1..=KnownSeries::MAX_SAMPLES).contains(&series.samples.len())
        && series.samples.iter().all(|sample| sample.at <= latest)
}

impl ValidatedRequest {
    fn add(&mut self, labels: Labels, series: &mut TimeSeries, latest: Timestamp) {
        let samples = series.samples.iter().filter(|sample| sample.at <= latest);
        let samples: Vec<_> = samples.copied().collect();
        let mut n_ahead = series.samples.len() - samples.len();
        let mut histograms = Vec::with_capacity(series.histograms.len());
        for (at, decoded) in series.histograms.drain(..) {
            match decoded {
                _ if at > latest => n_ahead += 1,
                Ok(histogram) => histograms.push(HistogramSample {
                    at,
                    histogram: Arc::new(histogram),
                }),
                Err(error) => self.reject(1, || error.to_string()),
            }
        }
        if n_ahead > 0 {
            self.reject(n_ahead, || {
                "out of bounds: timestamp is too far in the future".to_owned()
            });
        }
        let mut exemplars = std::mem::take(&mut series.exemplars);
        exemplars.retain(|exemplar| exemplar.at <= latest);
        if !samples.is_empty() || !histograms.is_empty() || !exemplars.is_empty() {
            self.n_samples += (samples.len() + histograms.len()) as u64;
            self.push.series.push(PushedSeries {
                labels,
                samples,
                histograms,
                exemplars,
                starts: Vec::new(),
            });
        }
    }

    fn reject(&mut self, n_samples: usize, reason: impl FnOnce() -> String) {
        self.n_refused += n_samples as u64;
        self.reason.get_or_insert_with(reason);
    }
}
