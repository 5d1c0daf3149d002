//! Writes the results of rules to ingesters.
use std::sync::Arc;

use cluster::{Cluster, Push, PushedSeries, WriteError, WriteOutcome};
use model::{HistogramSample, Sample, Value};
use runtime::Components;
use tokio::sync::watch;

use crate::result::RuleResult;

/// Writes `samples` to all replicas, see [`cluster::write`].
///
/// # Errors
/// [`WriteError`]. Some replicas may have stored the samples.
pub(crate) async fn write(
    samples: &RuleResult,
    cluster: &watch::Receiver<Arc<Cluster>>,
    components: &Components,
) -> Result<WriteOutcome, WriteError> {
    let series = |(labels, at, value): &(_, _, Value)| {
        let (mut samples, mut histograms) = (Vec::new(), Vec::new());
        let at = *at;
        match value.clone() {
            Value::Float(value) => samples.push(Sample { at, value }),
            Value::Histogram(histogram) => histograms.push(HistogramSample { at, histogram }),
        }
        PushedSeries {
            labels: Clone::clone(labels),
            samples,
            histograms,
            exemplars: Vec::new(),
            starts: Vec::new(),
        }
    };
    let push = Push {
        series: samples.iter().map(series).collect(),
        // A previous ruler may still write older samples.
        backfill: true,
        ..Push::default()
    };
    cluster::write(&push, cluster, components).await
}
