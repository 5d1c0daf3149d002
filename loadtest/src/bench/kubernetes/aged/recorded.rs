//! Finds the series that the rules record.
//!
//! Evaluating the rules over days would take longer than the benchmark. A scratch server evaluates them a few times, which gives
//! the labels and two values of each series. The history has random values between those two.
use std::{
    collections::{BTreeMap, HashMap},
    path::Path,
};

use anyhow::Context as _;
use harness::{Api, write_request};
use model::{Labels, METRIC_NAME, Millis, Timestamp};
use xxhash_rust::xxh3::xxh3_64;

use super::{
    DAY,
    delivery::push,
    history::{History, SeriesPlan},
};
use crate::{
    bench::{
        kubernetes::{
            cluster::{Cluster, Pod},
            signal::{Curve, Signal},
            trial::Trial,
            workload::{Rule, RuleGroup},
        },
        receiver::Receiver,
        system::Installation,
    },
    duration, now,
};

/// The length and the interval of the scratch server's history.
const SPAN: Millis = Millis::from_seconds(10 * 60);
const SCRAPE_INTERVAL: Millis = Millis::from_seconds(60);
/// A rule that reads the results of a later rule has its own one round later.
const N_ROUNDS: i64 = 4;

/// The results of the recording rules for one generation of pods.
#[derive(Default)]
pub(super) struct RecordedSeries {
    plans: Vec<SeriesPlan>,
    /// The pods by name, with their positions in [`Cluster::all_pods`].
    pods: HashMap<String, (usize, Pod)>,
}

impl RecordedSeries {
    pub(super) fn longest_interval(&self) -> Millis {
        self.plans
            .iter()
            .map(|plan| plan.interval)
            .max()
            .unwrap_or_default()
    }

    /// Returns the series for the pods that run at `at`.
    pub(super) fn plans_at(
        &self,
        cluster: Cluster,
        at: Timestamp,
    ) -> impl Iterator<Item = SeriesPlan> {
        let current = Vec::from_iter(cluster.all_pods(at));
        self.plans.iter().cloned().map(move |mut plan| {
            if let Some((position, probed)) = self.pods.get(plan.labels.value("pod")) {
                let pod = &current[*position];
                let rename = |text: &str| {
                    text.replace(&probed.name, &pod.name)
                        .replace(&probed.uid, &pod.uid)
                };
                plan.labels = plan
                    .labels
                    .iter()
                    .map(|(name, value)| (name, rename(value)))
                    .collect();
                plan.signal.life = Some(pod.life.clone());
            }
            plan.signal.seed = plan.labels.stable_hash();
            plan
        })
    }
}

/// Returns the recorded series, with at most one sample per `interval`.
pub(super) async fn probe(
    trial: &Trial<'_>,
    interval: Millis,
    pleiades: &Installation,
    work: &Path,
) -> anyhow::Result<RecordedSeries> {
    let (groups, folder) = (trial.workload.rule_groups()?, tempfile::tempdir_in(work)?);
    let server = Receiver::start(pleiades, folder.path()).await?;
    // Without churn, each rule has results for exactly one generation of pods.
    let cluster = Cluster {
        pod_lifetime: Millis::new(36_500 * DAY.as_millis()),
        ..trial.cluster
    };
    let history = History {
        cluster,
        interval: SCRAPE_INTERVAL,
        recorded: RecordedSeries::default(),
    };
    let end = now();
    push(&history, end - SPAN..end, &server).await?;
    let (mut previous, mut last) = (Results::new(), Results::new());
    for n_left in (0..N_ROUNDS).rev() {
        let at = end - Millis::new(n_left * SCRAPE_INTERVAL.as_millis());
        (previous, last) = (last, record(&server.client, &groups, at).await?);
    }
    server.stop().await?;
    let mut plans = Vec::new();
    for (labels, (group, value)) in last {
        let own_interval = group.interval.as_deref().map(duration).transpose()?;
        let interval = own_interval.unwrap_or_default().max(interval);
        let curve = match previous.get(&labels) {
            Some(&(_, other)) if other != value => Curve::Between(other, value),
            _ => Curve::Constant(value),
        };
        let offset = xxh3_64(group.name.as_bytes()) % interval.as_millis() as u64;
        plans.push(SeriesPlan {
            labels,
            signal: Signal::new(curve),
            is_recorded: true,
            interval,
            offset: Millis::new(offset as i64),
        });
    }
    let pods = cluster.all_pods(end).enumerate();
    let pods = pods.map(|(position, pod)| (pod.name.clone(), (position, pod)));
    Ok(RecordedSeries {
        plans,
        pods: pods.collect(),
    })
}

/// The group and the value of each series of one round.
type Results<'g> = BTreeMap<Labels, (&'g RuleGroup, f64)>;

/// Evaluates all recording rules at `at`, and stores their results.
async fn record<'g>(
    client: &Api,
    groups: &'g [RuleGroup],
    at: Timestamp,
) -> anyhow::Result<Results<'g>> {
    let mut results = Results::new();
    for group in groups {
        for Rule {
            record,
            expr,
            labels,
        } in &group.rules
        {
            let Some(name) = record else { continue };
            let added =
                Labels::from_pairs(group.labels.iter().chain(labels)).with(METRIC_NAME, name);
            let (found, mut new) = (client.query(expr, Some(at.as_seconds())).await, Vec::new());
            for series in found.with_context(|| format!("evaluate {name}"))? {
                let own: BTreeMap<String, String> = serde_json::from_value(series.labels)?;
                let labels = added.with_defaults(&Labels::from_pairs(own));
                let value = series.samples[0].1.parse()?;
                if results.insert(labels.clone(), (group, value)).is_none() {
                    new.push((labels, [(at.as_millis(), value)]));
                }
            }
            if !new.is_empty() {
                client.write(write_request(new)).await?;
            }
        }
    }
    Ok(results)
}
