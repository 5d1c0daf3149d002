//! Removes the samples that one replica has refused from what the others receive.
use std::collections::HashSet;

use model::{Sample, SamplesById, SeriesId, Timestamp};

use super::{Delivery, Push, Routes};

/// Returns `push` without the samples that `verdicts` name, and their number. Series keep their indexes, and those that have lost
/// all samples are removed from `routes`.
pub(super) fn without(push: &Push, verdicts: &[Delivery], routes: &mut Routes) -> (Push, u64) {
    let mut refused: HashSet<(SeriesId, Timestamp, u64)> = HashSet::new();
    let lists = verdicts.iter().flat_map(|verdict| &verdict.refused);
    for (id, samples) in lists.flat_map(SamplesById::iter) {
        refused.extend(samples.iter().map(|s| (id, s.at, s.value.to_bits())));
    }
    let (mut accepted, mut n_removed) = (push.clone(), 0);
    let mut is_kept = |id, at, value: f64| {
        let is_refused = refused.contains(&(id, at, value.to_bits()));
        n_removed += u64::from(is_refused);
        !is_refused
    };
    accepted.known.samples = SamplesById::default();
    for (id, samples) in push.known.samples.iter() {
        let kept = samples
            .iter()
            .filter(|s: &&Sample| is_kept(id, s.at, s.value));
        accepted.known.samples.push(id, kept.copied());
    }
    for series in &mut accepted.series {
        let id = SeriesId::of(&series.labels);
        series.samples.retain(|s| is_kept(id, s.at, s.value));
        series
            .histograms
            .retain(|s| is_kept(id, s.at, s.histogram.sum));
    }
    let has_samples =
        |push: &Push, i: usize| push.series[i].samples.len() + push.series[i].histograms.len() > 0;
    for route in routes.values_mut() {
        route
            .known
            .retain(|i| !accepted.known.samples.get(*i).1.is_empty());
        route
            .series
            .retain(|i| has_samples(&accepted, *i) || !has_samples(push, *i));
    }
    (accepted, n_removed)
}
