//! Tells the runs of a container apart. cAdvisor has new series for each run, and marks no ends, so a query repeats the last sample of a run for minutes.
use std::collections::BTreeMap;

use model::{Labels, Sample, Series, Timestamp};

/// The runs by pod and container, and then by the label `id`.
#[derive(Default)]
pub(super) struct Runs<'s>(BTreeMap<(&'s str, &'s str), BTreeMap<&'s str, Run>>);

struct Run {
    /// The first step at which it has a sample.
    start: Timestamp,
    /// Whether any of its counters has risen. Otherwise it had ended already, or was too short for a second sample.
    has_risen: bool,
}

/// Returns the container and the run that a series of cAdvisor is about.
fn run_of(labels: &Labels) -> Option<((&str, &str), &str)> {
    labels.metric_name().strip_prefix("container_")?;
    Some((
        (labels.get("pod")?, labels.get("container")?),
        labels.get("id")?,
    ))
}

impl<'s> Runs<'s> {
    /// Takes note of a result of a range query.
    pub(super) fn add(&mut self, series: &'s Series, is_counter: bool) {
        let ends = series.samples.first().zip(series.samples.last());
        let Some(((container, id), (first, last))) = run_of(&series.labels).zip(ends) else {
            return;
        };
        let run = self
            .0
            .entry(container)
            .or_default()
            .entry(id)
            .or_insert(Run {
                start: first.at,
                has_risen: false,
            });
        run.start = run.start.min(first.at);
        run.has_risen |= is_counter && last.value > first.value;
    }

    /// Returns the samples of `series` until the next run begins. A counter has none if the rate of its run is unknown.
    pub(super) fn samples(&self, series: &'s Series, is_counter: bool) -> &'s [Sample] {
        let known = run_of(&series.labels).and_then(|(container, id)| {
            let all = self.0.get(&container)?;
            Some((all.values(), all.get(id)?))
        });
        match known {
            None => &series.samples,
            Some((_, own)) if is_counter && !own.has_risen => &[],
            Some((all, own)) => {
                let next = all
                    .map(|run| run.start)
                    .filter(|start| *start > own.start)
                    .min();
                let is_own = |sample: &Sample| next.is_none_or(|next| sample.at < next);
                &series.samples[..series.samples.partition_point(is_own)]
            }
        }
    }
}
