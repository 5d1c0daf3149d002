//! Sends the samples of pods as an agent does: one scrape after the other.
use std::iter::successors;

use bytes::Bytes;
use harness::Wait;
use http::Method;
use model::{
    Exemplar, Histogram, Labels, METRIC_NAME, Metadata, MetricType, Millis, Sample, TimeRange,
    Timestamp, histogram::Buckets,
};
use remote::{Encoder, Entry, Version};

use crate::bench::receiver::Receiver;

const INTERVAL: Millis = Millis::from_seconds(30);
const PODS_PER_REQUEST: usize = 150;
const BOUNDS: [&str; 8] = ["0.01", "0.05", "0.1", "0.25", "0.5", "1.0", "5.0", "+Inf"];
const N_NATIVE_BUCKETS: usize = 40;

struct Pod {
    random: fastrand::Rng,
    /// The time of its scrapes within the interval.
    phase: Millis,
    floats: Vec<Float>,
    latency: Labels,
    /// The observations in each bucket of `latency`, and their sum.
    counts: [f64; N_NATIVE_BUCKETS],
    sum: f64,
}

struct Float {
    labels: Labels,
    value: f64,
    /// What it gains in a scrape, on average.
    growth: f64,
}

/// Sends the samples of `range` to each of `receivers`.
pub(super) async fn push(
    receivers: &[Receiver],
    n_pods: u32,
    range: TimeRange,
    version: Version,
) -> anyhow::Result<()> {
    let (mut pods, mut encoder) = (
        Vec::from_iter((0..n_pods).map(Pod::new)),
        Encoder::new(version),
    );
    let mut headers = vec![("content-type", version.content_type())];
    headers.extend(version.headers());
    let slots = successors(Some(range.start()), |slot| Some(*slot + INTERVAL));
    for slot in slots.take_while(|slot| *slot + INTERVAL <= range.end()) {
        for batch in pods.chunks_mut(PODS_PER_REQUEST) {
            for pod in batch {
                pod.scrape(slot, &mut encoder);
            }
            let request = Bytes::from(encoder.take());
            for Receiver { client, .. } in receivers {
                let path = "/api/v1/write";
                let write =
                    async || (client.call(Method::POST, path, &headers, request.clone())).await;
                Wait::default().until("it takes the samples", write).await?;
            }
        }
    }
    Ok(())
}

impl Pod {
    fn new(seat: u32) -> Self {
        let mut random = fastrand::Rng::with_seed(seat.into());
        let name = format!("web{}-{:05x}", seat % 40, random.u32(..1 << 20));
        let target = Labels::from_pairs([
            ("job", "pods"),
            ("instance", &name),
            ("pod", &name),
            ("seat", &seat.to_string()),
            ("namespace", &format!("n{}", seat % 20)),
        ]);
        let float = |metric, (label, text): (&str, &str), value, growth| Float {
            labels: target.with(METRIC_NAME, metric).with(label, text),
            value,
            growth,
        };

        let (load, node) = (f64::from(random.u32(10..500)), format!("node{}", seat / 30));
        let mut floats = vec![
            float("pod_info", ("node", &node), 1.0, 0.0),
            float("memory_bytes", ("container", "web"), 1e8, 4096.0 * load),
        ];
        for (code, share) in [("200", 1.0), ("404", 0.1), ("500", 0.01)] {
            floats.push(float("requests_total", ("code", code), 0.0, load * share));
        }
        for (i, bound) in (1..).zip(BOUNDS) {
            let growth = load * f64::from(i) / 8.0;
            floats.push(float("duration_bucket", ("le", bound), 0.0, growth));
        }
        Self {
            phase: Millis::new(random.i64(0..INTERVAL.as_millis())),
            random,
            floats,
            latency: target.with(METRIC_NAME, "latency_seconds"),
            counts: [0.0; N_NATIVE_BUCKETS],
            sum: 0.0,
        }
    }

    fn scrape(&mut self, slot: Timestamp, encoder: &mut Encoder) {
        let (at, busyness) = (slot + self.phase, 2.0 * self.random.f64());
        for float in &mut self.floats {
            float.value += (float.growth * busyness).round();
            let value = float.value;
            encoder.add(&Entry::new(&float.labels, Sample { at, value }));
        }

        let histogram = self.observe();
        let exemplar = Exemplar {
            labels: Labels::from_pairs([("trace_id", &*format!("{:032x}", self.random.u128(..)))]),
            value: busyness,
            at,
            has_timestamp: true,
        };
        let metadata = Metadata {
            metric_type: MetricType::Histogram,
            help: "The time until a request is answered.".to_owned(),
            unit: String::new(),
        };
        encoder.add(&Entry {
            histogram: Some(&histogram),
            exemplars: &[exemplar],
            metadata: Some(&metadata),
            ..Entry::new(&self.latency, Sample { at, value: 0.0 })
        });
    }

    /// Adds observations, most of them near the middle, so that the histogram gains buckets with time.
    fn observe(&mut self) -> Histogram {
        for _ in 0..20 {
            let bucket: usize = (0..3).map(|_| self.random.usize(..=13)).sum();
            self.counts[bucket] += 1.0;
            self.sum += self.random.f64();
        }
        let mut histogram = Histogram {
            schema: 3,
            count: self.counts.iter().sum(),
            sum: self.sum,
            positive: Buckets::from_first(-40, self.counts.to_vec()),
            ..Histogram::default()
        };
        histogram.compact(2);
        histogram
    }
}
