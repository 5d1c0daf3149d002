//! A receiver without an out-of-order window. Like Prometheus, it takes a request of version 1 whole or not at all.
use std::collections::BTreeMap;

use bytes::Bytes;
use http::{Response, StatusCode};
use http_body_util::Full;
use model::MetricType;
use remote::{TimeSeries, Version, WRITTEN_HEADERS};
use tracing::info;

use crate::{client::Series, cluster::EPOCH, exporter::response, host::Host};

/// A sample that has left the cluster. Times are milliseconds since the start of the run.
pub(super) struct Offer {
    pub(super) value: f64,
    pub(super) arrived: i64,
    pub(super) is_refused: bool,
    /// Whether its request has a type for its metric.
    pub(super) has_type: bool,
    /// The later offers for the same timestamp. Retries of a refused sample are not among them.
    pub(super) repeats: Vec<Repeat>,
}

pub(super) struct Repeat {
    pub(super) value: f64,
    pub(super) arrived: i64,
}

#[derive(Default)]
pub(crate) struct Receiver {
    /// By timestamp. A sample that was refused only because of others in its request is not among them.
    pub(super) offers: BTreeMap<Series, BTreeMap<i64, Offer>>,
    /// When the exemplar with each value was accepted. It is empty if the exemplar came only with a refused sample.
    pub(super) exemplars: BTreeMap<(Series, i64), Vec<i64>>,
}

impl Receiver {
    /// Returns when a sample of `series` with one of the `timestamps` was first accepted.
    pub(crate) fn arrival(&self, series: &Series, timestamps: std::ops::Range<i64>) -> Option<i64> {
        let offers = self.offers.get(series)?.range(timestamps);
        offers
            .filter(|(_, offer)| !offer.is_refused)
            .map(|(_, offer)| offer.arrived)
            .min()
    }

    pub(crate) fn receive(
        &mut self,
        version: Version,
        body: &[u8],
        from: Host,
        now: i64,
    ) -> Response<Full<Bytes>> {
        let (entries, typed) = decode(version, body);
        let mut newest = BTreeMap::new();
        let mut verdicts = Vec::new();
        for (series, entry) in &entries {
            let stored = self.offers.get(series).and_then(|all| all.last_key_value());
            let stored = stored.map_or((i64::MIN, 0), |(at, one)| (*at, one.value.to_bits()));
            let last = newest.entry(series).or_insert(stored);
            assert!(entry.samples.len() <= 1, "an entry has one sample");
            let new = entry
                .samples
                .first()
                .map(|one| ((one.at - EPOCH).as_millis(), one.value.to_bits()));
            let is_refused = new.is_some_and(|new| new.0 <= last.0 && new != *last);
            *last = new.filter(|_| !is_refused).unwrap_or(*last);
            verdicts.push(is_refused);
        }
        let has_refusal = verdicts.contains(&true);
        let mut written = [0; 3];
        for ((series, entry), is_refused) in entries.iter().zip(verdicts) {
            if has_refusal && version == Version::V1 && !is_refused {
                continue;
            }
            written[0] += entry.samples.len() * usize::from(!is_refused);
            written[2] += entry.exemplars.len();
            for exemplar in &entry.exemplars {
                let key = (series.clone(), exemplar.value as i64);
                self.exemplars
                    .entry(key)
                    .or_default()
                    .extend((!is_refused).then_some(now));
            }
            for sample in &entry.samples {
                let at = (sample.at - EPOCH).as_millis();
                let value = sample.value;
                info!(%from, series = series.join(" "), at, value, is_refused, "sample offered");
                let all = self.offers.entry(series.clone()).or_default();
                let has_type = typed.contains(&series[0]);
                let offer = Offer {
                    value,
                    arrived: now,
                    is_refused,
                    has_type,
                    repeats: Vec::new(),
                };
                all.entry(at)
                    .and_modify(|first| first.add(value, now))
                    .or_insert(offer);
            }
        }
        let mut answer = response(
            "text/plain",
            "out of order sample".repeat(has_refusal.into()),
        );
        if has_refusal {
            *answer.status_mut() = StatusCode::BAD_REQUEST;
        }
        for (name, n) in WRITTEN_HEADERS
            .iter()
            .zip(written)
            .filter(|_| version == Version::V2)
        {
            let name: http::HeaderName = name.parse().expect("the name is valid");
            answer.headers_mut().insert(name, n.into());
        }
        answer
    }
}

impl Offer {
    fn add(&mut self, value: f64, now: i64) {
        if !self.is_refused || value.to_bits() != self.value.to_bits() {
            self.repeats.push(Repeat {
                value,
                arrived: now,
            });
        }
    }

    /// Iterates over the first value and those of the repeats.
    pub(super) fn values(&self) -> impl Iterator<Item = f64> {
        std::iter::once(self.value).chain(self.repeats.iter().map(|repeat| repeat.value))
    }
}

/// Returns the entries of a request without their external labels, and the metrics that have a type.
fn decode(version: Version, body: &[u8]) -> (Vec<(Series, TimeSeries)>, Vec<String>) {
    let request = remote::decompress(body, usize::MAX, &mut |_| true).expect("it is compressed");
    let mut entries = Vec::new();
    let mut add = |labels: &[u8], entry: &mut TimeSeries| {
        let labels = remote::decode_labels(labels).expect("the labels are valid");
        let series = ["__name__", "job", "instance"].map(|name| labels.value(name).to_owned());
        entries.push((series, entry.clone()));
        Ok(())
    };
    let metadata = match version {
        Version::V1 => remote::read(&request, &mut |_| true, |entry| {
            add(&request[entry.labels.clone()], entry)
        }),
        Version::V2 => remote::read_v2(&request, false, &mut |_| true, add),
    };
    let mut metadata = metadata.expect("the request is valid");
    metadata.retain(|(_, one)| one.metric_type != MetricType::Unknown);
    (
        entries,
        metadata.into_iter().map(|(name, _)| name).collect(),
    )
}
